package txpool

import (
	"cmp"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/internal/unserved"
	"sluice.internal/sluice.git/actors/session/txpool/deferred"
	"sluice.internal/sluice.git/actors/session/txpool/query"
	"sluice.internal/sluice.git/actors/session/txpool/txstate"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/tds"
)

// A request can be canceled before it reaches a server. Under XACT_ABORT, SQL Server rolls back the
// transaction of a canceled request, and the client may begin again without a ROLLBACK. That BEGIN
// must not nest, so the node rolls back too.

// cancelUnsent handles a request that was canceled before it was sent to a server. It returns the response, or nil if
// the session has ended.
func (r *request) cancelUnsent() []byte {
	c, failed := r.client, tds.Done{Status: tds.DoneError}
	if response := (aside{r}).timeOutAsOnServer(); response != nil {
		return response
	}
	if !r.delayedByNode(c.conn.Now()) {
		return failed.Append(r.applyCancel(), c.conn.Version())
	}
	switch applied, err := r.applyOptions(); {
	case err != nil:
		c.closeWithError(r, bucket.Broken, unserved.Closing(err))
		return nil
	case applied:
		return failed.Append(c.resets.appendRollback(nil), c.conn.Version())
	}
	r.markUnsent(nil)
	return failed.Append(r.applyCancel(), c.conn.Version())
}

// answerCanceled answers a request that has not asked for a backend, and the attention behind it. It returns false if
// the session has ended.
func (r *request) answerCanceled() bool {
	c := r.client
	c.takeAttention(tds.HeaderSize)
	response := r.cancelUnsent()
	if response == nil {
		return false
	}
	c.checkWriteError(c.conn.Wire.Reply(c.withRecoveryState(r, response), attentionAcknowledgement(c.conn.Version())))
	return true
}

// answerAttention acknowledges an attention that no server has received. If the request was canceled at its last
// packet, its response came from the server, so the acknowledgement reports the effect of the cancel.
func (r *request) answerAttention() {
	c := r.client
	if !r.attempt.canceledAtEnd || c.state.PinnedBy(statement.BulkLoad) {
		c.answerAttention()
		return
	}
	r.attempt.canceledAtEnd = false
	c.respond(r, append(r.applyCancel(), attentionAcknowledgement(c.conn.Version())...))
}

// applyCancel does to the client's transaction what a server does at a cancel, and returns the tokens that report it.
func (r *request) applyCancel() (tokens []byte) {
	c := r.client
	c.state.Values().Answered()
	tokens = c.resets.appendRollback(nil)
	before, _ := r.analysis.want.Flag(statement.XactAbort)
	after, _ := c.state.Settings().Flag(statement.XactAbort) // the request's own SET may have taken effect
	aborts := (before || after) && !r.msg.reset
	switch {
	case c.machine.Deferred() && aborts:
		tokens = c.endDeferred(tokens, tds.EnvRollbackTransaction)
	case c.machine.Open() && !c.state.PinnedBy(statement.BulkLoad, statement.DTC) && (aborts || r.attempt.rolledBack):
		tokens = r.abortTransaction(tokens)
	default:
		c.state.DoubtTransaction()
	}
	return tokens
}

// abortTransaction rolls back the client's transaction, as a cancel does under XACT_ABORT, and appends any token that
// reports it. The transaction never survives: if the server fails the rollback, the node closes the backend.
func (r *request) abortTransaction(tokens []byte) []byte {
	c := r.client
	link := c.untimedLink()
	defer link.close()
	var err error
	if !r.attempt.rolledBack { // otherwise a query of the node has already ended the transaction
		err = link.RollBack(c.machine.Transaction())
	}
	switch {
	case err == nil:
		tokens = r.recordAbort(tokens)
		c.settleAfterAbort(&link.prober)
	case c.survivesFailedRollback(err):
		tokens = r.recordAbort(tokens)
		c.saveAndRelease(c.stepKind(txstate.EvAbandoned).How) // closes the backend
	default:
		c.conn.BackendFailed(c.conn.Loss(c.lease, err), false) // disconnects the client too
	}
	return tokens
}

// survivesFailedRollback reports whether closing the backend can take the place of a rollback that has failed with err.
// The client must have nothing but its transaction on that backend.
func (c *Client) survivesFailedRollback(err error) bool {
	backendHasOtherState := c.state.PinnedBeyondTransaction() || c.resets.pending != 0
	return query.IsServerError(err) && !backendHasOtherState
}

// recordAbort records that the server's transaction is rolled back, and appends any token that reports it.
func (r *request) recordAbort(tokens []byte) []byte {
	c := r.client
	tokens = c.appendServerRollback(tokens)
	c.tran = deferred.Transaction{}
	c.state.TransactionEnded(true)
	return tokens
}

// settleAfterAbort runs the probes that had to wait for the end of the transaction, so that the backend can be released.
func (c *Client) settleAfterAbort(server *query.Prober) {
	c.stepKind(txstate.EvFoundEnded)
	if err := c.state.SettleEnded(server, c.conn.Now()); !query.Answered(err) {
		c.conn.BackendFailed(c.conn.Loss(c.lease, err), false)
	}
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
