package statement

import (
	"bytes"
	"slices"
	"strings"

	"sluice.internal/sluice.git/tds"
)

// Restart describes how a text gives up its client's transaction, or begins a new one. The "first
// statement" may follow SET statements of options.
type Restart struct {
	Begins    bool // the first statement is BEGIN TRANSACTION
	RollsBack bool // the first statement is a ROLLBACK that runs whenever a transaction is open
	Named     bool // that ROLLBACK names a transaction or a savepoint
	AnyNamed  bool // any ROLLBACK of the text does
	Branches  bool // the test for an open transaction also decides whether other statements run
	// Rest is the text with a PRINT in place of each ROLLBACK, so that its analysis shows what else the text
	// does. It is nil if the text has no ROLLBACK.
	Rest []byte
}

// ReadRestart parses a whole text. It returns the zero value if servers may read the text in different ways.
func ReadRestart(utf16 []byte) (r Restart) {
	toks, ends := allTokens(utf16)
	first := skipSetOptions(toks)
	r.Begins = toks.kw(first) == kwBegin && toks.kw(first+1) == kwTransaction
	r.RollsBack, r.Named, r.Branches = toks.certainRollback(first)
	for i := range toks {
		if toks[i].kw != kwRollback {
			continue
		}
		if r.Rest == nil {
			r.Rest = bytes.Clone(utf16)
		}
		next, named := toks.afterRollback(i)
		r.AnyNamed = r.AnyNamed || named
		blank(r.Rest[ends[i]-len(toks[i].text):ends[next-1]], "PRINT 0")
	}
	return r
}

// skipSetOptions returns the index of the first statement that does more than set an option. An option that
// stops execution counts as more.
func skipSetOptions(toks tokenList) int {
	stopping := []string{"NOEXEC", "PARSEONLY", "FMTONLY", "SHOWPLAN_ALL", "SHOWPLAN_TEXT", "SHOWPLAN_XML"}
	at := toks.skipSemicolons(0)
	for toks.kw(at) == kwSet {
		next := at + 1
		for ; !toks.startsStatement(next); next++ {
			if t := &toks[next]; t.kind != tokWord && t.kind != tokNumber && !t.is(',') && !t.is('-') || isAmong(t.text, stopping...) {
				return at
			}
		}
		at = toks.skipSemicolons(next)
	}
	return at
}

// afterRollback returns the index after the ROLLBACK statement that starts at i.
func (toks tokenList) afterRollback(i int) (next int, named bool) {
	switch next = i + 1; {
	case toks.kw(next) == kwTransaction && !toks.startsStatement(next+1):
		return next + 2, true
	case toks.kw(next) == kwTransaction, next < len(toks) && toks[next].isWord("WORK"):
		return next + 1, false
	}
	return next, false
}

// certainRollback reports whether the statement at i is a ROLLBACK without a condition, or with one that only
// tests for an open transaction.
func (toks tokenList) certainRollback(i int) (certain, named, branches bool) {
	guarded := toks.kw(i) == kwIf || toks.kw(i) == kwWhile
	if guarded {
		condition := i + 1
		for i++; !toks.startsStatement(i); i++ {
		}
		if !toks[condition:i].testsForTransaction() {
			return false, false, false
		}
	}
	inBlock := toks.kw(i) == kwBegin
	if inBlock {
		i++
	}
	if toks.kw(i) != kwRollback {
		return false, false, false
	}
	i, named = toks.afterRollback(i)
	if i = toks.skipSemicolons(i); inBlock {
		if toks.kw(i) != kwEnd {
			return true, named, guarded
		}
		i = toks.skipSemicolons(i + 1)
	}
	return true, named, toks.kw(i) == kwElse
}

// testsForTransaction reports whether a condition is true exactly if a transaction is open.
func (toks tokenList) testsForTransaction() bool {
	var text strings.Builder
	for i := range toks {
		switch t := &toks[i]; {
		case t.is('('), t.is(')'):
		case t.kind == tokPunct:
			text.WriteByte(t.punct)
		case t.kind == tokWord, t.kind == tokVar, t.kind == tokNumber:
			text.WriteString(strings.ToLower(tds.DecodeUTF16(t.text)))
		default:
			return false
		}
	}
	return slices.Contains([]string{"@@trancount>0", "@@trancount<>0", "@@trancount!=0", "@@trancount>=1", "xact_state<>0", "xact_state!=0"}, text.String())
}

// blank overwrites UTF-16 text with a shorter ASCII text, followed by spaces.
func blank(utf16 []byte, with string) {
	copy(utf16, toUTF16(with+strings.Repeat(" ", len(utf16)/2-len(with))))
}
