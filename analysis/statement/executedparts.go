package statement

import (
	"slices"
	"strings"

	"sluice.internal/sluice.git/tds"
)

// textPart is an operand of the concatenation that makes a dynamic text.
type textPart struct {
	literal   *token        // nil for a computed operand
	holder    *textVariable // the variable that the operand passed through, or nil
	lineBreak byte          // the value of a computed operand that is CHAR(10) or CHAR(13), or 0
}

// textVariable is a variable that may hold a dynamic text.
type textVariable struct {
	parts []textPart // the last assigned value, until it is executed
	read  bool       // the variable is used as a value somewhere
}

// textFlow follows literals through variables to where they are executed.
type textFlow struct {
	e         *runText
	variables map[string]*textVariable
	followed  map[int]bool // offsets of variable tokens that are assigned to or executed
	texts     [][]textPart
}

// dynamicTexts returns the texts that e executes. Each literal is part of at most one.
func (e *runText) dynamicTexts() [][]textPart {
	f := textFlow{e: e, variables: map[string]*textVariable{}, followed: map[int]bool{}}
	statements := map[int]bool{} // offsets of arguments that are executed
	for proc, rest := range e.calls() {
		if proc.kind == tokVar { // the variable holds the name of a procedure
			statements[e.offset(proc)] = true
		} else if proc.isSystem() {
			args, _ := parseArguments(nil, rest)
			if a := statementOf(proc.value(), args); a != nil && a.value.text != nil {
				statements[e.offset(&a.value)] = true
			}
		}
	}
	for i := range e.toks {
		switch t := &e.toks[i]; {
		case t.kw == kwExec && i+2 < len(e.toks) && e.toks[i+1].is('('):
			parts, rest := f.concatenation(e.toks[i+2:], nil)
			if len(rest) < 2 || !equalsWord(rest[1].text, "AT") { // with AT, a linked server executes the text
				f.texts = append(f.texts, parts)
			}
		case t.text != nil && statements[e.offset(t)]:
			parts, _ := f.concatenation(e.toks[i:i+1], nil)
			f.texts = append(f.texts, parts)
		case t.kind == tokVar && !f.followed[e.offset(t)] && (i == 0 || !f.assignment(&e.toks[i-1], e.toks[i:])):
			f.variable(t).read = true
		}
	}
	return f.texts
}

func (f *textFlow) variable(t *token) *textVariable {
	name := strings.ToUpper(t.value())
	if f.variables[name] == nil {
		f.variables[name] = new(textVariable)
	}
	return f.variables[name]
}

// assignment checks whether the variable toks[0] is being declared or assigned, and records its new
// value. It returns false if the variable is being read. The first argument is the token that precedes
// the variable.
func (f *textFlow) assignment(before *token, toks []token) bool {
	v, rest := f.variable(&toks[0]), toks[1:]
	declared := len(rest) > 0 && (before.kw == kwDeclare || before.is(',') && rest[0].isName() && rest[0].kw == noKeyword && !equalsWord(rest[0].text, "OUTPUT"))
	switch {
	case declared:
		if rest[0].kw == kwAs {
			rest = rest[1:]
		}
		rest = afterOperand(rest) // skip the type
	case before.kw != kwSet && before.kw != kwSelect:
		return false
	}
	var parts []textPart
	if len(rest) > 1 && rest[0].is('+') && rest[1].is('=') {
		parts, rest = v.take(), rest[1:]
	}
	if len(rest) == 0 || !rest[0].is('=') {
		return declared
	}
	more, _ := f.concatenation(rest[1:], v)
	v.parts = append(parts, more...)
	return true
}

// take returns a variable's parts and clears them.
func (v *textVariable) take() []textPart {
	parts := v.parts
	v.parts = nil
	if parts == nil {
		return []textPart{{}}
	}
	return parts
}

// concatenation parses a + b + ..., and also returns the remaining tokens. The second argument
// is the variable that is assigned the result, or nil if the result is executed.
func (f *textFlow) concatenation(toks []token, to *textVariable) (parts []textPart, rest []token) {
	for len(toks) > 0 {
		switch t := &toks[0]; {
		case t.isText() && !t.incomplete:
			parts = append(parts, textPart{literal: t, holder: to})
		case lineBreakOf(toks) != 0:
			parts = append(parts, textPart{lineBreak: lineBreakOf(toks)})
		case t.kind == tokVar && f.variable(t).isLineBreak(): // it has no literal, so many texts can share it
			f.followed[f.e.offset(t)] = true
			parts = append(parts, f.variable(t).parts...)
		case t.kind == tokVar && (to == nil || f.variable(t) == to):
			f.followed[f.e.offset(t)] = true
			parts = append(parts, f.variable(t).take()...)
		default:
			parts = append(parts, textPart{})
		}
		if toks = afterOperand(toks); len(toks) == 0 || !toks[0].is('+') {
			break
		}
		toks = toks[1:]
	}
	return parts, toks
}

// lineBreakOf returns the character of a call such as CHAR(13) at the start of toks, if that character
// ends a line comment. Otherwise it returns 0.
func lineBreakOf(toks []token) byte {
	if len(toks) < 4 || toks[0].kind != tokWord || !toks[1].is('(') || !toks[3].is(')') ||
		!equalsWord(toks[0].text, "CHAR") && !equalsWord(toks[0].text, "NCHAR") {
		return 0
	}
	if n, ok := toks[2].integer(); ok && (n == '\r' || n == '\n') {
		return byte(n)
	}
	return 0
}

// isLineBreak reports whether a variable holds one line break, such as CHAR(13) + CHAR(10).
func (v *textVariable) isLineBreak() bool {
	return len(v.parts) > 0 && len(v.parts) <= 2 && !slices.ContainsFunc(v.parts, func(p textPart) bool { return p.lineBreak == 0 })
}

// afterOperand skips one operand: a token, a function call or a parenthesized group.
func afterOperand(toks []token) []token {
	if len(toks) > 1 && toks[0].isName() && toks[1].is('(') {
		toks = toks[1:]
	}
	depth := 0
	for i := range toks {
		if toks[i].is('(') {
			depth++
		} else if toks[i].is(')') {
			depth--
		}
		if depth <= 0 {
			return toks[i+1:]
		}
	}
	return nil
}

// join concatenates parts into a text, undoubling quotes and removing line
// continuations.
func (e *runText) join(parts []textPart) *runText {
	inner := &runText{batchOffsets: []int32{}}
	for _, p := range parts {
		if p.lineBreak != 0 {
			inner.text, inner.batchOffsets = append(inner.text, p.lineBreak, 0), append(inner.batchOffsets, -1)
			continue
		}
		if p.literal == nil {
			inner.text, inner.batchOffsets = tds.AppendUTF16(inner.text, unknownPart), append(inner.batchOffsets, -1)
			continue
		}
		b, at, quote := p.literal.text, e.offset(p.literal), byte('\'')
		if p.literal.kind == tokDouble {
			quote = '"'
		}
		for i := 0; i < len(b); i += 2 {
			switch {
			case isUnit(b, i, '\\') && isUnit(b, i+2, '\n'):
				i += 2
				continue
			case isUnit(b, i, '\\') && isUnit(b, i+2, '\r') && isUnit(b, i+4, '\n'):
				i += 4
				continue
			case isUnit(b, i, quote):
				i += 2
			}
			place := e.batchOffset(at + i)
			if p.holder != nil && p.holder.read {
				place = -1
			}
			inner.text, inner.batchOffsets = append(inner.text, b[i], b[i+1]), append(inner.batchOffsets, int32(place))
		}
	}
	return inner
}
