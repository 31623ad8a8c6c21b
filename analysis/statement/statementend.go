package statement

import "strings"

// This file finds the end of a statement that can read @@ERROR or @@ROWCOUNT. It gives up where a text could be read in
// two ways.

// statementEnd returns the end of the statement at index start, if it runs its expressions once and runs no dynamic SQL
// that could read those values. An IF ends with its condition.
func (toks tokenList) statementEnd(start int) (end int, known bool) {
	if !toks.hasKnownStart(start) {
		return 0, false
	}
	for end = toks.skipOpenParentheses(start) + 1; !toks.startsStatement(end); end++ {
		if t := &toks[end]; t.starts == startsMaybe || t.kw == kwCursor || t.kw == kwTable || t.kw == kwFetch {
			return 0, false
		}
	}
	return end, true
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
	for toks.is(at, '(') {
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
	if name != "sp_executesql" || !toks.isWholeString(at) || !toks.is(at+1, ',') {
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
	if toks.isAssignment(at) {
		at += 2
	}
	n := parseName(toks[at:])
	if n.last() == nil {
		return "", at + n.size
	}
	return strings.ToLower(n.last().value()), at + n.size
}
