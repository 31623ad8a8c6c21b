package txpool

import (
	"sync"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/actors/admission"
	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/txpool/txstate"
	"sluice.internal/sluice.git/analysis/inspect/lockqueue"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/internal/refusal"
)

// control holds all state that the goroutine serving a request shares with other goroutines. Each
// method is one state transition. No method blocks or does I/O, except to set a deadline.
type control struct {
	mu      sync.Mutex
	machine txstate.Machine
	lease   *bucket.Lease // nil without a backend
	waiting *acquisition  // the wait in progress, if any

	branchState atomic.Pointer[branchState] // state for concurrent MARS requests; nil if none may run
	// admissionWait is the wait for admission that began the current request or transaction; nil if there was none.
	admissionWait atomic.Pointer[admission.Waiter]

	// These fields describe the message that is being sent or executed.
	sent             bool // the server has the whole message, so an attention may follow
	attentionPending bool // an attention was sent or will be, and is not acknowledged yet
	querying         bool // the message is the node's own query, not the client's request
	hasDeadline      bool // a read deadline is set on the backend
	graceGiven       bool // the node's query has had its grace period, and may now be cancelled

	// queued means that the client waited in the queue for its lease, and the current request has no response
	// yet. A cancel after the response has begun does not show that the wait was too long: drivers also
	// cancel to skip the rest of a result.
	queued bool

	stopped bool // the session's actor has stopped
	broken  bool // the session has ended, and its backend must be closed
}

// step applies an event, and returns a copy of the new state.
func (c *control) step(e txstate.Event) (txstate.Decision, txstate.Machine) {
	c.mu.Lock()
	defer c.mu.Unlock()
	d := c.machine.Step(e)
	if d.Act == txstate.ActSend {
		c.sent, c.attentionPending = false, false
		c.queued = wasQueued(c.lease)
	}
	return d, c.machine
}

// current returns a copy of the state.
func (c *control) current() txstate.Machine {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.machine
}

// setBackend records the lease of the session's backend, or nil. It reports whether the previous
// backend must be closed.
func (c *control) setBackend(l *bucket.Lease) (broken bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lease = l
	c.hasDeadline = false
	c.queued = wasQueued(l)
	if l == nil {
		c.admissionWait.Store(nil)
	}
	return c.broken
}

// wasQueued reports whether the client had to wait for l, which may be nil.
func wasQueued(l *bucket.Lease) bool {
	if l == nil {
		return false
	}
	_, waited := l.Held()
	return waited > 0
}

// backend returns the session's backend, or nil. The caller must hold mu.
func (c *control) backend() *backend.Conn {
	if c.lease == nil {
		return nil
	}
	return c.lease.Conn
}

// responseBegan records that the client gets a part of the response.
func (c *control) responseBegan() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.queued = false
}

// interrupt applies an attention or a disconnect at any stage of a request. If cancel is not nil, the
// caller must send an attention to that backend. grace limits how long the response is drained after a
// disconnect.
func (c *control) interrupt(kind txstate.Kind, grace time.Duration) (d txstate.Decision, cancel *backend.Conn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.queued {
		c.queued = false
		c.lease.Abandon(time.Now())
	}
	switch d = c.machine.Step(txstate.Event{Kind: kind}); d.Act {
	case txstate.ActWithdraw:
		c.waiting.wake()
	case txstate.ActBreakOff:
		if c.querying {
			c.setDeadline(longAgo)
		}
		c.waiting.wake()
	case txstate.ActDiscard, txstate.ActForward:
		if d.Act == txstate.ActDiscard {
			c.setDeadline(time.Now().Add(grace))
		} else if !c.attentionPending {
			c.setDeadline(time.Time{}) // that of an offer
		}
		if c.sent && !c.attentionPending { // one acknowledgement answers repeated attentions
			cancel = c.backend()
		}
		c.attentionPending = true
	}
	return d, cancel
}

var longAgo = time.Unix(1, 0)

// setDeadline sets the backend's read deadline, or clears it if t is zero. The caller must hold mu.
func (c *control) setDeadline(t time.Time) {
	if c.hasDeadline || !t.IsZero() {
		c.hasDeadline = !t.IsZero()
		_ = c.backend().Net.SetReadDeadline(t)
	}
}

// timeOut cancels the running request on the node's initiative. It returns the backend to send the
// attention to, or nil if the request cannot be cancelled now.
func (c *control) timeOut(grace time.Duration) *backend.Conn {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.machine.Stage() != txstate.Running || !c.sent || c.attentionPending {
		return nil
	}
	c.attentionPending = true
	c.setDeadline(time.Now().Add(grace))
	return c.backend()
}

// offer stores t in slot and interrupts the read of the response, unless the running message is over or being canceled.
func (c *control) offer(slot **lockqueue.Ticket, t *lockqueue.Ticket) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	running := c.machine.Stage() == txstate.Running && !c.attentionPending || c.machine.Stage() == txstate.Preparing && c.querying
	if !running || !c.machine.Wanted() {
		return false
	}
	*slot = t
	c.setDeadline(longAgo)
	return true
}

// takeOffer empties the slot, and lets the read of the response continue. The result is nil if there was no offer.
func (c *control) takeOffer(slot **lockqueue.Ticket) (t *lockqueue.Ticket) {
	c.mu.Lock()
	defer c.mu.Unlock()
	t, *slot = *slot, nil
	if t != nil && c.machine.Stage() == txstate.Running && !c.attentionPending { // otherwise the deadline has been replaced
		c.setDeadline(time.Time{})
	}
	return t
}

