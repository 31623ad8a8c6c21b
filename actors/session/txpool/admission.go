package txpool

import (
	"cmp"
	"errors"
	"time"

	"sluice.internal/sluice.git/actors/admission"
	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/queue/patience"
	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/internal/wait"
	"sluice.internal/sluice.git/tds"
)

// minAdmissionWait is how long a request may wait for CPU time even if queue_timeout is shorter. That setting
// limits waits for a busy server. A short value must not fail a burst of requests that only the node delays.
const minAdmissionWait = 10 * time.Second

// admissionGracePeriod is how long a client stays admitted after a request that needed no server. The first
// statement of a transaction then follows its BEGIN without a second wait.
const admissionGracePeriod = 2 * time.Second

// awaitAdmission waits in the admission queue if the node is short of CPU time. A request that is not admitted gets
// its error only when it needs a backend. The result is admission.ErrWithdrawn after an attention, or a read error.
//
// The wait precedes the analysis, so that a request which is never served costs little.
func (r arrival) awaitAdmission() error {
	c, host := r.client, r.client.conn.Host()
	stillAdmitted := c.admissionUnused && r.msg.idleBefore < admissionGracePeriod
	if stillAdmitted || c.machine.Held() || c.conn.Lane().IsBranch() || r.msg.givenUp() {
		c.admissionUnused = false
		return nil
	}
	c.control.admissionWait.Store(nil)
	c.admissionUnused = host.Admission.Enter(admission.Request)
	if c.admissionUnused || r.endsEmptyTransaction() {
		return nil
	}
	begun, key := c.conn.Now(), &c.login.Key
	deadline := begun.Add(max(c.settings.QueueTimeout, minAdmissionWait))
	err := r.wait(delay{reason: wait.CPU, until: deadline, block: func(until time.Time, _ <-chan struct{}) error {
		waiter := &admission.Waiter{Kind: admission.Request, Source: patience.Source{User: key.User, Database: key.Database}, Since: r.msg.start, Deadline: until}
		c.control.admissionWait.Store(waiter)
		if !r.msg.received() { // do not read: an attention could arrive only after the rest of the request
			return host.Admission.Wait(waiter, nil)
		}
		return host.AdmitRequest(c.conn, waiter)
	}})
	c.admissionUnused = err == nil
	switch {
	case errors.Is(err, admission.ErrTimeout), errors.Is(err, errExpired):
		r.waits.admissionErr = client.ShortOfCPU(c.conn.Now().Sub(begun))
	case errors.Is(err, errMemoryFull):
		r.waits.admissionErr = err
	default:
		return err
	}
	return nil
}

// finishAdmission returns why the analyzed request may not get a backend, or nil. A request whose wait is extended
// beyond the timeout of awaitAdmission returns to its place in the admission queue.
func (r checkout) finishAdmission() error {
	c := r.client
	if r.waits.admissionErr == nil || !r.keepsWaitingAfter(r.waits.admissionErr) {
		return r.waits.admissionErr
	}
	waiter := c.control.admissionWait.Load()
	if waiter == nil { // an attention has ended the wait
		return bucket.ErrWithdrawn
	}
	err := r.wait(delay{reason: wait.CPU, until: r.msg.start, extends: true, block: func(until time.Time, stop <-chan struct{}) error {
		waiter.Deadline = until
		if c.conn.Host().Admission.Wait(waiter, stop) == nil {
			r.waits.admissionErr = nil
		}
		return nil
	}})
	return cmp.Or(unlessExpired(err), r.waits.admissionErr)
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
func (r arrival) endsEmptyTransaction() bool {
	c := r.client
	if !c.machine.Deferred() {
		return false
	}
	if r.msg.typ == tds.PacketTransMgr {
		r.analyze()
	}
	m, ok := r.transactionRequest()
	return ok && (m.Type == tds.TMCommit || m.Type == tds.TMRollback)
}
