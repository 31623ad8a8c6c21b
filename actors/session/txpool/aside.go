package txpool

import (
	"errors"
	"time"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/internal/response"
	"sluice.internal/sluice.git/actors/session/txpool/deferred"
	"sluice.internal/sluice.git/actors/session/txpool/query"
	"sluice.internal/sluice.git/actors/session/txpool/txstate"
	"sluice.internal/sluice.git/analysis/inspect/lockqueue"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/internal/wait"
	"sluice.internal/sluice.git/tds"
)

// While a pool is short of connections, package lockqueue offers a ticket to a request that waits for a lock. The offer
// only interrupts the read of the response. So the request's own goroutine decides (asiderules.go), at a point where it
// knows what the client has received. If it accepts, it cancels the request, discards the response, and gives the backend
// to the bucket, whose reset rolls back the transaction. It then waits for its ticket, and starts a new attempt.

// maxRepeats is how often one request is set aside. After that, it waits on the server. Package lockqueue spaces the repeats.
const maxRepeats = 1000

// lockWait is what a request keeps about being set aside.
type lockWait struct {
	run     *lockqueue.Run    // not nil while the running message may get an offer
	offer   *lockqueue.Ticket // an offer that is not decided yet; guarded by control.mu while run is set
	ticket  *lockqueue.Ticket // the accepted offer, until the request gives up its place
	repeats int               // how often the request has been set aside
	arrived time.Time         // when the request first arrived, which orders the returns
	waiting bool              // the request has been set aside, and has not asked for a backend since
	partway bool              // a timeout on the server could have left some of the request's writes
}

// aside has the steps that set a request aside. It implements lockqueue.Runner.
type aside struct{ *request }

// expectOffers shows the bucket's lock queue that a message, sent at the given time, is running.
func (r aside) expectOffers(sent time.Time) {
	c, w := r.client, &r.waits.lock
	if r.attempt.long || c.shadow() != nil || c.conn.Lane().IsBranch() {
		return
	}
	if w.repeats == 0 {
		w.arrived = r.msg.start
	}
	w.run = &c.lease.Run
	w.run.Begin(r, w.ticket, w.arrived, sent)
}

// GoAside implements lockqueue.Runner.
func (r aside) GoAside(t *lockqueue.Ticket) bool {
	w := &r.waits.lock
	return w.repeats < maxRepeats && r.client.control.offer(&w.offer, t)
}

// endOffers follows expectOffers, and declines any offer that has come too late.
func (r aside) endOffers() {
	w := &r.waits.lock
	if w.run == nil {
		return
	}
	w.run.End()
	w.run = nil
	if w.offer != nil {
		w.ticket, w.offer = w.offer, nil
		r.leave()
	}
}

// endResponse follows the request's response. A cancel counts as a timeout on the server if the lock is still held.
func (r aside) endResponse() {
	w := &r.waits.lock
	if w.waiting {
		return
	}
	if w.ticket.Blocked() {
		r.attempt.delayed = false
	}
	r.endOffers()
	r.leave()
}

// leave gives up the request's place among those that are set aside, so that the next one may return.
func (r aside) leave() {
	r.waits.lock.ticket.Leave()
	r.waits.lock.ticket = nil
}

// takeOffer reports whether an offer has interrupted the read of a response.
func (r aside) takeOffer() bool {
	w := &r.waits.lock
	if w.run == nil {
		return false
	}
	t := r.client.control.takeOffer(&w.offer)
	if t != nil {
		w.ticket = t
	}
	return t != nil
}

// accept decides on the offer that takeOffer has found. If the result is true, the caller must cancel the running message,
// and then call release.
func (r aside) accept() bool {
	c, w := r.client, &r.waits.lock
	verdict := r.judge()
	r.endOffers()
	accepted := verdict.allowed
	if accepted {
		accepted, c.machine = c.control.acceptOffer()
	}
	if accepted {
		w.repeats++
		w.waiting, w.partway = true, verdict.partway
		c.stopBranches()
		return true
	}
	r.leave()
	if verdict.pending {
		r.expectOffers(r.attempt.sent)
	}
	return false
}

