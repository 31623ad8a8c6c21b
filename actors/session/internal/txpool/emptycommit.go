package txpool

import (
	"sluice.internal/sluice.git/actors/session/internal/txpool/deferred"
	"sluice.internal/sluice.git/actors/session/internal/txpool/query"
	"sluice.internal/sluice.git/actors/statement"
	"sluice.internal/sluice.git/tds"
)

// The commit of an incomplete transaction must fail. If the transaction has nothing to store, the node rolls it back
// instead of closing the connection, because many programs commit after every read.

// refuseIncomplete answers a request that would continue an incomplete transaction. It returns false if the session
// has ended.
func (c *Client) refuseIncomplete(r *request) bool {
	mark := c.machine.Incomplete()
	m, ok := r.loneCommit()
	if !ok || !mark.SurvivesCommit() || c.machine.Open() && !c.rollBackOutermost() {
		return c.refuse(r, c.conn.IncompleteError(mark))
	}
	tokens := c.resets.appendRollback(nil)
	if c.machine.Deferred() {
		tokens = c.endDeferred(tokens, tds.EnvRollbackTransaction)
	}
	c.setIncomplete(0)
	if m.BeginNext {
		tokens = r.deferBegin(tokens, deferred.Requested(&m.TransMgr))
	}
	r.err = c.conn.EmptyCommitError(mark)
	c.state.Values().Refused(numberOf(r.err))
	c.respond(r, append(tokens, r.errorResponse(r.err)...))
	return true
}

// loneCommit parses a request that is just a commit. ok is false unless the node can answer it, with any BEGIN that is
// chained to it.
func (r *request) loneCommit() (m statement.TransactionText, ok bool) {
	c := r.client
	if m, ok = r.loneControl(); ok && m.BeginNext {
		m, ok = r.transactionRequest()
	}
	if !ok || m.Type != tds.TMCommit || r.msg.reset || c.state.PinnedBy(statement.OutOfStep, statement.DTC) {
		return m, false
	}
	s := c.transactionState(r, m.Isolation)
	s.Deferred = true // as after rollBackOutermost
	ends := c.tran.Decide(s, &m.TransMgr, m.Guarded) == deferred.End
	return m, ends
}

// rollBackOutermost rolls back the server's transaction unless it is nested, and reports whether it has. The transaction
// is then deferred.
func (c *Client) rollBackOutermost() bool {
	link := c.untimedLink()
	defer link.close()
	ended, err := link.prober.EndReadOnly(c.machine.Transaction(), "")
	if ended {
		c.deferAgain()
		err = c.state.SettleEnded(&link.prober, c.conn.Now())
	}
	if !query.Answered(err) {
		c.conn.BackendFailed(c.conn.Loss(c.lease, err), true)
		return false
	}
	return ended
}
