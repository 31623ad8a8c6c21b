package txpool

import (
	"cmp"
	"errors"
	"io"
	"time"

	"sluice.internal/sluice.git/actors/admission"
	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/queue/patience"
	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/txpool/txstate"
	"sluice.internal/sluice.git/internal/wait"
	"sluice.internal/sluice.git/tds"
)

// minAdmissionWait is how long a request may wait for CPU time even if queue_timeout is shorter. That setting
// limits waits for a busy server. A short value must not fail a burst of requests that only the node delays.
const minAdmissionWait = 10 * time.Second

// errMemoryFull refuses a request that would have to wait while the node is near its memory limit.
var errMemoryFull = wait.Memory.Explain().Refusal(0)

// admissionGracePeriod is how long a client stays admitted after a request that needed no server. The first
// statement of a transaction then follows its BEGIN without a second wait.
const admissionGracePeriod = 2 * time.Second

// awaitAdmission waits in the admission queue if the node is short of CPU time. A request that is not admitted gets
// its error only when it needs a backend. The result is admission.ErrWithdrawn after an attention, or a read error.
//
// The wait precedes the analysis, so that a request which is never served costs little.
func (r *request) awaitAdmission() error {
	c := r.client
	queue := c.conn.Host().Admission
	if c.machine.Held() || c.conn.Lane().IsBranch() || c.admissionUnused && r.msg.idleBefore < admissionGracePeriod || r.msg.abandoned || r.msg.ignored {
		c.admissionUnused = false
		return nil
	}
	c.control.admissionWait.Store(nil)
	c.admissionUnused = queue.Enter(admission.Request)
	if c.admissionUnused || r.endsEmptyTransaction() {
		return nil
	}
	if queue.Full(c.memoryOwner()) {
		r.run.admissionErr = errMemoryFull
		return nil
	}
	begun := c.conn.Now()
	err := r.waitForCPU(begun.Add(max(c.settings.QueueTimeout, minAdmissionWait)))
	c.admissionUnused, r.run.queuedForCPU = err == nil, true
	if errors.Is(err, admission.ErrTimeout) {
		r.run.admissionErr = client.ShortOfCPU(c.conn.Now().Sub(begun))
		return nil
	}
	return err
}

func (r *request) waitForCPU(deadline time.Time) error {
	c := r.client
	conn, host := c.conn, c.conn.Host()
	r.trace.wait = wait.CPU.Text()
	conn.Usage.BeginWaitFor(wait.CPU)
	place := host.Admission.TakePlace(c.memoryOwner())
	defer func() {
		host.Admission.FreePlace(place)
		conn.Usage.EndWaitFor()
	}()
	key := &c.login.Key
	waiter := &admission.Waiter{Kind: admission.Request, Source: patience.Source{User: key.User, Database: key.Database}, Since: r.msg.start, Deadline: deadline}
	c.control.admissionWait.Store(waiter)
	if !r.msg.received() { // do not read: an attention could arrive only after the rest of the request
		return host.Admission.Wait(waiter, nil)
	}
	return host.AdmitRequest(conn, waiter)
}

// finishAdmission returns why the analyzed request may not get a backend, or nil. A request whose wait is extended
// beyond the timeout of awaitAdmission returns to its place in the admission queue.
func (r *request) finishAdmission() error {
	c := r.client
	if r.run.admissionErr == nil || !r.keepsWaitingAfter(r.run.admissionErr) {
		return r.run.admissionErr
	}
	waiter := c.control.admissionWait.Load()
	if waiter == nil { // an attention has ended the wait
		return bucket.ErrWithdrawn
	}
	waiter.Deadline = r.extension().Deadline(time.Now(), 0)
	interrupted := r.await(func(stop <-chan struct{}) {
		defer c.conn.CountExtendedWait()()
		c.conn.Usage.BeginWaitFor(wait.CPU)
		defer c.conn.Usage.EndWaitFor()
		if c.conn.Host().Admission.Wait(waiter, stop) == nil {
			r.run.admissionErr = nil
		}
	})
	return cmp.Or(interrupted, r.run.admissionErr)
}

// notifyQueuesOfResponse tells the queues in which the request has waited that the server is responding.
func (c *Client) notifyQueuesOfResponse() {
	c.conn.Host().Admission.Answered(c.control.admissionWait.Load())
	if c.lease != nil && c.lease.Waited > 0 {
		c.lease.Answered(c.conn.Now())
	}
}

// memoryOwner returns the bucket and tenant that are charged for the memory of a queued request.
func (c *Client) memoryOwner() admission.Owner {
	tenant := patience.Source{User: c.login.Key.User, Database: c.login.Key.Database}
	if t := c.conn.Terms(); t != nil && t.Tenant.Name != "" {
		tenant = patience.Source{Tenant: t.Tenant.Name}
	}
	return admission.Owner{Bucket: c.conn.Bucket().ID, Tenant: tenant}
}

// endsEmptyTransaction reports whether the request ends a transaction in which nothing has run. Such a
// request needs no server, and drivers send it to clean up after a request that has timed out.
func (r *request) endsEmptyTransaction() bool {
	c := r.client
	if !c.machine.Deferred() {
		return false
	}
	if r.msg.typ == tds.PacketTransMgr {
		r.manager, _ = tds.DecodeTransMgr(r.msg.payload(), c.conn.Version()) // the analysis handles an error
	}
	m, ok := r.transactionRequest()
	return ok && (m.Type == tds.TMCommit || m.Type == tds.TMRollback)
}

// answerWithdrawn answers a request whose wait has ended with an attention or a read error. It returns false if
// the session has ended.
func (r *request) answerWithdrawn(err error) bool {
	c := r.client
	if !errors.Is(err, admission.ErrWithdrawn) {
		if errors.Is(err, io.EOF) {
			err = nil // a normal disconnect
		}
		c.conn.Close(bucket.Used, client.ClientLost(err))
		return false
	}
	if r.delayedByNode(c.conn.Now()) {
		r.analyzeWithoutAnswer()
	}
	return r.answerCanceled()
}

// await calls wait, and signals its stop channel if the client sends an attention or disconnects. A
// request without a backend fails instead if the node has no memory for another waiter.
func (r *request) await(wait func(stop <-chan struct{})) error {
	c := r.client
	queue := c.conn.Host().Admission
	if !c.machine.Held() && queue.Full(c.memoryOwner()) {
		return errMemoryFull
	}
	a := &acquisition{request: new(bucket.Request), signal: newSignal()}
	if c.control.beginWait(a) {
		r.watchClient(c.conn.Now())
		place := queue.TakePlace(c.memoryOwner())
		wait(a.signal)
		queue.FreePlace(place)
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
