package statement

import "strings"

// T-SQL needs no separator between statements, so only the grammar shows where one ends. This file knows enough of it
// for the statements that can read @@ERROR or @@ROWCOUNT, and gives up where a text could be read in two ways.

var (
	// setOperators continue a query with another SELECT.
	setOperators = strings.Fields("UNION ALL EXCEPT INTERSECT")
	// beforeSubquery are the other words after which a query in parentheses cannot be a new statement.
	beforeSubquery = strings.Fields("SELECT DISTINCT TOP FROM JOIN APPLY USING ON WHERE HAVING BY IF PRINT AS AND OR NOT IN EXISTS ANY SOME LIKE BETWEEN CASE WHEN THEN ELSE")
)

// statementEnd returns the end of the statement at index start, if it runs its expressions once and runs no dynamic SQL
// that could read those values. An IF ends with its condition.
func (toks tokenList) statementEnd(start int) (end int, known bool) {
	if !toks.hasKnownStart(start) {
		return 0, false
	}
	s := statementScan{toks: toks, lacks: toks.kw(start)}
	if toks[start].is('(') {
		s.parentheses++
	}
	for end = start + 1; end < len(toks); end++ {
		switch t := &toks[end]; {
		case t.is(':'), t.kw == kwCursor, t.kw == kwTable, t.kw == kwExec && s.lacks == kwInsert, t.is('(') && !s.open(end):
			return 0, false
		case t.is(')'):
			s.parentheses--
		case t.kw == kwCase:
			s.cases++
		case s.cases > 0 && t.kw == kwEnd:
			s.cases--
		case s.parentheses > 0, s.cases > 0 && t.kw == kwElse, s.continuesAt(end):
		case t.kw == kwFetch, t.kw == kwMerge, toks.kw(end-1) == kwFor && t.kw == kwUpdate: // these may be clauses too
			return 0, false
		case toks.startsStatement(end), t.kw == kwThrow:
			return end, s.balanced()
		}
	}
	return end, s.balanced()
}

func (toks tokenList) hasKnownStart(start int) bool {
	switch toks.kw(start) {
	case kwIf, kwSelect, kwPrint, kwDeclare, kwInsert, kwUpdate, kwDelete, kwMerge, kwWith, kwRaiserror:
		return true
	case kwSet:
		return start+1 < len(toks) && toks[start+1].kind == tokVar && toks[start+1].kw == noKeyword
	case kwExec:
		return toks.callsUserProcedure(start+1) || toks.executesTextWithoutReads(start+1)
	default:
		if start == 0 && toks.startsWithBareCall() {
			return toks.callsUserProcedure(0) || toks.executesTextWithoutReads(0)
		}
		return toks.kw(toks.skipOpenParentheses(start)) == kwSelect
	}
}

// startsWithBareCall reports whether the text begins with a procedure call without EXEC. The form of the arguments
// tells it from a statement such as RECEIVE.
func (toks tokenList) startsWithBareCall() bool {
	if len(toks) == 0 || !toks[0].isName() || toks[0].kw != noKeyword {
		return false
	}
	name, first := toks.procedureName(0)
	end := first
	for !toks.startsStatement(end) {
		end++
	}
	_, ok := parseArguments(nil, toks[first:end])
	return ok && name != "" && !toks[first:end].has('(')
}

func (toks tokenList) skipOpenParentheses(at int) int {
	for at < len(toks) && toks[at].is('(') {
		at++
	}
	return at
}

// callsUserProcedure reports whether the procedureName is that of a procedure that cannot be sp_executesql or the like.
func (toks tokenList) callsUserProcedure(at int) bool {
	name, _ := toks.procedureName(at)
	return name != "" && !strings.HasPrefix(name, "sp_exec") && !strings.HasPrefix(name, "sp_prep") && !strings.HasPrefix(name, "sp_cursor")
}

// executesTextWithoutReads reports whether the procedureName is sp_executesql, with a literal text that sets @@ERROR and
// the row count, and neither reads them nor runs further dynamic SQL.
func (toks tokenList) executesTextWithoutReads(at int) bool {
	name, at := toks.procedureName(at)
	if name != "sp_executesql" || at+1 >= len(toks) || toks[at].kind != tokString || toks[at].incomplete || !toks[at+1].is(',') {
		return false
	}
	text, _ := allTokens(toUTF16(toks[at].value()))
	for i := range text {
		if k := text[i].kw; k == kwLastError || k == kwLastRowCount || k == kwExec && !text.callsUserProcedure(i+1) {
			return false
		}
	}
	return !text.startsWithBareCall() && text.hasKnownStart(text.firstRunning())
}

// procedureName returns the last part of the name at index at, in lower case, and the index after it. It skips any
// variable for the return status. Without a name, it returns "".
func (toks tokenList) procedureName(at int) (name string, next int) {
	if at+1 < len(toks) && toks[at].kind == tokVar && toks[at+1].is('=') {
		at += 2
	}
	for at+1 < len(toks) && (toks[at].is('.') || toks[at+1].is('.')) {
		at++
	}
	if at == len(toks) || !toks[at].isName() {
		return "", at
	}
	return strings.ToLower(toks[at].value()), at + 1
}

// statementScan is the state of statementEnd.
type statementScan struct {
	toks               tokenList
	parentheses, cases int
	// lacks is the statement's keyword, as long as another keyword that could begin a statement may be a part of it.
	lacks keyword
}

func (s *statementScan) balanced() bool { return s.parentheses == 0 && s.cases == 0 }

// open counts the parenthesis at index at. It returns false if that may begin another statement.
func (s *statementScan) open(at int) bool {
	s.parentheses++
	if s.parentheses > 1 || s.toks.kw(s.toks.skipOpenParentheses(at)) != kwSelect {
		return true
	}
	before := &s.toks[at-1]
	return before.kind == tokPunct && !before.is(')') || before.isOneOf(setOperators) || before.isOneOf(beforeSubquery)
}

// continuesAt reports whether the token at index at, outside parentheses, is a keyword that the statement still lacks.
func (s *statementScan) continuesAt(at int) bool {
	switch k := s.toks.kw(at); {
	case s.lacks == kwMerge: // it must end with a semicolon
		return !s.toks[at].is(';')
	case s.lacks == kwWith && (k == kwSelect || k == kwInsert || k == kwUpdate || k == kwDelete || k == kwMerge):
		s.lacks = k
	case s.lacks == kwInsert && (k == kwSelect || k == kwValues), s.lacks == kwUpdate && k == kwSet:
		s.lacks = noKeyword
	default:
		return k == kwSelect && s.toks[at-1].isOneOf(setOperators)
	}
	return true
}
