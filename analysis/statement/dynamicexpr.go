package statement

import "strings"

// expression parses the concatenation at the start of toks, and ignores the rest.
func (t *tracer) expression(toks []token) (value []part) {
	if t.nesting++; t.nesting > maxNesting {
		t.overLimit = true
	}
	for len(toks) > 0 && !t.overLimit {
		n := termLength(toks)
		value = t.term(value, toks[:n])
		if toks = toks[n:]; len(toks) > 1 && equalsWord(toks[0].text, "COLLATE") {
			toks = toks[2:]
		}
		switch {
		case len(toks) > 1 && toks[0].is('|') && toks[1].is('|'):
			toks = toks[2:]
		case len(toks) > 0 && toks[0].is('+'):
			toks = toks[1:]
		case len(toks) > 1 && toks[0].is('=') && !t.exact: // SET @v = column = expression
			value, toks = nil, toks[1:]
		default:
			toks = nil
		}
	}
	t.nesting--
	return value
}

// termLength returns the length of the operand at the start of toks, including arguments,
// the rest of a name, and methods: dbo.f(1), (SELECT ...).value('.', 'int').
func termLength(toks []token) int {
	n := skipGroup(toks)
	for n < len(toks) {
		switch {
		case toks[n].is('(') && toks[n-1].isName():
			n += skipGroup(toks[n:])
		case toks[n].is('.') && n+1 < len(toks):
			n += 2
		default:
			return n
		}
	}
	return n
}

// term appends the parts of one operand.
func (t *tracer) term(value []part, toks []token) []part {
	first := &toks[0]
	switch {
	case first.incomplete:
		t.overLimit = true
	case t.exact && !isExactOperand(first):
	case first.kind == tokString, first.kind == tokDouble && t.exact:
		return append(value, t.literal(first))
	case first.kind == tokNumber:
		return append(value, part{text: first.value(), literal: true})
	case first.kw == kwNull:
		return value
	case first.kind == tokVar && len(toks) == 1:
		return append(value, part{variable: t.read(t.variable(first))})
	case first.kw == kwCase:
		return append(value, t.anyOf(caseResults(toks[1:])))
	case first.is('('):
		return append(value, t.expression(skipToColumn(parenContents(toks)))...)
	case first.kind == tokWord && len(toks) > 1 && toks[1].is('('):
		return t.function(value, strings.ToUpper(first.value()), splitAtCommas(parenContents(toks[1:])))
	case first.kind == tokDouble && len(value) > 0 && mayNotBeColumn(first.value()): // a string, if QUOTED_IDENTIFIER is OFF
		return append(value, t.literal(first))
	case first.kind == tokWord && len(toks) == 1 && isInertFunction(first.value()) && isNiladic(first):
		return append(value, part{variable: inertValue})
	case first.is('-'): // only a number has a sign
		return append(value, part{variable: inertValue})
	case first.kind == tokDouble:
		return append(value, t.unknownOf([]part{t.literal(first)}))
	case toks[len(toks)-1].is(')'): // a user-defined function
		for i := range toks {
			if toks[i].is('(') {
				return t.function(value, "", splitAtCommas(parenContents(toks[i:])))
			}
		}
	}
	return append(value, t.unknownOf())
}

// literal returns the part for a string. If the string has placeholders of an enclosing text, their values may be code.
func (t *tracer) literal(s *token) part {
	if t.outer != nil {
		t.outer.noteSeen(s, inQuery)
	}
	return part{text: withoutPlaceholders(s.value()), literal: true, source: int32(cap(s.text))}
}

// mayNotBeColumn reports whether a text in double quotes has a character that rules out the name of a column.
func mayNotBeColumn(s string) bool {
	return s != strings.TrimSpace(s) || s == "" || strings.ContainsAny(s, "'(),=%")
}

// isNiladic reports whether t is one of the reserved words that are functions without parentheses.
func isNiladic(t *token) bool {
	name := strings.ToUpper(t.value())
	return strings.HasSuffix(name, "USER") || name == "CURRENT_TIMESTAMP"
}

