package txpool

import (
	"errors"
	"time"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/txpool/txstate"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/internal/wait"
	"sluice.internal/sluice.git/tds"
)

// The gate (see package client) delays requests during a pause, and redirects those whose database
// has moved. A request passes the gate before it asks for a backend, and again when it has one,
// because it may have been queued for a long time. A MARS branch passes it in Acquire.

// errRequeue withdraws a request from the bucket's queue, so that it is checked for pauses and moves again.
var errRequeue = &refusal.Error{Cause: refusal.Internal, Detail: "requeued"}

// Requeue makes a request that is queued for a backend check again for pauses and moves.
func (c *Client) Requeue() {
	if !c.conn.Lane().IsBranch() {
		c.control.stopWaiting(errRequeue)
	}
}

// handleFailedWait returns the next action after a wait for a backend has failed with r.err. After
// errRequeue, or a refusal during an extended wait, the request starts the acquire step again. Any other
// error is reported to the state machine as a refusal.
func (r checkout) handleFailedWait() txstate.Decision {
	c := r.client
	if r.keepsWaitingAfter(r.err) {
		r.err = unlessExpired(r.wait(delay{until: r.msg.start, extends: true, poll: retryInterval}))
	}
	if r.err == nil || errors.Is(r.err, errRequeue) {
		r.err = nil
		return txstate.Decision{Act: txstate.ActAcquire}
	}
	r.err = c.conn.WaitFailed(r.withTotalWait(r.err))
	return c.stepKind(txstate.EvRefused)
}

// withTotalWait returns err with the time since the request's arrival, if the request has waited.
func (r *request) withTotalWait(err error) error {
	return wait.Total(err, time.Since(r.msg.start), r.waits.reason != "")
}

// maxUsedDatabases is how many USE statements a batch may have for those beyond maxBuffered to count. The work
// of tracking databases is quadratic in their number.
const maxUsedDatabases = 1000

// usedDatabases returns the databases that the request switches to.
func (r *request) usedDatabases() []string {
	if r.msg.typ != tds.PacketSQLBatch || r.msg.ignored {
		return nil
	}
	names := statement.UsedDatabases(r.msg.body(), r.msg.complete)
	if len(names) > maxUsedDatabases && r.msg.n > maxBuffered {
		return statement.UsedDatabases(r.msg.beginning()[r.msg.headers.Size:], false)
	}
	return names
}

// passGate waits for the end of a pause and changes buckets if the database has moved. The client
// has no backend.
func (r checkout) passGate() error {
	c := r.client
	if c.conn.Lane().IsBranch() {
		return nil
	}
	c.conn.Pass.Locate(r.analysis.want.Database(), r.usedDatabases(), c.machine.Open())
	for v := c.conn.Pass.Check(); v != nil; v = c.conn.Pass.Check() {
		aside(r).leave() // the request could not take its turn, and may go to another server
		if l := c.resume(c.conn.Now()); l != nil {
			c.giveBack(l, bucket.Known)
		}
		var err error
		if v.Pause != "" {
			_, err = r.awaitResume(v)
		} else {
			err = r.followMapping(v)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// awaitResume waits for the end of a pause. The deadline and its extension are those of session pooling too, so
// package client applies them.
func (r *request) awaitResume(v *client.Verdict) (next *client.Verdict, err error) {
	err = r.wait(delay{reason: wait.ClientPaused, block: func(_ time.Time, stop <-chan struct{}) (err error) {
		next, err = r.client.conn.AwaitResume(v, r.msg.start, r.extension, stop)
		return err
	}})
	return next, err
}

// refusedError wraps a refusal during the prepare step, for example by the pause gate or after a
// timeout for unread code. Unlike other errors in that step, it does not mean that the backend is
// broken.
type refusedError struct{ why error }

func (e refusedError) Error() string { return e.why.Error() }

// recheckGate checks again for a pause or a tenant's move, now that the request has a backend. If
// one applies and the client can give up the backend, the result is errPostponed. A pinned client
// instead waits here for the pause to end, and cannot follow a move.
func (w preparation) recheckGate() error {
	c, r := w.c, w.r
	if c.conn.Lane().IsBranch() {
		return nil
	}
	if c.machine.Open() {
		if e := c.conn.Pass.LocateInTransaction(r.analysis.want.Database(), r.usedDatabases()); e != nil {
			return refusedError{e}
		}
		if err := w.confirmTransaction(); err != nil {
			return err
		}
		if e := c.conn.Pass.CheckTransaction(c.state.TransactionID(), r.msg.resetsTransaction()); e != nil {
			return refusedError{e}
		}
		return nil
	}
	c.conn.Pass.Locate(r.analysis.want.Database(), r.usedDatabases(), false)
	v := c.conn.Pass.Check()
	switch {
	case v == nil:
		return nil
	case c.machine.Free() && !c.state.OutOfStep() && r.msg.typ != tds.PacketBulkLoad:
		return w.moveToOtherBackend()
	case v.Pause != "":
		var err error
		var e *refusal.Error
		if v, err = r.awaitResume(v); errors.As(err, &e) {
			return refusedError{e}
		} else if err != nil {
			return err
		}
	}
	if v != nil {
		if e := c.conn.Pass.CannotFollow(v, "the client is pinned to its server connection"); e != nil {
			return refusedError{e}
		}
	}
	return nil
}
