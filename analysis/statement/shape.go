package statement

import (
	"hash/fnv"
	"strings"

	"sluice.internal/sluice.git/tds"
)

// Limits on the bytes that Shape reads and on the characters that it returns.
const (
	ShapeReads  = 4 << 10
	shapeLength = 400
)

// Shape returns a statement's normalized text: without comments, with ? for
// each literal, and with lists of literals collapsed. id is a hash of the
// normalized text before it is truncated for display, and is the same on every
// node. A text whose quotes may be wrong ends at its first quoted token.
func Shape(text []byte) (shown string, id uint64) {
	l := newDisplayLexer(text)
	var (
		t    token
		call callPart
		out  []byte
		list [2]int // output offsets of the last two tokens, if they are "?" and ","
	)
	for {
		before := l.pos
		l.next(&t)
		if t.kind == tokEnd {
			break
		}
		value := call.value(&t, len(out) == 0)
		at := len(out)
		if value && list[1] > list[0] { // a further literal in a list such as "?, ?"
			out = append(out[:list[0]], "?\x00,\x00 \x00.\x00.\x00.\x00"...)
			list[1] = 0
			continue
		}
		if at > 0 && l.pos-tokenSize(&t) > before {
			out = append(out, ' ', 0)
		}
		switch {
		case value:
			list = [2]int{len(out), 0}
		case t.kind == tokPunct && t.punct == ',' && list[0] > 0:
			list[1] = at
		default:
			list = [2]int{}
		}
		out = t.append(out, value)
	}
	s := tds.DecodeUTF16(out)
	for _, rows := range []string{"(?, ...), (?, ...)", "(?, ...),(?, ...)", "(?), (?)", "(?),(?)"} {
		for one := rows[:strings.Index(rows, ")")+1]; strings.Contains(s, rows); {
			s = strings.ReplaceAll(s, rows, one) // collapse the rows of an INSERT
		}
	}
	h := fnv.New64a()
	_, _ = h.Write([]byte(s))
	return truncateChars(s, shapeLength), h.Sum64()
}

// callPart tracks the position in a procedure call, to find unquoted values such as the argument in
// EXEC p secret.
type callPart uint8

const (
	noCall      callPart = iota
	expectsName          // the procedure's name, or a part of it, comes next
	afterName            // the last token was a part of the procedure's name
	inArguments
)

// value consumes the next token and reports whether it is a value. A batch may begin with a call
// that has no EXEC.
func (a *callPart) value(t *token, first bool) bool {
	return a.argument(t, first) || t.isText() || t.kind == tokNumber || t.kind == tokBinary
}

func (a *callPart) argument(t *token, first bool) bool {
	word := t.kind == tokWord || t.kind == tokBracket
	starts := t.isStarter()
	switch {
	case t.kind == tokWord && t.kw == kwExec:
		*a = expectsName
	case starts, t.kind == tokPunct && t.punct == ';':
		*a = noCall
	case first && word && t.kw == noKeyword:
		*a = afterName
	case *a == expectsName && word:
		*a = afterName
	case *a == expectsName && t.kind == tokPunct && t.punct == '(': // EXEC (...) runs dynamic SQL
		*a = noCall
	case *a == afterName && t.kind == tokPunct && t.punct == '.':
		*a = expectsName
	case *a == afterName, *a == inArguments:
		*a = inArguments
		return word
	}
	return false
}
