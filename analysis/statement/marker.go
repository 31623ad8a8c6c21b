package statement

import "fmt"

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

// operators are the arithmetic and bitwise operators.
const operators = "+-*/%&|^"

// markerScan is the state of replaceMarker.
type markerScan struct {
	rewriter
	expression   []byte
	toks         tokenList
	syntax       syntax // at the token that take has
	level        int
	runs         bool // a statement has begun that certainly sets @@ERROR
	hasCursor    bool // a query may be a part of a declaration
	comparesRows bool // the text has DISTINCT or a set operator
	inArguments  bool
}

func replaceMarker(text, expression []byte, level int) (out []byte, ok bool) {
	s := markerScan{rewriter: rewriter{text: text}, syntax: newSyntax(text), expression: expression, level: level}
	s.toks, _ = allTokens(text)
	if s.toks == nil || level == maxLevels || s.toks.startsWithBareCall() && !s.call(0) {
		return nil, false
	}
	for i := 0; i < len(s.toks) && !(s.runs && s.toks.startsStatement(i)); i++ {
		if !s.take(i) {
			return nil, false
		}
	}
	return s.result(), true
}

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
		return !starts || k.in(noKeyword, kwDeclare, kwBegin, kwMerge, kwFetch, kwElse, kwEnd)
	}
	return true
}

func (s *markerScan) replaceRead(at int) bool {
	if at == 0 || s.inArguments {
		return false
	}
	switch before := &s.toks[at-1]; {
	case before.isWord("BY") && (at+1 == len(s.toks) || !s.toks[at+1].isMark(operators)):
		// The value is the same for all rows, and only the server knows whether it allows this. Under DISTINCT or UNION,
		// the read must also match the select list.
		return !s.comparesRows
	case before.kind == tokPunct, s.syntax.last.takesSubquery(), before.isWord("OFFSET"):
	case isAmong(before.text, "NEXT", "FIRST") && at+1 < len(s.toks) && isAmong(s.toks[at+1].text, "ROW", "ROWS"):
	default:
		return false
	}
	s.replace(s.toks[at].offsetIn(s.text), s.syntax.lex.pos, s.expression)
	return true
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
		if toks.isAssignment(literal) {
			literal += 2
		}
	case toks.enclosesLocalText(at + 1):
		literal = at + 1
	default:
		return false
	}
	ok := toks.isWholeString(literal)
	if ok {
		s.replaceInLiteral(&toks[literal], func(sql []byte) (out []byte) {
			out, ok = replaceMarker(sql, s.expression, s.level+1)
			return out
		})
	}
	return ok
}
