package txpool

import (
	"cmp"

	"sluice.internal/sluice.git/actors/session/internal/txpool/deferred"
	"sluice.internal/sluice.git/actors/session/internal/txpool/query"
	"sluice.internal/sluice.git/actors/session/internal/txpool/txstate"
	"sluice.internal/sluice.git/actors/session/internal/unserved"
	"sluice.internal/sluice.git/actors/statement"
	"sluice.internal/sluice.git/tds"
)

// A request can be canceled before it reaches a server. Under XACT_ABORT, SQL Server rolls back the
// transaction of a canceled request, and the client may begin again without a ROLLBACK. That BEGIN
// must not nest, so the node rolls back too.

// cancelUnsent handles a request that was canceled before it was sent to a server, and returns the response.
func (r *request) cancelUnsent() []byte {
	c := r.client
	if r.mayHaveTimedOut() {
		r.markIfTimedOut()
		r.keepCommitMode()
	}
	return tds.Done{Status: tds.DoneError}.Append(r.applyCancel(), c.conn.Version())
}

// answerAttention acknowledges an attention that no server has received. If the request was canceled at its last
// packet, its response came from the server, so the acknowledgement reports the effect of the cancel.
func (r *request) answerAttention() {
	c := r.client
	if !r.run.canceledAtEnd || c.state.PinnedBy(statement.BulkLoad) {
		c.answerAttention()
		return
	}
	r.run.canceledAtEnd = false
	c.respond(r, append(r.applyCancel(), attentionAcknowledgement(c.conn.Version())...))
}

// applyCancel does to the client's transaction what a server does at a cancel, and returns the tokens that report it.
func (r *request) applyCancel() (tokens []byte) {
	c := r.client
	c.state.Values().Answered()
	tokens = c.resets.appendRollback(nil)
	s := c.state.Settings()
	aborts := s.MayBe(statement.XactAbort, false) && !s.Unknown().Has(statement.XactAbort) && !r.msg.reset
	switch {
	case c.machine.Deferred() && aborts:
		tokens = c.endDeferred(tokens, tds.EnvRollbackTransaction)
	case c.machine.Open() && !c.state.PinnedBy(statement.BulkLoad, statement.DTC) && (aborts || r.run.rolledBack):
		tokens = r.abortTransaction(tokens)
	default:
		c.state.DoubtTransaction()
	}
	return tokens
}

// mayHaveTimedOut reports whether the cancel of an unsent request may make its transaction incomplete.
func (r *request) mayHaveTimedOut() bool {
	conn := r.client.conn
	return conn.IgnoresErrors() && conn.Now().Sub(r.msg.start) > unserved.BlameAfter
}

// keepCommitMode applies the SET IMPLICIT_TRANSACTIONS of a request that has timed out. On a direct connection a SET
// never waits, and a client that ignores errors relies on it. A mark would not do, because no rollback makes up for it.
func (r *request) keepCommitMode() {
	if c := r.client; r.fullyAnalyzed() && !r.msg.reset && !c.machine.Held() {
		c.state.AdoptOption(statement.ImplicitTransactions, &r.analysis.verdict, c.conn.Now())
	}
}

// abortTransaction rolls back the transaction on the server, and appends the token that reports it. If
// that fails, it ends the session.
func (r *request) abortTransaction(tokens []byte) []byte {
	c := r.client
	link := c.untimedLink()
	defer link.close()
	if !r.run.rolledBack {
		if err := link.RollBack(c.machine.Transaction()); err != nil {
			c.conn.BackendFailed(c.conn.Loss(c.lease, err), false)
			return tokens
		}
	}
	tokens = c.appendServerRollback(tokens)
	c.tran = deferred.Transaction{}
	c.state.TransactionEnded(true)
	c.stepKind(txstate.EvFoundEnded)
	if err := c.state.SettleEnded(&link.prober, c.conn.Now()); !query.Answered(err) {
		c.conn.BackendFailed(c.conn.Loss(c.lease, err), false)
	}
	return tokens
}

// appendServerRollback appends the rollback token of the announced transaction, if there is one, with
// the descriptor that the client knows.
func (c *Client) appendServerRollback(tokens []byte) []byte {
	id := c.machine.Transaction()
	if id == 0 {
		return tokens
	}
	if ours, servers := c.tran.Descriptors(); id == servers {
		id = cmp.Or(ours, id)
	}
	return tds.EnvChange{Type: tds.EnvRollbackTransaction, OldBytes: tds.TransactionBytes(id)}.Append(tokens)
}