// errCommitted ends a session whose stored code has been changed without the node's knowledge.
var errCommitted = errors.New("a blocked request has committed although its stored code had no COMMIT, so it cannot be repeated")

// cancelRequest cancels the running request, discards its response, and releases its backend.
func (r aside) cancelRequest() txstate.Decision {
	c := r.client
	link := c.untimedLink()
	result, err := link.Cancel()
	link.close()
	t := &result.Transaction
	if hasCommitted(t) {
		c.closeWithError(r.request, bucket.Broken, c.transactionLost(errCommitted))
		return txstate.Decision{Act: txstate.ActEnd, How: bucket.Broken}
	}
	if t.Changed {
		return r.release(t.Descriptor, err)
	}
	return r.release(c.machine.Transaction(), err)
}

func hasCommitted(t *response.Transaction) bool {
	return t.Ended && !t.Aborted || t.Changed && !t.Opened() && !t.RolledBack
}

// prepareCanceled is cancelRequest after the node's own sp_prepare, which has ended with err.
func (r aside) prepareCanceled(err error) txstate.Decision {
	if r.attempt.rolledBack {
		return r.release(0, err)
	}
	return r.release(r.client.machine.Transaction(), err)
}

// release gives up the backend after a cancel that has ended with err. descriptor is that of the server's transaction.
// The request cannot have committed, so a backend that has failed is closed, and the request is repeated all the same.
func (r aside) release(descriptor uint64, err error) txstate.Decision {
	c := r.client
	c.conn.Usage.RequestUndone()
	values := &c.session().Values
	values.Queried(true) // @@ROWCOUNT and @@ERROR are now those of the canceled message
	if query.Answered(err) && c.state.ShouldSave() {
		link := c.untimedLink()
		err = c.state.Values().Save(values, &link.prober, descriptor)
		link.close()
	}
	preparation{c: c, r: r.request}.deferAgain()
	r.newAttempt()
	r.restartWaits()
	if !query.Answered(err) {
		return c.stepKind(txstate.EvUnready)
	}
	return c.stepKind(txstate.EvPostponed)
}

// restartWaits restarts the timeouts of the request's other waits, and extends them: the server has had the request, so
// its client does not expect an error from a queue.
func (r aside) restartWaits() {
	r.msg.start = r.client.conn.Now()
	r.waits.extension = wait.Extension{Scope: wait.Always}
	r.waits.failed, r.waits.risk = nil, declaredRisk{}
}

// awaitTicket waits until a request that was set aside may return. As on the server, that wait has no limit.
func (r checkout) awaitTicket() error {
	t := r.waits.lock.ticket
	if !r.waits.lock.waiting {
		return nil
	}
	defer aside(r).restartWaits()
	err := r.wait(delay{
		reason: wait.Lock,
		over:   func(bool) (bool, error) { return t == nil || t.MayReturn(), nil },
		block: func(_ time.Time, stop <-chan struct{}) error {
			select {
			case <-t.Wake():
			case <-stop:
			}
			return nil
		},
	})
	r.waits.lock.waiting = err != nil
	return err
}

// timeOutAsOnServer returns the response to a request that its client has canceled while it was set aside and its lock was
// still held. It returns nil if the request must count as skipped.
func (r aside) timeOutAsOnServer() []byte {
	c, w, want := r.client, &r.waits.lock, &r.analysis.want
	if !w.ticket.Blocked() || w.partway || want.MayBe(statement.XactAbort, false) {
		return nil
	}
	c.conn.LogTimeoutOnServer()
	begins := r.beginsImplicitly() && !c.machine.Deferred()
	r.keepOptions(nil)
	tokens := r.applyCancel()
	if begins { // the server would have begun a transaction, which the client may commit or roll back
		tokens = c.deferBegin(tokens, deferred.Transaction{}, false)
		c.tran.Release(0)
	}
	return tds.Done{Status: tds.DoneError}.Append(tokens, c.conn.Version())
}
