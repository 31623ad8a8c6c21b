package txpool

import (
	"errors"
	"time"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/refusal"
	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/internal/txstate"
	"sluice.internal/sluice.git/actors/session/internal/usage"
	"sluice.internal/sluice.git/internal/admission"
)

// minAdmissionWait is how long a request may wait for CPU time even if queue_timeout is shorter. That
// setting concerns a busy server, so a short one must not fail a burst that only the node delays.
const minAdmissionWait = 10 * time.Second

// errMemoryFull refuses a request that would have to wait while the node is near its memory limit.
var errMemoryFull = &refusal.Error{Cause: refusal.QueueFull, Detail: "this node is near its memory limit", Remedy: "Retry later, or add nodes or memory."}

// passAdmission waits in the node's admission queue, unless the node keeps up with its load. A request
// is admitted once. A MARS branch does not wait, because it has its backend already.
func (w checkout) passAdmission() error {
	c, r := w.c, w.r
	queue := c.conn.Host().Admission
	if r.msg.admitted = r.msg.admitted || c.conn.Lane().IsBranch() || queue.Enter(admission.Request); r.msg.admitted {
		return nil
	}
	begun := c.conn.Now()
	r.trace.wait = usage.ForCPU.String()
	c.conn.Usage.BeginWaitFor(usage.ForCPU)
	var result error
	err := r.await(func(stop <-chan struct{}) {
		result = queue.Wait(admission.Request, begun.Add(max(c.settings.QueueTimeout, minAdmissionWait)), stop)
	})
	now := c.conn.Now()
	c.conn.Usage.EndWait(bucket.Grant{Err: bucket.ErrWithdrawn}, now) // counts as time in the queue
	if err == nil && errors.Is(result, admission.ErrTimeout) {
		return client.ShortOfCPU(now.Sub(begun))
	}
	r.msg.admitted, r.run.queuedForCPU = err == nil, true
	return err
}

// await calls wait, and signals its stop channel if the client sends an attention or disconnects. A
// request without a backend fails instead if the node has no memory for another waiter.
func (r *request) await(wait func(stop <-chan struct{})) error {
	c := r.client
	queue := c.conn.Host().Admission
	if !c.machine.Held() && queue.Full() {
		return errMemoryFull
	}
	a := &acquisition{request: new(bucket.Request), signal: make(chan struct{}, 1)}
	if c.control.beginWait(a) {
		r.watchClient(c.conn.Now())
		queue.AddWaiters(1)
		wait(a.signal)
		queue.AddWaiters(-1)
		if refused := c.control.endWait(); refused != nil {
			return refused
		}
		if !a.mustWithdraw.Load() {
			return nil
		}
	}
	if m := c.control.current(); m.Wanted() { // no other goroutine has recorded the disconnect
		c.stepKind(txstate.EvLeft)
	}
	return bucket.ErrWithdrawn
}
