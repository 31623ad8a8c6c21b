package statement

import (
	"slices"

	"sluice.internal/sluice.git/tds"
)

// Control describes the BEGIN TRANSACTION, COMMIT and ROLLBACK statements of a text.
type Control struct {
	Begins bool
	// Commits means that a COMMIT may end a transaction that the text has not begun.
	Commits bool
	// EndsWithCommit means that the last statement is a COMMIT that is reached whenever a transaction is open.
	EndsWithCommit bool

	HasRollback bool
	AnyNamed    bool // a ROLLBACK names a transaction or a savepoint
	// RollsBack means that the first statement is a ROLLBACK that runs whenever a transaction is open. It may follow SET
	// statements of options.
	RollsBack bool
	Named     bool // that ROLLBACK has a name
	Branches  bool // the test for an open transaction also decides whether other statements run

	// RollbackName is that name, and Savepoints has the name of each SAVE TRANSACTION. A variable is "".
	RollbackName string
	Savepoints   []string

	// Rest is the text with a PRINT in place of each of those statements, so that its analysis shows what else it does.
	Rest []byte
}

// ReadControl parses a whole text. If servers may read the text in different ways, it finds no statements.
func ReadControl(utf16 []byte) (c Control) {
	toks, ends := allTokens(utf16)
	c.readFirstRollback(toks)
	open, copied := 0, 0 // open counts the transactions that the text has certainly begun
	maySkip := false
	for i := 0; i < len(toks); i++ {
		maySkip = maySkip || toks[i].kw == kwIf || toks[i].kw == kwWhile || toks[i].kw == kwGoto
		if toks[i].kw == kwSave && toks.kw(i+1) == kwTransaction {
			c.Savepoints = append(c.Savepoints, toks.literalName(i+2))
		}
		s, ok := toks.transactionAt(i)
		if !ok {
			continue
		}
		switch s.kind {
		case tds.TMBegin:
			c.Begins = true
			if !maySkip {
				open++
			}
		case tds.TMCommit:
			c.Commits = c.Commits || open == 0
			c.EndsWithCommit = toks.skipSemicolons(s.next) == len(toks) && toks.alwaysReaches(i)
			open = max(open-1, 0)
		default:
			c.HasRollback, c.AnyNamed = true, c.AnyNamed || s.named
		}
		c.Rest = tds.AppendUTF16(append(c.Rest, utf16[copied:toks[i].offsetIn(utf16)]...), "PRINT 0 ")
		copied, i = ends[s.next-1], s.next-1
	}
	c.Rest = append(c.Rest, utf16[copied:]...)
	return c
}

// literalName returns the identifier at index i, or "".
func (toks tokenList) literalName(i int) string {
	if i >= len(toks) || !toks[i].isName() {
		return ""
	}
	return toks[i].value()
}

// alwaysReaches reports whether the statement at index i runs whenever a transaction is open.
func (toks tokenList) alwaysReaches(i int) bool {
	branch := slices.IndexFunc(toks[:i], func(t token) bool { return t.isWord("IF", "WHILE", "GOTO", "RETURN", "TRY") })
	if branch < 0 {
		return true
	}
	next, _ := toks.skipGuard(branch)
	return next == i
}

func (c *Control) readFirstRollback(toks tokenList) {
	at, guarded := toks.skipGuard(toks.skipSetOptions())
	inBlock := toks.kw(at) == kwBegin
	if inBlock {
		at++
	}
	s, ok := toks.transactionAt(at)
	if !ok || s.kind != tds.TMRollback {
		return
	}
	c.RollsBack, c.Named = true, s.named
	if s.named {
		c.RollbackName = toks.literalName(s.next - 1)
	}
	if at = toks.skipSemicolons(s.next); inBlock {
		if toks.kw(at) != kwEnd {
			c.Branches = guarded
			return
		}
		at = toks.skipSemicolons(at + 1)
	}
	c.Branches = toks.kw(at) == kwElse
}

// skipSetOptions returns the index of the first statement that does more than set an option. An option that
// stops execution counts as more.
func (toks tokenList) skipSetOptions() int {
	at := toks.skipSemicolons(0)
	for toks.kw(at) == kwSet {
		next := at + 1
		for ; !toks.startsStatement(next); next++ {
			t := &toks[next]
			isOptionPart := t.kind == tokWord || t.kind == tokNumber || t.is(',') || t.is('-')
			if !isOptionPart || t.isWord("NOEXEC", "PARSEONLY", "FMTONLY", "SHOWPLAN_ALL", "SHOWPLAN_TEXT", "SHOWPLAN_XML") {
				return at
			}
		}
		at = toks.skipSemicolons(next)
	}
	return at
}
