package statement

import (
	"slices"

	"sluice.internal/sluice.git/tds"
)

// transactionStatement is a BEGIN TRANSACTION, COMMIT or ROLLBACK in a tokenList.
type transactionStatement struct {
	kind  tds.TransMgrType
	named bool // its last token may name a transaction or a savepoint
	next  int  // the index after the statement
}

// transactionAt returns the transaction statement that starts at index i.
func (toks tokenList) transactionAt(i int) (s transactionStatement, ok bool) {
	hasTran := toks.kw(i+1) == kwTransaction
	switch k := toks.kw(i); {
	case k == kwBegin && hasTran:
		s.kind = tds.TMBegin
	case k == kwCommit:
		s.kind = tds.TMCommit
	case k == kwRollback && toks[i].starts != startsNo: // unlike ALTER DATABASE ... WITH ROLLBACK
		s.kind = tds.TMRollback
	default:
		return s, false
	}
	switch s.next = i + 1; {
	case hasTran && !toks.startsStatement(i+2):
		s.next, s.named = i+3, true
	case hasTran, s.next < len(toks) && toks[s.next].isWord("WORK"):
		s.next++
	}
	return s, true
}

// openTransactionTests are the conditions that are true exactly if a transaction is open, without their parentheses.
var openTransactionTests = []string{"@@TRANCOUNT>0", "@@TRANCOUNT<>0", "@@TRANCOUNT!=0", "@@TRANCOUNT>=1", "XACT_STATE<>0", "XACT_STATE!=0"}

// skipGuard skips an IF or WHILE at index i, if it only tests for an open transaction.
func (toks tokenList) skipGuard(i int) (next int, guarded bool) {
	if toks.kw(i) != kwIf && toks.kw(i) != kwWhile {
		return i, false
	}
	for next = i + 1; !toks.startsStatement(next); next++ {
	}
	if slices.ContainsFunc(openTransactionTests, toks[i+1:next].spells) {
		return next, true
	}
	return i, false
}

// spells reports whether the tokens are the text, apart from case, white space and parentheses.
func (toks tokenList) spells(text string) bool {
	for i := range toks {
		t := &toks[i]
		isBare := t.kind == tokWord || t.kind == tokVar || t.kind == tokNumber
		switch n := len(t.text) / 2; {
		case t.is('('), t.is(')'):
		case text != "" && t.is(text[0]):
			text = text[1:]
		case isBare && n <= len(text) && equalsWord(t.text, text[:n]):
			text = text[n:]
		default:
			return false
		}
	}
	return text == ""
}

// offsetIn returns the offset at which a token's text begins in the text that it was read from.
func (t *token) offsetIn(text []byte) int { return cap(text) - cap(t.text) }
