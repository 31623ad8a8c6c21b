package txpool

import (
	"sluice.internal/sluice.git/actors/session/internal/unserved"
	"sluice.internal/sluice.git/actors/session/txpool/deferred"
	"sluice.internal/sluice.git/actors/session/txpool/query"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/tds"
)

// A commit that the client's mark forbids gets an error, and rolls back instead; see unserved.FailsCommit.

// refuseMarked answers a request that the mark has not admitted. It returns false if the session has ended.
func (c *Client) refuseMarked(r *request, denied *denial) bool {
	mark := denied.mark
	if denied.result != unserved.FailsCommit {
		return c.refuse(r, c.conn.IncompleteError(mark, denied.result))
	}
	commit, named := r.marked.Commit, c.machine.Transaction() != 0
	if !r.endsKnownTransaction(commit) || c.machine.Open() && !c.rollBackOutermost() {
		return c.refuse(r, c.conn.IncompleteError(mark, unserved.Disconnects))
	}
	if named && c.machine.Deferred() {
		r.restoreDescriptor()
	}
	if commit.BeginNext && !r.defersChainedBegin() {
		return c.rollBackAtServer(r, commit, mark)
	}
	c.answerFailedCommit(r, commit, mark)
	return true
}

// answerFailedCommit answers the commit of an incomplete transaction that no server has.
func (c *Client) answerFailedCommit(r *request, commit *tds.TransMgr, mark *unserved.Mark) {
	tokens := c.resets.appendRollback(nil)
	if c.machine.Deferred() {
		tokens = c.endDeferred(tokens, tds.EnvRollbackTransaction)
	}
	if commit.BeginNext {
		tokens = r.deferBegin(tokens, deferred.Requested(commit))
	}
	c.conn.RecordFailedCommit(mark)
	r.err = c.conn.IncompleteError(mark, unserved.FailsCommit)
	c.state.Values().Refused(numberOf(r.err))
	c.respond(r, append(tokens, r.errorResponse(r.err)...))
}

// endsKnownTransaction reports whether the node knows which transaction the request's commit refers to.
func (r *request) endsKnownTransaction(commit *tds.TransMgr) bool {
	c := r.client
	return !r.msg.reset && !c.state.PinnedBy(statement.OutOfStep, statement.DTC) && c.transactionState(r, commit.Isolation).Named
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
func (c *Client) rollBackAtServer(r *request, commit *tds.TransMgr, mark *unserved.Mark) bool {
	r.msg.replaceText(unserved.RollbackFor(r.msg.typ, *commit, c.conn.Version()))
	r.analyze()
	r.marked = r.action()
	r.marked.ReplacesCommit = true
	// Keep the mark until the rollback has run. Otherwise the client could cancel it, and then commit with success.
	c.conn.UpdateMark(func(*unserved.Mark) *unserved.Mark { return mark })
	r.next.failedCommit = mark
	return c.serveOnBackend(r)
}

// rollBackOutermost rolls back the server's transaction unless it is nested, and reports whether it has. The transaction
// is then deferred.
func (c *Client) rollBackOutermost() bool {
	link := c.untimedLink()
	defer link.close()
	ended, err := link.prober.EndIncomplete(c.machine.Transaction())
	if ended {
		c.deferAgain(true)
		err = c.state.SettleEnded(&link.prober, c.conn.Now())
	}
	if !query.Answered(err) {
		c.conn.BackendFailed(c.conn.Loss(c.lease, err), true)
		return false
	}
	return ended
}
