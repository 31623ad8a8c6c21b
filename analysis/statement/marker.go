package statement

import (
	"bytes"
	"fmt"
	"slices"
)

// FirstStatement needs to know exactly which reads see the previous request's @@ERROR. If the text does not show that,
// the server can decide: its @@ERROR is set to ErrorMarker, and each read in question turns that number into the saved
// one. A read that runs after another statement, or again in a loop, finds no marker and keeps its value.

// ErrorMarker is a message that RAISERROR accepts and that no statement fails with. It is a fragment for other
// messages ("data page").
const ErrorMarker = 13001

// ReplaceMarker returns a whole text in which each read of an earlier request's @@ERROR gives n instead of ErrorMarker.
// It returns nil if one may be where no expression is allowed. A procedure may have its own reads; see CodeReadsLast.
func ReplaceMarker(utf16 []byte, n int64) []byte {
	if out, ok := replaceMarker(utf16, toUTF16(fmt.Sprintf(" ISNULL(CASE @@ERROR WHEN %d THEN %d END, @@ERROR)", ErrorMarker, n)), 0); ok {
		return out
	}
	return nil
}

// markerScan is the state of replaceMarker.
type markerScan struct {
	text, expression, out []byte
	toks                  tokenList
	syntax                syntax // at the token that take has
	ends                  []int
	level                 int
	copied                int  // the length of the text that is in out
	runs                  bool // a statement has begun that certainly sets @@ERROR
	hasCursor             bool // a query may be a part of a declaration
	comparesRows          bool // the text has DISTINCT or a set operator
	inArguments           bool
}

func replaceMarker(text, expression []byte, level int) (out []byte, ok bool) {
	s := markerScan{text: text, syntax: newSyntax(text), expression: expression, level: level}
	s.toks, s.ends = allTokens(text)
	if s.toks == nil || level == maxLevels || s.toks.startsWithBareCall() && !s.call(0) {
		return nil, false
	}
	for i := 0; i < len(s.toks) && !(s.runs && s.toks.startsStatement(i)); i++ {
		if !s.take(i) {
			return nil, false
		}
	}
	return append(s.out, text[s.copied:]...), true
}

// mayBeClauses can begin a statement, or be a part of one.
var mayBeClauses = []keyword{kwSelect, kwInsert, kwUpdate, kwDelete, kwMerge, kwSet, kwFetch, kwElse, kwEnd}

// take reports whether the token at the given index leaves no read of the marker behind.
func (s *markerScan) take(at int) bool {
	s.syntax.next()
	t := &s.toks[at]
	starts := s.syntax.isVerb || t.is(';')
	s.comparesRows = s.comparesRows || s.syntax.role == roleSetOperator || t.isWord("DISTINCT")
	s.inArguments = s.inArguments && !starts
	switch k := s.toks.kw(at); k {
	case kwLastError:
		return s.replaceRead(at)
	case kwExec: // it may run nothing
		return s.call(at + 1)
	case kwRaiserror, kwThrow:
		s.inArguments = true
	case kwCursor:
		s.hasCursor = true
	case kwIf, kwWhile, kwPrint, kwOpen:
		s.runs = true
	case kwSelect, kwInsert, kwUpdate, kwDelete, kwSet:
		s.runs = s.runs || !s.hasCursor
	default:
		return !starts || k == noKeyword || k == kwDeclare || k == kwBegin || slices.Contains(mayBeClauses, k)
	}
	return true
}

func (s *markerScan) replace(from, to int, with []byte) {
	s.out = append(append(s.out, s.text[s.copied:from]...), with...)
	s.copied = to
}

func (s *markerScan) replaceRead(at int) bool {
	if at == 0 || s.inArguments {
		return false
	}
	switch before := &s.toks[at-1]; {
	case before.isWord("BY") && !s.toks.hasOperatorAt(at+1):
		// The value is the same for all rows, and only the server knows whether it allows this. Under DISTINCT or UNION,
		// the read must also match the select list.
		return !s.comparesRows
	case before.kind == tokPunct, s.syntax.last.takesSubquery(), before.isWord("OFFSET"):
	case isAmong(before.text, "NEXT", "FIRST") && at+1 < len(s.toks) && isAmong(s.toks[at+1].text, "ROW", "ROWS"):
	default:
		return false
	}
	s.replace(s.ends[at]-len(s.toks[at].text), s.ends[at], s.expression)
	return true
}

func (toks tokenList) hasOperatorAt(at int) bool {
	return at < len(toks) && toks[at].kind == tokPunct && bytes.IndexByte([]byte("+-*/%&|^"), toks[at].punct) >= 0
}

// call handles a call whose name or text is at the given index. Dynamic SQL must be a single literal.
func (s *markerScan) call(at int) bool {
	toks := s.toks
	s.inArguments = true
	if toks.callsUserProcedure(at) {
		return true
	}
	name, literal := toks.procedureName(at)
	switch {
	case name == "sp_executesql":
		if literal+1 < len(toks) && toks[literal].kind == tokVar && toks[literal+1].is('=') {
			literal += 2
		}
	case at+2 < len(toks) && toks[at].is('(') && toks[at+2].is(')') && (at+3 == len(toks) || !toks[at+3].isWord("AT")):
		literal = at + 1
	default:
		return false
	}
	return literal < len(toks) && s.replaceInLiteral(literal)
}

func (s *markerScan) replaceInLiteral(at int) bool {
	t := &s.toks[at]
	if t.kind != tokString || t.incomplete {
		return false
	}
	inner, ok := replaceMarker(replaceUnits(t.text, `''`, `'`), s.expression, s.level+1)
	end := s.ends[at] - len(toUTF16(`'`))
	s.replace(end-len(t.text), end, replaceUnits(inner, `'`, `''`))
	return ok
}

// replaceUnits is like strings.ReplaceAll for UTF-16. It does not decode the text, which may be invalid.
func replaceUnits(utf16 []byte, old, with string) (out []byte) {
	from, to := toUTF16(old), toUTF16(with)
	for len(utf16) >= 2 {
		if rest, found := bytes.CutPrefix(utf16, from); found {
			out, utf16 = append(out, to...), rest
		} else {
			out, utf16 = append(out, utf16[:2]...), utf16[2:]
		}
	}
	return out
}
