package statement

import (
	"slices"
	"strings"
	"unicode/utf16"
)

// A placeholder stands for a variable that could not be expanded in reconstructed dynamic SQL. It is
// one character from the two Unicode private use planes, so the lexer reads it as a name.
//
// The character is firstPlaceholder plus the variable's number. If the variable continues a word, as
// in 'orders_' + @year, the character is firstJoined plus the number.
const (
	firstPlaceholder = 0xF0000
	firstJoined      = 0x100000
)

func isPlaceholder(c rune) bool { return c >= firstPlaceholder }

func hasPlaceholder(s string) bool { return strings.ContainsFunc(s, isPlaceholder) }

// withoutPlaceholders keeps the characters of a client's literal from being mistaken for references to
// variables. Each character in the placeholder range becomes the placeholder for externalValue.
func withoutPlaceholders(s string) string {
	return strings.Map(func(c rune) rune { return min(c, firstPlaceholder+externalValue) }, s)
}

// placeholderAt returns the placeholder at the start of UTF-16LE text.
func placeholderAt(text []byte) (variable int, joined, ok bool) {
	if len(text) < 4 {
		return 0, false, false
	}
	c := utf16.DecodeRune(rune(utf16At(text, 0)), rune(utf16At(text, 2)))
	return int(c & 0xFFFF), c >= firstJoined, isPlaceholder(c)
}

// tracing is a reader's state for text that was expanded from variables.
type tracing struct {
	tracer       *tracer // nil unless the text was expanded from variables
	midStatement bool    // the next token does not begin a statement
	restOptional bool    // the following statements may be missing from the executed text
	fragment     bool    // the text may not be valid on its own
}

// placeholderIn reports whether any of the names contains a placeholder, and so is partly unknown.
func (sc *scope) placeholderIn(names ...[]byte) bool {
	return sc.tracer != nil && slices.ContainsFunc(names, func(name []byte) bool {
		for i := 0; i < len(name); i += 2 {
			if _, _, ok := placeholderAt(name[i:]); ok {
				return true
			}
		}
		return false
	})
}

// handleTracedToken handles placeholders in reconstructed dynamic SQL. It gets every token, and
// returns true if it has consumed t.
//
// A placeholder at the start of a statement may hold whole statements, so its variable is queued for
// analysis. Elsewhere a placeholder is read as a name, and its values are analyzed on their own. It pins
// the client if it hides the kind of statement, as in 'CREATE ' + @x.
func handleTracedToken(r *reader, t *token) bool {
	noteContexts(&r.scope, t)
	id, joined, ok := placeholderAt(t.text)
	if !ok || t.kind != tokWord || id >= len(r.tracer.variables) {
		switch t.kw {
		case kwExec, kwOpen, kwDeclare, kwCreate, kwDBCC, kwUse:
			r.depth = 0 // a placeholder may have closed the open parentheses
		}
		r.midStatement = !t.is(';') && t.kw != kwBegin && t.kw != kwTry && t.kw != kwCatch
		return false
	}
	r.restOptional = r.restOptional || id == gapMarker
	r.tables.objects.unknown = r.tables.objects.unknown || !r.tracer.variables[id].inert
	hasLastToken := r.collect && r.n > 0 && !r.truncated
	switch {
	case joined && r.objects.into && r.name.parts > 0 && !r.name.dot:
		r.objects.intoSuffix = append(r.objects.intoSuffix, t.text...)
		return true
	case joined && hasLastToken && r.toks[r.n-1].kind == tokWord && r.toks[r.n-1].kw == noKeyword:
		last := &r.toks[r.n-1]
		last.text = slices.Concat(last.text, t.text)
		return true
	case !r.midStatement, r.stmt == kwUse && r.n == 1, r.stmt == kwSet && (r.prev == kwOn || r.prev == kwOff):
		if id != gapMarker {
			r.tracer.enqueueStart(id, r.beforeFirstStatement)
			r.midStatement = !r.tracer.variables[id].blank
			r.beforeFirstStatement = r.beforeFirstStatement && !r.midStatement
		}
		return true
	case hidesStatementKind(r, id):
		r.pinForUnknownCode(dynamicSQL)
	}
	return false
}

// hidesStatementKind reports whether a variable's placeholder hides the words that determine what the statement does.
func hidesStatementKind(r *reader, id int) bool {
	switch v := &r.tracer.variables[id]; r.stmt {
	case kwCreate:
		return r.n == 0
	case kwSet:
		return r.n == 0 && r.prev == kwSet && !v.inert
	case kwExec:
		return r.isBareCall && id == gapMarker
	case kwOpen:
		return r.n == 0 && !v.isName() || r.n == 1 && isAmong(r.toks[0].text, "SYMMETRIC", "MASTER")
	}
	return false
}

// isName reports whether the variable is assumed to hold a name rather than keywords. That is assumed
// if the text never assigns to the variable, or quotes it.
func (v *variable) isName() bool { return len(v.values) == 0 || v.escapedFor != 0 }
