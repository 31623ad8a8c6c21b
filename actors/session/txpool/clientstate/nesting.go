package clientstate

import (
	"sluice.internal/sluice.git/actors/session/internal/response"
	"sluice.internal/sluice.git/analysis/statement"
)

// Transaction pooling learns from the server whether a transaction is open (doubt.go). It counts levels only to
// notice that one request has ended a transaction and begun the next. In doubt, it assumes the first one is still open.

// TransactionID returns a number that distinguishes the server's open transaction from the next one. It returns 0
// if no transaction is known to be open.
func (s *State) TransactionID() uint64 {
	if s.machine.Unannounced() && s.doubt == 0 {
		return s.server.Open.Nesting.ID()
	}
	return s.machine.Transaction()
}

// NestingBefore returns the count with which to follow a response. The request starts with the given settings, and
// v is nil if it was not analyzed. open means that it runs in a transaction.
func (s *State) NestingBefore(v *statement.Verdict, settings *statement.Settings, open bool) (n response.Nesting) {
	if open {
		n = s.server.Open.Nesting
		n.Open()
	}
	implicit := settings.MayBe(statement.ImplicitTransactions, false) || v != nil && v.Settings.MayBe(statement.ImplicitTransactions, false)
	partial := v == nil || v.Effects&statement.Cut != 0 || v.RollsBackToName()
	n.Begin(response.Implicit.If(implicit) | response.PartialRollback.If(partial))
	return n
}

// RecordNestedBegin records a BEGIN that the node sends for the client, inside the transaction that is still open.
func (c *Conclusion) RecordNestedBegin() {
	n := &c.Response.Transaction.Nesting
	n.Open()
	n.Set(n.Depth() + 1)
}

// recordNesting keeps the count of a transaction that is open after the request.
func (c *Conclusion) recordNesting() {
	n := &c.state.server.Open.Nesting
	*n = c.Response.Transaction.Nesting
	n.Open()
}

// ConfirmDepth records the @@TRANCOUNT that the server has returned for the open transaction.
func (s *State) ConfirmDepth(depth int) { s.server.Open.Nesting.Set(depth) }
