package txpool

import (
	"errors"
	"time"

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

// awaitTranCount delays a new request while a failed query blocks it.
func (r arrival) awaitTranCount() error {
	c := r.client
	if !c.state.BlocksRequests() || r.msg.givenUp() {
		return nil
	}
	err := r.wait(delay{reason: wait.ServerError, until: r.queueDeadline(), poll: askAgainAfter, over: func(paused bool) (bool, error) {
		if paused && !c.survivesReview(idlepolicy.Dependent) {
			return true, errEnded
		}
		return !c.state.BlocksRequests(), nil
	}})
	if errors.Is(err, errExpired) {
		c.closeWithError(r.request, bucket.Broken, c.transactionLost(errNoTranCount))
		return errEnded
	}
	return err
}

// awaitTranCount waits for @@TRANCOUNT after a query that has failed since the request's arrival. It asks the server
// itself, because a review runs only before the request has started.
func (w preparation) awaitTranCount() error {
	c, r := w.c, w.r
	var err error
	if c.machine.Open() && c.state.MayBeAborted() {
		err = r.wait(delay{reason: wait.ServerError, until: r.queueDeadline(), poll: askAgainAfter, over: w.askTranCount})
	}
	switch {
	case errors.Is(err, errExpired):
		return errNoTranCount
	case err == nil && c.state.Aborted():
		return errAborted
	}
	return err
}

// askTranCount reports whether the server has shown the state of the transaction.
func (w preparation) askTranCount(bool) (known bool, err error) {
	switch _, err := w.c.state.AskTransaction(w.r.prober()); {
	case stopsSetup(err):
		return false, err
	case w.c.state.MayBeAborted() && w.canBeginAgain():
		return false, errNoTranCount
	}
	return !w.c.state.MayBeAborted(), nil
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
	if !w.canBeginAgain() {
		c.closeWithError(r, bucket.Broken, c.transactionLost(cause))
		return txstate.Decision{Act: txstate.ActEnd, How: bucket.Broken}
	}
	w.deferAgain()
	w.logAbandoned(cause)
	r.recordFailedSetup(cause)
	return c.stepKind(txstate.EvUnready)
}

// deferAgain lets the client's transaction, if it has one, begin again on the request's next backend. The current backend
// must then be cleaned or closed.
func (w preparation) deferAgain() {
	c, descriptor := w.c, w.c.machine.Transaction()
	if c.machine.Free() { // the state machine defers a transaction that was begun for this request
		return
	}
	c.tran.Release(descriptor)
	c.state.TransactionEnded(false)
	c.stepKind(txstate.EvDeferred)
	c.stepKind(txstate.EvAbandoned)
	if descriptor != 0 {
		w.r.restoreDescriptor()
	}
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
