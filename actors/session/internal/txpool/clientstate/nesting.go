package clientstate

import "sluice.internal/sluice.git/actors/statement"

// tranCountChanged is the error for a procedure that returns with another @@TRANCOUNT.
const tranCountChanged = 266

// TransactionID returns a number that distinguishes the server's open transaction from the next one. It returns 0
// if no transaction is known to be open.
func (s *State) TransactionID() uint64 {
	if s.machine.Unannounced() && s.doubt == 0 {
		return s.server.Open.Nesting.ID()
	}
	return s.machine.Transaction()
}

// recordNesting follows an unannounced transaction by the DONE tokens of its BEGIN, COMMIT and ROLLBACK statements.
func (c *Conclusion) recordNesting(wasOpen bool, before *statement.Settings) {
	s, t := c.state, &c.Response.Transaction
	nesting := &s.server.Open.Nesting
	rolledBackAll := t.BatchAborted && c.Analyzed && c.Effects&statement.Cut == 0 && !c.Verdict.RollsBackToName()
	switch {
	case c.Response.Number() == tranCountChanged: // NOCOUNT hides the tokens of a procedure
		nesting.LoseCount()
	case !wasOpen, rolledBackAll, nesting.EndedBy(t.UnmatchedCommits):
		implicit := before.MayBe(statement.ImplicitTransactions, false) || s.session.Settings.MayBe(statement.ImplicitTransactions, false)
		nesting.Restart(t.UnmatchedBegins, implicit)
	default:
		nesting.Add(t.UnmatchedBegins - t.UnmatchedCommits)
	}
}
