package txpool

import (
	"sluice.internal/sluice.git/actors/session/internal/txpool/deferred"
	"sluice.internal/sluice.git/actors/session/internal/txpool/query"
	"sluice.internal/sluice.git/actors/session/internal/unserved"
	"sluice.internal/sluice.git/actors/statement"
	"sluice.internal/sluice.git/tds"
)

// An incomplete transaction must not be stored. If it has nothing to store, its commit rolls it back instead of closing
// the connection, because many programs commit after every read. With ignores_errors, the client sees a commit.

// refuseIncomplete answers a request that would continue an incomplete transaction. It returns false if the session
// has ended.
func (c *Client) refuseIncomplete(r *request) bool {
	mark, named := c.machine.Incomplete(), c.machine.Transaction() != 0
	m, ok := r.loneCommit()
	if !ok || !mark.SurvivesCommit() || c.machine.Open() && !c.rollBackOutermost() {
		return c.refuse(r, c.conn.IncompleteError(mark))
	}
	if named && c.machine.Deferred() {
		r.restoreDescriptor()
	}
	if m.BeginNext && !r.defersChainedBegin() {
		return c.rollBackAtServer(r, &m.TransMgr, mark)
	}
	c.answerEmptyCommit(r, &m.TransMgr, mark)
	return true
}

// answerEmptyCommit answers the commit of an incomplete transaction that no server has.
func (c *Client) answerEmptyCommit(r *request, commit *tds.TransMgr, mark unserved.Mark) {
	succeeds, end := c.conn.IgnoresErrors(), tds.EnvRollbackTransaction
	if succeeds {
		end = tds.EnvCommitTransaction
	}
	tokens := c.resets.appendRollback(nil)
	if c.machine.Deferred() {
		tokens = c.endDeferred(tokens, end)
	}
	c.setIncomplete(0)
	if commit.BeginNext {
		tokens = r.deferBegin(tokens, deferred.Requested(commit))
	}
	if succeeds {
		c.conn.RecordEmptyCommit(mark)
		c.state.Values().Answered()
		r.traceAnswered()
		c.respond(r, tds.Done{CurCmd: tds.CurCmdCommit}.Append(tokens, c.conn.Version()))
		return
	}
	r.err = c.conn.EmptyCommitError(mark)
	c.state.Values().Refused(numberOf(r.err))
	c.respond(r, append(tokens, r.errorResponse(r.err)...))
}

// loneCommit parses a request that is just a commit of the client's transaction, with any BEGIN that is chained to it.
func (r *request) loneCommit() (m statement.TransactionText, ok bool) {
	m, ok = r.loneControl()
	if !ok || m.Type != tds.TMCommit || r.msg.reset || r.client.state.PinnedBy(statement.OutOfStep, statement.DTC) {
		return m, false
	}
	return m, r.client.transactionState(r, m.Isolation).Named
}

// defersChainedBegin reports whether the node can answer the BEGIN that is chained to a commit. It cannot under
// IMPLICIT_TRANSACTIONS, for example, where a BEGIN raises @@TRANCOUNT to 2.
func (r *request) defersChainedBegin() bool {
	c := r.client
	m, ok := r.transactionRequest()
	s := c.transactionState(r, m.Isolation)
	s.Deferred = true // the node answers even if the transaction has ended
	return ok && c.tran.Decide(s, &m.TransMgr, m.Guarded) == deferred.End
}

// rollBackAtServer serves a rollback with the commit's chained BEGIN instead, and converts its response. It returns
// false if the session has ended.
func (c *Client) rollBackAtServer(r *request, commit *tds.TransMgr, mark unserved.Mark) bool {
	r.msg.replaceText(unserved.RollbackFor(r.msg.typ, *commit, c.conn.Version()))
	r.analysis = analysis{}
	c.analyze(r) // only requests about prepared statements get an answer
	if !r.passesMark() {
		return c.refuse(r, c.conn.IncompleteError(c.machine.Incomplete()))
	}
	r.next.emptyCommit = mark
	return c.serveOnBackend(r)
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
