package txpool

import (
	"errors"
	"io"
	"time"

	"sluice.internal/sluice.git/actors/admission"
	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/internal/unserved"
	"sluice.internal/sluice.git/actors/session/txpool/query"
	"sluice.internal/sluice.git/actors/session/txpool/txstate"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/internal/wait"
	"sluice.internal/sluice.git/tds"
)

// waits is what a request keeps from one wait to the next.
type waits struct {
	reason       string                // why the request last waited; empty if it has not
	extension    wait.Extension        // see request.extension
	lookups      int                   // how often the request has waited for stored code to be read
	admissionErr error                 // why the request may not get a backend; see awaitAdmission
	failed       *failedSetups         // nil unless the setup of a backend has failed
	assumed      statement.LoginValues // login values that the request is assumed to use; see clientstate.Assumed
	risk         declaredRisk
	lock         lockWait
}

// delay describes a wait for request.wait.
type delay struct {
	reason  wait.Reason // empty if the request waits to ask the bucket again
	until   time.Time   // the deadline; zero only if block has its own
	extends bool        // an extended wait continues beyond the deadline

	// over reports whether the wait is over. It is asked first, and again after each pause. It may query the server.
	// If it is nil, the request pauses once.
	over func(paused bool) (bool, error)

	// A pause lasts for poll, or until wake is signaled or the deadline has come. If block is set, the pause is a call of
	// block instead, which must return at the given deadline, and when stop is signaled.
	poll  time.Duration
	wake  signal
	block func(until time.Time, stop <-chan struct{}) error
}

// errExpired means that a wait has reached its deadline.
var errExpired = errors.New("session: the wait has expired")

// unlessExpired returns the error of a wait after whose deadline the request continues.
func unlessExpired(err error) error {
	if errors.Is(err, errExpired) {
		return nil
	}
	return err
}

// errMemoryFull refuses a request that would have to wait while the node is near its memory limit.
var errMemoryFull = wait.Memory.Explain().Refusal(0)

// wait delays the request. Every wait outside the bucket's queue passes through it, so that each is bounded, appears in
// the console, the trace and the metrics, and ends with a cancel or a disconnect. To add a reason to wait, describe it in
// package wait, and call this method. A delay allocates, so build it only if the request may have to wait.
//
// The error is errExpired, errMemoryFull, or that of d.over or request.pause. The reason's row sets neither the deadline
// nor the refusal, so the caller does, and sets d.extends if ignores_errors must lift the deadline.
func (r *request) wait(d delay) error {
	if d.over != nil {
		if over, err := d.over(false); over || err != nil {
			return err
		}
	}
	c, begun := r.client, time.Now()
	queue, metrics := c.conn.Host().Admission, c.conn.Bucket().Metrics
	if !c.machine.Held() && r.waits.lock.repeats == 0 && queue.Full(c.memoryOwner()) {
		return errMemoryFull
	}
	defer queue.FreePlace(queue.TakePlace(c.memoryOwner()))
	if d.reason != "" && (d.reason != wait.Lookup || r.waits.reason == "") { // a lookup is too brief to hide another reason
		r.waits.reason = d.reason.Text()
	}
	c.conn.Usage.BeginWaitFor(d.reason)
	defer c.conn.Usage.EndWaitFor()
	if metrics.BeginDelay(d.reason, c.machine.Held()) {
		defer metrics.EndDelay(d.reason, begun)
	}
	for counted := false; ; {
		now, until := time.Now(), d.until
		if !until.IsZero() && !now.Before(until) {
			if !d.extends || !r.mayKeepWaiting() {
				return errExpired
			}
			until = r.extension().Deadline(now, 0)
			if !counted {
				counted = true
				defer c.conn.CountExtendedWait()()
			}
		}
		if err := r.pause(&d, until); err != nil || d.over == nil {
			return err
		}
		if over, err := d.over(true); over || err != nil {
			return err
		}
	}
}

