package txpool

import (
	"errors"
	"io"
	"time"

	"sluice.internal/sluice.git/actors/admission"
	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/txpool/idlepolicy"
	"sluice.internal/sluice.git/actors/session/txpool/query"
	"sluice.internal/sluice.git/actors/session/txpool/txstate"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
	"sluice.internal/sluice.git/internal/wait"
)

// A query of the node that fails may roll back the client's transaction. No request runs in that transaction until the
// server has shown that it is still open. If it is gone, the client is treated as if its backend had failed.

// askAgainAfter is the interval at which a waiting request repeats the query for @@TRANCOUNT.
const askAgainAfter = 250 * time.Millisecond

var (
	errAborted     = errors.New("the server failed an internal query, and the transaction is no longer open")
	errNoTranCount = errors.New("the server failed the query for @@TRANCOUNT until queue_timeout expired")
)

// noteQueryResult is called with the result of every query of the node. An error in preparing a statement is the client's
// own, because it becomes the response to the request.
func (c *Client) noteQueryResult(kind roundtrip.Kind, result *query.Result) {
	if result.Error != nil && kind != roundtrip.PrepareStatements && query.MayHaveRolledBack(result.Error) {
		c.state.QueryFailed(result.Transaction.RolledBack && !result.Reset)
	}
}

// waitWhileBlocked delays a new request while a failed query blocks it. It precedes the analysis, because the node may
// answer the request itself, and that answer depends on the transaction too. If proceeds is false, the request is over,
// and alive says whether the session continues.
func (r *request) waitWhileBlocked() (proceeds, alive bool) {
	c := r.client
	if !c.state.BlocksRequests() || r.msg.ignored || r.msg.abandoned {
		return true, true
	}
	defer r.showSetupWait()()
	for c.state.BlocksRequests() {
		pause := r.untilNextTranCount()
		if pause <= 0 {
			c.closeWithError(r, bucket.Broken, c.transactionLost(errNoTranCount))
			return false, false
		}
		if proceeds, alive = r.pauseUnanalyzed(pause); !proceeds {
			return false, alive
		}
		if !c.survivesReview(idlepolicy.Dependent) {
			return false, false
		}
	}
	return true, true
}

// pauseUnanalyzed delays a request that is not analyzed yet, and answers it if its client has given up meanwhile. The results
// are those of waitWhileBlocked.
func (r *request) pauseUnanalyzed(pause time.Duration) (proceeds, alive bool) {
	time.Sleep(pause)
	switch conn := r.client.conn; {
	case conn.Closed() || conn.Left():
		return false, r.answerWithdrawn(io.EOF)
	case r.msg.received() && conn.HasCanceled():
		return false, r.answerWithdrawn(admission.ErrWithdrawn)
	}
	return true, true
}

// untilNextTranCount returns how long to pause before the next query. It is not positive once the wait has expired.
func (r *request) untilNextTranCount() time.Duration {
	r.trace.wait = wait.ServerError.Text()
	return min(askAgainAfter, r.client.settings.QueueTimeout-time.Since(r.msg.start))
}

// awaitTranCount waits for @@TRANCOUNT after a query that has failed since request.waitWhileBlocked. It asks the server
// itself, because a review runs only before the request has started.
func (w preparation) awaitTranCount() error {
	c, r := w.c, w.r
	for c.machine.Open() && c.state.MayBeAborted() {
		_, err := c.state.AskTransaction(r.prober())
		switch {
		case errors.Is(err, query.ErrCancelled), !query.Answered(err):
			return err
		case c.state.MayBeAborted():
			if err := w.pauseForTranCount(); err != nil {
				return err
			}
		}
	}
	if c.state.Aborted() {
		return errAborted
	}
	return nil
}

func (w preparation) pauseForTranCount() error {
	pause := w.r.untilNextTranCount()
	if pause <= 0 || w.canBeginAgain() {
		return errNoTranCount
	}
	defer w.r.showSetupWait()()
	if w.r.pause(pause, false) != nil {
		return query.ErrCancelled
	}
	return nil
}

// canBeginAgain reports whether the client would lose nothing if its transaction began again on another backend.
func (w preparation) canBeginAgain() bool {
	c := w.c
	if c.machine.Free() {
		return true
	}
	state := c.state.Idle(c.conn.Age())
	c.state.CheckCode(&state)
	return state.SurvivesLoss && !w.r.msg.reset
}

// abandonTransaction closes a backend whose transaction is or may be aborted. The request gets another if it can.
func (w preparation) abandonTransaction(cause error) txstate.Decision {
	c, r := w.c, w.r
	r.plan.NotRun()
	if !w.canBeginAgain() {
		c.closeWithError(r, bucket.Broken, c.transactionLost(cause))
		return txstate.Decision{Act: txstate.ActEnd, How: bucket.Broken}
	}
	if descriptor := c.machine.Transaction(); !c.machine.Free() {
		c.tran.Release(descriptor)
		c.state.TransactionEnded(false)
		c.stepKind(txstate.EvDeferred)
		c.stepKind(txstate.EvAbandoned)
		if descriptor != 0 {
			r.restoreDescriptor()
		}
	}
	w.logAbandoned(cause)
	r.recordFailedSetup(cause)
	return c.stepKind(txstate.EvUnready)
}

// transactionLost logs why a failed query disconnects the client, and returns the client's error.
func (c *Client) transactionLost(cause error) *refusal.Error {
	who := c.conn.Client()
	c.conn.Host().Log.Warn("disconnecting client: an internal query failed in its transaction",
		"bucket", who.Bucket, "user", who.User, "app", who.App, "err", cause)
	e := c.conn.Error(refusal.BackendLost, cause, cause.Error())
	e.Fatal = true
	return e
}
