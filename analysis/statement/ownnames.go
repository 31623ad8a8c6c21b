package statement

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

// A backend's host and application names are fixed at its login. So a client's own names take the place of
// HOST_NAME(), APP_NAME() and PROGRAM_NAME() in the text of its request.

// OwnNames are the names of a client.
type OwnNames struct {
	Host, App string
	Of        LoginValues // which of the names to put in a text
}

// Substitute returns a whole text in which the calls give the client's names, or nil if it has no call to replace. The
// calls in a definition, such as a column default, stay as they are.
//
// Each call remains as a branch that is never taken, so the result keeps its type and nullability, and the text its
// line numbers. The expression has no column name. It is not a constant, which ORDER BY would refuse.
func (n OwnNames) Substitute(utf16 []byte) []byte {
	return nameCalls{n.Of, func(call []byte, value LoginValues, level int) []byte {
		name := n.App
		if value == LoginHostName {
			name = n.Host
		}
		out := toUTF16(" CASE WHEN @@TRANCOUNT >= 0 THEN CAST(" + nameExpression(name, level > 0) + " AS nvarchar(128)) ELSE ")
		return append(append(out, call...), toUTF16(" END ")...)
	}}.replace(utf16, 0)
}

// Omit returns the text without the calls that Substitute replaces, or nil if there are none. The result is only for
// analysis, which shows whether the request reads the names in another way too.
func (n OwnNames) Omit(utf16 []byte) []byte {
	return nameCalls{n.Of, func([]byte, LoginValues, int) []byte { return toUTF16("DB_NAME()") }}.replace(utf16, 0)
}

// DropLoginValues records that the request does not read these values from its backend.
func (v *Verdict) DropLoginValues(supplied LoginValues) {
	v.sessionInfo &^= sessionInfoReads(supplied)
	if v.LoginValues()&^LoginDatabase == 0 {
		v.Effects &^= UsesHostName
	}
}

// nameExpression returns a SQL expression for any name. A line break in a literal would change the line numbers, and
// vanish after a backslash. Set onlyASCII for dynamic SQL, whose text may not be Unicode.
func nameExpression(name string, onlyASCII bool) string {
	var b strings.Builder
	b.WriteString("N'")
	for _, c := range name {
		switch {
		case c == '\'':
			b.WriteString("''")
		case unicode.IsGraphic(c) && (c < utf8.RuneSelf || !onlyASCII):
			b.WriteRune(c)
		default:
			units := toUTF16(string(c))
			for i := 0; i < len(units); i += 2 {
				fmt.Fprintf(&b, "' + NCHAR(%d) + N'", utf16At(units, i))
			}
		}
	}
	return b.String() + "'"
}

// nameCalls replaces the calls of the functions for some login values.
type nameCalls struct {
	of   LoginValues
	with func(call []byte, value LoginValues, level int) []byte
}

// replace returns nil if it has replaced nothing. level is the nesting of dynamic SQL.
func (c nameCalls) replace(text []byte, level int) []byte {
	toks, ends := allTokens(text)
	if level == maxLevels || toks.mayBeDefinition() {
		return nil
	}
	var definition definitionFilter
	s := newSyntax(text)
	w := rewriter{text: text}
	for i := range toks {
		s.next()
		t, inDefinition := &toks[i], definition.step(toks, i)
		switch value := toks.calledName(i) & c.of; {
		case inDefinition:
		case value != 0 && !s.atTable():
			from, to := ends[i]-len(t.text), ends[i+2]
			w.replace(from, to, c.with(text[from:to], value, level))
		default:
			w.replaceInExecuted(&s, func(sql []byte) []byte { return c.replace(sql, level+1) })
		}
	}
	return w.changed()
}

// calledName returns the name that the call at index i gives, or 0 if no such call begins there.
func (toks tokenList) calledName(i int) LoginValues {
	if i == 0 || toks[i].kind != tokWord || toks.is(i-1, '.') || !toks.hasEmptyArguments(i) {
		return 0
	}
	return loginFunctions.find(toks[i].text) & LoginNames
}

// mayBeDefinition reports whether the text may be a definition that extends to its end, such as that of a procedure.
func (toks tokenList) mayBeDefinition() bool {
	at := toks.skipSemicolons(0)
	if toks.kw(at) != kwCreate && toks.kw(at) != kwAlter || at+1 == len(toks) {
		return false
	}
	return !isAmong(toks[at+1].text, "TABLE", "INDEX", "UNIQUE", "CLUSTERED", "NONCLUSTERED")
}

// definitionFilter finds the statements whose expressions the server stores, as for a column default.
type definitionFilter struct{ inside bool }

// step consumes the token at index i, and reports whether it may belong to such a statement.
func (f *definitionFilter) step(toks tokenList, i int) bool {
	switch t := &toks[i]; t.kw {
	case kwCreate, kwAlter:
		f.inside = true
	case kwTable: // a table variable has a list of columns
		f.inside = f.inside || toks.is(i+1, '(')
	default:
		f.inside = f.inside && t.starts != startsYes && t.kw != kwSelect
	}
	return f.inside
}