// pause blocks once. If the client cancels or disconnects, the error is the one that the current step expects.
func (r *request) pause(d *delay, until time.Time) error {
	c := r.client
	switch c.machine.Stage() {
	case txstate.Waiting:
		return r.pauseWatched(d, until, bucket.ErrWithdrawn)
	case txstate.Preparing:
		return r.pauseWatched(d, until, query.ErrCancelled)
	}
	// Before the request starts, no other goroutine may read the client. Once it is sent, the server gets any cancel.
	switch err := d.pause(until, nil); {
	case d.block != nil || c.machine.Stage() != txstate.Idle:
		return err
	case c.conn.Closed() || c.conn.Left():
		return io.EOF
	case r.msg.received() && c.conn.HasCanceled():
		return admission.ErrWithdrawn
	}
	return nil
}

// pauseWatched blocks while a second goroutine reads the client. An attention or a disconnect gives the error interrupted.
func (r *request) pauseWatched(d *delay, until time.Time, interrupted error) error {
	c := r.client
	a := &acquisition{request: new(bucket.Request), signal: newSignal()}
	if c.control.beginWait(a) {
		r.watchClient(c.conn.Now())
		err := d.pause(until, a.signal)
		if !r.msg.received() && c.conn.Left() { // no goroutine reads this client
			c.ClientLost(nil, true)
		}
		if refused := c.control.endWait(); refused != nil {
			return refused
		}
		if !a.mustWithdraw.Load() && !errors.Is(err, client.ErrWoken) {
			return err
		}
	}
	if m := c.control.current(); m.Wanted() { // no other goroutine has recorded the disconnect
		c.stepKind(txstate.EvLeft)
	}
	return interrupted
}

func (d *delay) pause(until time.Time, stop <-chan struct{}) error {
	if d.block != nil {
		return d.block(until, stop)
	}
	d.wake.await(min(d.poll, time.Until(until)), stop)
	return nil
}

// queueDeadline returns when queue_timeout expires, counted from the request's arrival.
func (r *request) queueDeadline() time.Time { return r.msg.start.Add(r.client.settings.QueueTimeout) }

// A request that must not fail keeps waiting beyond queue_timeout. That is an "extended wait".

// extension returns the state of the request's extended wait, updated with its latest analysis. Each
// stage of the wait (admission, pause, lookup, queue) takes its deadline from this state.
func (r *request) extension() *wait.Extension {
	c, e := r.client, &r.waits.extension
	if e.Since.IsZero() {
		e.Since = r.msg.start
		e.Limit = c.settings.ExtensionLimit
		e.Client = c.conn
	}
	e.Scope = unserved.Scope(r.unservedRequest(r.verdictSoFar()))
	return e
}

// nextInheritsExtension reports whether the client's next request continues this one's extended wait. Some
// drivers send one statement as two requests: if the prepare has waited through an outage, the execution
// must not time out in the queue that has built up during the outage.
func (r *request) nextInheritsExtension() bool {
	call := r.rpc.First.Proc
	return r.waits.extension.Active() && r.analysis.needsHandlePlan && (call == tds.ProcPrepare || call == tds.ProcCursorPrepare)
}

// mayKeepWaiting reports whether the request has time left in an extended wait.
func (r *request) mayKeepWaiting() bool {
	now := time.Now()
	return now.Before(r.extension().Deadline(now, 0))
}

// keepsWaitingAfter reports whether the request keeps waiting although a stage has refused it with err. A stage can
// refuse a request without knowing that its wait is extended: admission runs before the analysis, a bucket with a
// full mailbox never sees the request, and a reload may have set ignores_errors during the wait. With that setting,
// the admission queue's deadline is not final either.
func (r checkout) keepsWaitingAfter(err error) bool {
	c := r.client
	o := unserved.CauseOf(err, r.attempt.expiredInOutage)
	if o != unserved.Busy && o != unserved.Outage {
		return false
	}
	if g := c.conn.Bucket().Metrics.Pool; g != nil && g.Failure.Load() != nil && r.waits.risk.lastRequest == nil { // the bucket has not seen the request
		r.extension().NoteOutage()
	}
	return r.mayKeepWaiting() && !errors.Is(err, errMemoryFull)
}

// retryInterval is the delay before a refused request in an extended wait asks again.
const retryInterval = time.Second
