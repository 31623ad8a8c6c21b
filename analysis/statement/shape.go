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
	var out []byte
	var list [2]int // output offsets of the last two tokens, if they are "?" and ","
	for l := newDisplayLexer(text); l.next(); {
		at := len(out)
		if l.isValue && list[1] > list[0] { // a further literal in a list such as "?, ?"
			out = append(out[:list[0]], "?\x00,\x00 \x00.\x00.\x00.\x00"...)
			list[1] = 0
			continue
		}
		if l.spaced {
			out = append(out, ' ', 0)
		}
		switch {
		case l.isValue:
			list = [2]int{len(out), 0}
		case l.Is(',') && list[0] > 0:
			list[1] = at
		default:
			list = [2]int{}
		}
		out = l.tok.append(out, l.isValue)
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
	switch {
	case t.kw == kwExec:
		*a = expectsName
	case t.isStarter(), t.is(';'):
		*a = noCall
	case first && word && t.kw == noKeyword:
		*a = afterName
	case *a == expectsName && word:
		*a = afterName
	case *a == expectsName && t.is('('): // EXEC (...) runs dynamic SQL
		*a = noCall
	case *a == afterName && t.is('.'):
		*a = expectsName
	case *a == afterName, *a == inArguments:
		*a = inArguments
		return word
	}
	return false
}
