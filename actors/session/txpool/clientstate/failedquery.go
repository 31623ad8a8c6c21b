package clientstate

import (
	"sluice.internal/sluice.git/actors/session/internal/response"
	"sluice.internal/sluice.git/actors/session/txpool/serversession"
	"sluice.internal/sluice.git/analysis/readonly"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/tds"
)

// When the server fails a query of the node, it may also roll back the client's transaction, and the client sees
// no error. This file records such failures. Package txpool acts on them, in its own failedquery.go.

// QueryFailed records that the server has failed a query of the node. rolledBack means that it has announced a rollback.
func (s *State) QueryFailed(rolledBack bool) {
	switch open := &s.server.Open; {
	case s.machine.Transaction() != 0:
		open.Aborted = open.Aborted || rolledBack
	case s.doubt != 0, s.machine.Unannounced() && s.queriesTranCount():
		s.doubt |= inDoubt
		open.QueryFailed = true
	}
}

// Aborted reports whether a failed query has ended a transaction that the client still relies on. The transaction
// counts as open until the backend is closed.
func (s *State) Aborted() bool { return s.server != nil && s.server.Open.Aborted }

// MayBeAborted reports whether only AskTransaction can show that the transaction is not Aborted.
func (s *State) MayBeAborted() bool { return s.mustAskAgain() && !s.server.Open.NotExpected }

// BlocksRequests reports whether the client's next request must wait until AskTransaction succeeds.
func (s *State) BlocksRequests() bool { return s.MayBeAborted() || s.OwedBegin() != nil }

func (s *State) mustAskAgain() bool {
	return s.InDoubt() && s.server != nil && s.server.Open.QueryFailed && !s.Aborted()
}

// OwedBegin returns the chained BEGIN that waits for AskTransaction, or nil.
func (s *State) OwedBegin() *serversession.ChainedBegin {
	if s.server == nil {
		return nil
	}
	return s.server.Open.OwedBegin
}

// SetOwedBegin sets the result of OwedBegin.
func (s *State) SetOwedBegin(b *serversession.ChainedBegin) { s.server.Open.OwedBegin = b }

// clearDoubt records that a transaction is certainly open.
func (s *State) clearDoubt() {
	s.doubt = 0
	s.server.Open.QueryFailed = false
	s.server.Open.NotExpected = false
}

// recordExpectation records whether the client should have a transaction after a request that leaves doubt.
func (c *Conclusion) recordExpectation() {
	open := &c.state.server.Open
	expectedBefore := c.Event.Unannounced && !open.NotExpected
	open.QueryFailed = open.QueryFailed && expectedBefore // FMTONLY has prevented the answer
	open.NotExpected = !c.expectsTransaction(expectedBefore)
}

// expectsTransaction reports whether a transaction may be open that neither the client nor an error that it has seen
// has ended. After a failed query, a wrong true costs the client its connection, but a wrong false could cost it data.
func (c *Conclusion) expectsTransaction(before bool) bool {
	t := &c.Response.Transaction
	footprint, _ := c.Verdict.Footprint()
	switch {
	case c.errorExplainsRollback():
		return false
	case c.Effects&statement.Implicit != 0 && footprint.Has(readonly.Calls) && t.Ended: // NOCOUNT hides a write after the COMMIT
		return true
	case t.Ended, c.Response.Number() == response.TranCountChanged:
		return t.Nesting.Depth() > 0
	case c.Type == tds.PacketTransMgr:
		return before || c.Manager.Type == tds.TMBegin
	}
	return before || c.Verdict.BeginsWithoutCommit() || c.probablyBegan() && !c.usesNoObject()
}

// errorExplainsRollback reports whether the client has seen an error or a cancel that may roll back on a direct connection too.
func (c *Conclusion) errorExplainsRollback() bool {
	const resourceClass = 17
	found, settings := c.Response, &c.state.session.Settings
	switch n := found.Number(); {
	case response.EndsTransaction(n), found.Error != nil && found.Error.Class >= resourceClass:
		return true
	case n >= firstUserError, n == response.TranCountChanged, tds.IsUnknownName(n), found.NotCompiled(c.Type):
		return false
	}
	return (found.Error != nil || found.Cancelled) && settings.MayBe(statement.XactAbort, false) && !settings.Unknown().Has(statement.XactAbort)
}