// function appends the parts of a function's result.
func (t *tracer) function(value []part, name string, args [][]token) []part {
	switch name {
	case "CONCAT":
		for _, a := range args {
			value = append(value, t.expression(a)...)
		}
		return value
	case "CONCAT_WS":
		separator := t.anyOf(args[:1])
		for i, a := range args[1:] {
			if i > 0 {
				value = append(value, separator)
			}
			value = append(value, t.expression(a)...)
		}
		return value
	case "CAST", "TRY_CAST":
		return append(value, t.conversion(args[0], castType(args[0]), nil)...)
	case "REPLICATE": // the number of copies is unknown, so the value is analyzed on its own
		return append(value, part{variable: t.newAnonymousVariable(nil, t.expression(args[0]))})
	case "LTRIM", "RTRIM", "TRIM", "UPPER", "LOWER", "LEFT", "RIGHT", "SUBSTRING", "STUFF", "STRING_AGG", "MIN", "MAX", "NULLIF":
		// The result is the first argument or a part of it, plus at most a separator or inserted text.
		value = append(value, t.expression(args[0])...)
		if name == "STUFF" || name == "STRING_AGG" {
			if more := t.expression(args[len(args)-1]); !isBlank(more) {
				value = append(append(value, part{variable: gapMarker}), more...)
			}
		}
		return value
	case "CONVERT", "TRY_CONVERT":
		args = append(args, nil, nil)
		return append(value, t.conversion(args[1], typeAt(args[0]), args[2])...)
	case "ISNULL", "COALESCE":
		return append(value, t.anyOf(args))
	case "IIF", "CHOOSE":
		return append(value, t.anyOf(args[1:]))
	case "QUOTENAME":
		marks := "[]"
		if len(args) == 2 {
			if mark, _ := literalOf(t.expression(args[1])); mark == "'" || mark == `"` {
				marks = mark + mark
			}
		}
		name := t.escaped(t.expression(args[0]), contextClosedBy(marks[1:]))
		return append(value, part{text: marks[:1], literal: true}, name, part{text: marks[1:], literal: true})
	case "SPACE":
		return append(value, part{text: " ", literal: true})
	case "CHAR", "NCHAR":
		if len(args[0]) == 1 {
			if n, ok := args[0][0].integer(); ok && n < 0x80 {
				return append(value, part{text: string(rune(n)), literal: true})
			}
		}
	case "REPLACE":
		if len(args) == 3 {
			return append(value, t.replace(args)...)
		}
	case "FORMATMESSAGE":
		if len(args[0]) == 1 && args[0][0].kind == tokString {
			format := t.newAnonymousVariable(t.expression(args[0]))
			t.addReplacement(format, "%s", t.anyOf(args[1:]).variable)
			return append(value, part{variable: format})
		}
	}
	if isInertFunction(name) {
		return append(value, part{variable: inertValue})
	}
	values := make([][]part, len(args))
	for i, a := range args {
		values[i] = t.expression(a)
	}
	return append(value, t.unknownOf(values...))
}

// replace returns the value of REPLACE(text, old, new). If old is a literal, the substitution is
// recorded on the variable for text, and is made when that variable is expanded. Otherwise the result
// is text, optionally followed by new.
func (t *tracer) replace(args [][]token) []part {
	text, old, with := t.expression(args[0]), t.expression(args[1]), t.expression(args[2])
	pattern, known := literalOf(old)
	if !known {
		return append(append(text, part{variable: gapMarker}), with...)
	}
	if c := contextClosedBy(pattern); c.quoted() {
		if s, ok := literalOf(with); ok && !strings.Contains(strings.ReplaceAll(s, pattern+pattern, ""), pattern) {
			return []part{t.escaped(text, c)}
		}
	}
	if strings.Trim(pattern, "'\"[] \t\r\n") == "" {
		return text // this REPLACE only changes quotes or cleans up white space
	}
	if len(text) != 1 || text[0].literal || text[0].variable <= inertValue {
		text = []part{{variable: t.newAnonymousVariable(text)}}
	}
	t.addReplacement(text[0].variable, pattern, t.newAnonymousVariable(with))
	return text
}

// escaped returns a part for a value that cannot end the quotes of context c.
func (t *tracer) escaped(value []part, c textContext) part {
	id := t.newAnonymousVariable(value)
	t.variables[id].escapedFor = 1 << c
	return part{variable: id}
}

// literalOf returns the text of a value that has only literals.
func literalOf(value []part) (text string, ok bool) {
	var b strings.Builder
	for _, p := range value {
		if !p.literal {
			return "", false
		}
		b.WriteString(p.text)
	}
	return b.String(), len(value) > 0
}

func (t *tracer) addReplacement(id int, placeholder string, with int) {
	v := &t.variables[id]
	for i := range v.replaced {
		if r := &v.replaced[i]; r.pattern == placeholder {
			w := &t.variables[r.variable]
			w.values = append(w.values, []part{{variable: with}})
			return
		}
	}
	if len(v.replaced) == maxReplacements {
		t.overLimit = true
		return
	}
	with = t.newAnonymousVariable([]part{{variable: with}})
	t.variables[id].replaced = append(t.variables[id].replaced, replacement{placeholder, with})
}

// anyOf returns a part that has the value of any one of the expressions.
func (t *tracer) anyOf(expressions [][]token) part {
	values := make([][]part, len(expressions))
	for i, e := range expressions {
		values[i] = t.expression(e)
	}
	return part{variable: t.newAnonymousVariable(values...)}
}

// unknownOf returns a part whose value is unknown but may contain the given
// values.
func (t *tracer) unknownOf(values ...[]part) part {
	if t.converting {
		return part{variable: inertValue}
	}
	if len(values) == 0 {
		return part{variable: externalValue}
	}
	id := t.newAnonymousVariable(values...)
	t.variables[id].mayBeExternal = true
	return part{variable: id}
}

// parenContents returns the tokens inside the parentheses at the start of toks.
func parenContents(toks []token) []token {
	n := skipGroup(toks)
	if toks[n-1].is(')') {
		return toks[1 : n-1]
	}
	return toks[1:n]
}

// skipToColumn skips the start of a subquery, up to its column.
func skipToColumn(toks []token) []token {
	if len(toks) == 0 || toks[0].kw != kwSelect {
		return toks
	}
	if toks = toks[1:]; len(toks) > 0 && equalsWord(toks[0].text, "DISTINCT") {
		toks = toks[1:]
	}
	if len(toks) > 1 && equalsWord(toks[0].text, "TOP") {
		toks = toks[1+skipGroup(toks[1:]):]
	}
	return toks
}

// caseResults returns one token slice for each result of a CASE expression, beginning at that result.
// toks starts after the word CASE.
func caseResults(toks []token) (results [][]token) {
	for i := 0; i < len(toks); i += skipGroup(toks[i:]) {
		if t := &toks[i]; t.kw == kwElse || t.isWord("THEN") {
			results = append(results, toks[i+1:])
		}
	}
	return results
}