// acceptOffer applies EvSetAside. It reports false if the running message is already being canceled.
func (c *control) acceptOffer() (accepted bool, m txstate.Machine) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.machine.Stage() == txstate.Running && c.attentionPending {
		return false, c.machine
	}
	return c.machine.Step(txstate.Event{Kind: txstate.EvSetAside}).Act == txstate.ActSetAside, c.machine
}

// requestSent records that the request has been sent. It returns true if an attention arrived
// during the send; the caller must forward that attention now. Pass true if the caller itself cuts
// the request short with an attention.
func (c *control) requestSent(cancelled bool) (attention bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	attention = c.attentionPending && !c.sent && !cancelled
	c.sent, c.attentionPending = true, c.attentionPending || cancelled
	return attention
}

// cancelling reports whether the running request is being cancelled.
func (c *control) cancelling() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.attentionPending
}

// messageRead records the end of one response message. Pass true if the message acknowledges an
// attention. The results are:
//
//   - cancelled: an attention was outstanding when the message arrived.
//   - over: the response is complete, so later attentions are not forwarded.
//   - m: a copy of the new state.
func (c *control) messageRead(acknowledges bool) (cancelled, over bool, m txstate.Machine) {
	c.mu.Lock()
	defer c.mu.Unlock()
	cancelled, c.attentionPending = c.attentionPending, c.attentionPending && !acknowledges
	if !c.attentionPending {
		c.setDeadline(time.Time{})
		c.machine.Step(txstate.Event{Kind: txstate.EvResponseRead})
	}
	return cancelled, !c.attentionPending, c.machine
}

// recordNotRun records that the server has not started the request.
func (c *control) recordNotRun() (txstate.Decision, txstate.Machine) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.machine.Step(txstate.Event{Kind: txstate.EvNotRun, Cancelled: c.attentionPending}), c.machine
}

// beginQuery records that an internal query is about to start. During the prepare step, it returns
// false if the client has cancelled or disconnected; the query must then not be sent.
//
// poll becomes the backend's read deadline, so that the caller wakes up to check for a disconnect.
// Pass the zero time if another goroutine watches the client.
func (c *control) beginQuery(poll time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.machine.Wanted() {
		if c.machine.Stage() == txstate.Preparing {
			return false
		}
		poll = longAgo
	}
	c.querying, c.graceGiven = true, false
	c.setDeadline(poll)
	return true
}

// endQuery records that the response to the node's query was read, or has failed.
func (c *control) endQuery() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.querying = false
	c.setDeadline(time.Time{})
}

// cancelGrace is how long a server may take to acknowledge that a query of the node was
// cancelled. The client waits meanwhile, and drivers close their connection after about 5 s.
const cancelGrace = time.Second

// queryOverdue is called when the read deadline of an internal query expires. The first argument is
// true if the query has already been cancelled; poll is as for beginQuery.
//
// If ok is false, the caller must give up on the server. Otherwise the deadline has been renewed or
// removed, and the first result says whether to send an attention.
func (c *control) queryOverdue(cancelled bool, poll time.Time) (cancel, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	m, next := &c.machine, time.Now().Add(cancelGrace)
	probing := m.Stage() == txstate.Concluding
	switch {
	case m.Wanted():
		next = poll
	case probing && !c.graceGiven: // probes are quick, so they usually end before an attention would arrive
		c.graceGiven = true
	case !cancelled:
		cancel = true
	case !m.Left() && (probing || m.Kept() && !m.Free()):
		// Keep waiting, because closing the backend could lose a transaction.
		next = time.Time{}
	default:
		return false, false
	}
	c.setDeadline(next)
	return cancel, true
}

// beginWait registers a wait that an attention or a disconnect must interrupt. It returns false if
// one of them has already occurred, or if the session's actor has stopped.
func (c *control) beginWait(a *acquisition) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.stopped || !c.machine.Wanted() {
		return false
	}
	c.waiting = a
	return true
}

// endWait unregisters the wait, and returns the error passed to stopWaiting, if any.
func (c *control) endWait() (refused *refusal.Error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	refused, c.waiting = c.waiting.refused, nil
	return refused
}

// stopWaiting refuses the request if it waits for other clients to release a backend, and reports whether it does.
func (c *control) stopWaiting(why *refusal.Error) (stopped bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	a := c.waiting
	if c.machine.Stage() != txstate.Waiting || a == nil || a.request.Opening() != 0 {
		return false
	}
	a.refused = why
	a.wake()
	return true
}

// unblock wakes a request that waits for the bucket, or is blocked writing to the server. stopped
// means that the session's actor has stopped, so the bucket will not reply.
func (c *control) unblock(stopped bool, grace time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stopped = c.stopped || stopped
	switch c.machine.Stage() {
	case txstate.Waiting: // there may be no goroutine reading from the client to notice the close
		c.machine.Step(txstate.Event{Kind: txstate.EvLeft})
	case txstate.Preparing, txstate.Running, txstate.Concluding:
		_ = c.backend().Net.SetWriteDeadline(time.Now().Add(grace))
	}
	if c.stopped || c.machine.Left() {
		c.waiting.wake()
	}
}

func (c *control) hasStopped() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.stopped
}

// close records the end of the session. If abort is not nil, a request may be blocked on that
// backend, and the caller must close its socket.
func (c *control) close(how bucket.GiveBack) (abort *backend.Conn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s := c.machine.Stage(); s >= txstate.Preparing && s <= txstate.Concluding {
		how, abort = bucket.Broken, c.backend()
	}
	c.broken = c.broken || how == bucket.Broken
	c.machine.Step(txstate.Event{Kind: txstate.EvLeft})
	c.waiting.wake()
	return abort
}
