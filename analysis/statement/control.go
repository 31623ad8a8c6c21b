package statement

import (
	"slices"

	"sluice.internal/sluice.git/tds"
)

// Control describes the BEGIN TRANSACTION and COMMIT statements of a text. Restart describes its ROLLBACK statements.
type Control struct {
	Begins bool
	// Commits means that a COMMIT may end a transaction that the text has not begun.
	Commits bool
	// EndsWithCommit means that the last statement is a COMMIT that is reached whenever a transaction is open.
	EndsWithCommit bool
	// Rest is the text with a PRINT in place of each of those statements.
	Rest []byte
}

// ReadControl parses a whole text. If servers may read the text in different ways, it finds no statements.
func ReadControl(utf16 []byte) (c Control) {
	toks, ends := allTokens(utf16)
	depth, copied := 0, 0
	branched := false
	for i := range toks {
		next := 0
		switch {
		case toks[i].kw == kwIf, toks[i].kw == kwWhile, toks[i].kw == kwGoto:
			branched = true
			continue
		case toks[i].kw == kwBegin && toks.kw(i+1) == kwTransaction:
			next, _ = toks.afterRollback(i) // the three statements have the same forms
			c.Begins = true
			if !branched { // otherwise it may be skipped, and the next COMMIT ends an earlier transaction
				depth++
			}
		case toks[i].kw == kwCommit:
			next, _ = toks.afterRollback(i)
			c.Commits = c.Commits || depth == 0
			c.EndsWithCommit = toks.skipSemicolons(next) == len(toks) && toks[:i].alwaysContinues()
			depth = max(depth-1, 0)
		default:
			continue
		}
		if start := ends[i] - len(toks[i].text); start >= copied {
			c.Rest = tds.AppendUTF16(append(c.Rest, utf16[copied:start]...), "PRINT 0 ")
			copied = ends[next-1]
		}
	}
	c.Rest = append(c.Rest, utf16[copied:]...)
	return c
}

// alwaysContinues reports whether the statement after these tokens runs whenever a transaction is open.
func (toks tokenList) alwaysContinues() bool {
	branch := slices.IndexFunc(toks, func(t token) bool {
		return slices.Contains([]keyword{kwIf, kwWhile, kwGoto, kwReturn, kwTry}, t.kw)
	})
	return branch < 0 || (toks[branch].kw == kwIf || toks[branch].kw == kwWhile) && toks[branch+1:].testsForTransaction()
}
