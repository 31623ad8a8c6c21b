package statement

import "strings"

// textContext is the syntax that surrounds a value in the middle of dynamic SQL. It decides how the
// value's characters are read.
type textContext uint8

const (
	inQuery textContext = iota
	inWrite             // in an UPDATE or DELETE, whose target may be an alias for a table in the value
	inString
	inBrackets
	inDoubleQuotes
	asTable // a further context of a value in brackets: it may name a view or a function
	contextCount
)

// textContexts is a set of textContext values.
type textContexts uint8

func (s textContexts) has(c textContext) bool { return s&(1<<c) != 0 }

// surroundings is the SQL before and after a value that is analyzed on its own. An INTO in the value may
// belong to the SELECT.
var surroundings = [contextCount]struct{ before, after string }{
	inQuery:        {"SELECT ", ""},
	inWrite:        {"DELETE #t ", ""},
	inString:       {"SELECT '", "'"},
	inBrackets:     {"SELECT [", "]"},
	inDoubleQuotes: {`SELECT "`, `"`},
	asTable:        {"SELECT * FROM [", "]"},
}

func (c textContext) quoted() bool { return c >= inString }

// encloses reports whether text stays inside the quotes of the context, and so is not code.
func (c textContext) encloses(text string) bool {
	return c.quoted() && c != asTable && !strings.Contains(text, surroundings[c].after)
}

// contextClosedBy returns the context that a delimiter ends, or inQuery if s is not a delimiter.
func contextClosedBy(s string) textContext {
	for c := inString; c < asTable; c++ {
		if surroundings[c].after == s {
			return c
		}
	}
	return inQuery
}

// noteContexts records the context of each placeholder in a token. A placeholder can have several: one
// in a string is read again if that string is executed.
func noteContexts(sc *scope, t *token) {
	c := inQuery
	switch {
	case t.kind == tokString:
		c = inString
	case t.kind == tokBracket:
		c = inBrackets
		if sc.nextPosition.mayBeWritten() || sc.name.dot && sc.name.position.mayBeWritten() {
			sc.tracer.noteSeen(t, asTable)
		}
	case t.kind == tokDouble:
		c = inDoubleQuotes
	case sc.stmt == kwUpdate, sc.stmt == kwDelete:
		c = inWrite
	}
	sc.tracer.noteSeen(t, c)
}

func (t *tracer) noteSeen(in *token, c textContext) {
	for i := 0; i < len(in.text); i += 2 {
		if id, _, ok := placeholderAt(in.text[i:]); ok && id < len(t.variables) {
			t.variables[id].seenIn |= 1 << c
		}
	}
}
