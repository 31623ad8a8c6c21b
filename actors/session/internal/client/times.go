package client

import (
	"errors"
	"time"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/refusal"
	"sluice.internal/sluice.git/actors/tenantstats"
)

// phaseTimes is where a client's time went. The times overlap: a client in a transaction is
// also idle or busy. It is guarded by the connection's mu.
type phaseTimes struct {
	idle    time.Duration
	busy    time.Duration
	tran    time.Duration
	pinned  time.Duration
	queued  time.Duration // waiting for a backend
	opening time.Duration // waiting for a server login
	longest time.Duration // single wait in the queue
	waits   uint32        // in the queue

	askedAt time.Duration   // when the current wait for a backend began; 0: there is none
	request *bucket.Request // of that wait, if it is for the login
}

// add adds the duration of a phase. Transaction and pins count as they are at its end.
func (t *phaseTimes) add(p phase, took time.Duration, inTransaction, pinned bool) {
	switch p {
	case phaseIdle:
		t.idle += took
	case phaseBusy:
		t.busy += took
	default:
		return
	}
	if inTransaction {
		t.tran += took
	}
	if pinned {
		t.pinned += took
	}
}

// BeginWait records that the client has asked its bucket for a backend. login is the request if
// it is for the client's login, else nil.
func (c *Conn) BeginWait(login *bucket.Request) {
	now := c.Age()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.times.askedAt, c.times.request = max(now, 1), login
}

// EndWait records the bucket's answer.
func (c *Conn) EndWait(g bucket.Grant, at time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.times.endWait(at.Sub(c.born), g)
}

// endWait splits a wait into time in the queue and time for a server login. It returns the whole
// wait, and the part in the queue.
func (t *phaseTimes) endWait(now time.Duration, g bucket.Grant) (took, queued time.Duration) {
	if t.askedAt == 0 {
		return 0, 0
	}
	took, login := now-t.askedAt, t.request
	t.askedAt, t.request = 0, nil
	if g.Lease != nil {
		queued = min(g.Lease.Waited, took)
	} else if refused := (*refusal.Error)(nil); errors.As(g.Err, &refused) {
		queued = min(refused.Waited, took)
	} else if errors.Is(g.Err, bucket.ErrWithdrawn) {
		if queued = took; login != nil {
			queued = max(took-login.Opening(), 0)
		}
	}
	if g.Lease == nil || !g.Lease.Warm {
		t.opening += took - queued
	}
	if queued > 0 {
		t.queued += queued
		t.longest = max(t.longest, queued)
		t.waits++
	}
	return took, queued
}

// attachment is what is shown and counted of the client's backend. It is guarded by the
// connection's mu.
type attachment struct {
	attached  bool
	warm      bool
	spid      uint16
	leases    uint16        // that owed includes
	since     time.Duration // when the client got the backend
	waited    time.Duration // for it
	holdUntil time.Duration // until when it waits for the client's next request

	owed      leaseCost     // not yet added to the table of tenants
	flushedAt time.Duration // when that was last done; 0: never
}

type leaseCost struct{ waited, held time.Duration }

// Shared tables are updated after this number of leases or requests, or after this time.
const (
	flushCount = 32
	flushAfter = time.Second
)

// Attach records that the client has a backend from now on.
func (c *Conn) Attach(l *bucket.Lease) {
	l.SetUser(c)
	since, waited := l.Held()
	var spid uint16
	if l.Conn != nil {
		spid = l.Conn.SPID
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	b := &c.backend
	b.attached, b.warm, b.spid, b.since, b.waited, b.holdUntil = true, l.Warm, spid, since.Sub(c.born), waited, 0
}

// Busy implements bucket.User. A client whose lock is held is making progress.
func (c *Conn) Busy() bool {
	if !c.mu.TryLock() {
		return false
	}
	defer c.mu.Unlock()
	return c.phase == phaseBusy
}

// Detach records that the client has no backend any more. In transaction pooling it counts the
// lease for the client's tenant; other leases are counted by their owner through Spent.
func (c *Conn) Detach(at time.Time) {
	now := max(at.Sub(c.born), 1)
	c.mu.Lock()
	b := &c.backend
	due := false
	if b.attached && c.pooling() == ModeTransaction {
		b.owed.waited += b.waited
		b.owed.held += now - b.since
		b.leases++
		due = b.leases >= flushCount || b.flushedAt == 0 || c.closed.Load() || now-b.flushedAt >= flushAfter
	}
	b.attached = false
	c.stats.release(now)
	c.mu.Unlock()
	if due {
		c.flushCost()
	}
}

func (c *Conn) flushCost() {
	c.mu.Lock()
	b := &c.backend
	owed, leases := b.owed, b.leases
	b.owed, b.leases, b.flushedAt = leaseCost{}, 0, c.Age()
	c.mu.Unlock()
	if leases > 0 {
		c.Spent(owed.waited, owed.held)
	}
}

// Spent adds to the time that the client's tenant has waited for backends and held them.
func (c *Conn) Spent(waited, held time.Duration) {
	if t := c.host.Metrics.Tenants; t != nil {
		t.Spent(c.tenant(), waited, held)
	}
}

// countError counts an error that the client got, or would have got.
func (c *Conn) countError(kind string) {
	c.Bucket().Metrics.Errors(kind).Inc()
	if t := c.host.Metrics.Tenants; t != nil {
		t.Failed(c.tenant())
	}
}

func (c *Conn) tenant() tenantstats.Tenant {
	return tenantstats.Tenant{Bucket: c.bucketID(), Database: c.who.database, Login: c.who.user, App: c.who.app}
}

// pooling is the mode that the client logged in with. It needs mu.
func (c *Conn) pooling() Mode {
	if r, ok := c.service.(*rolledBack); ok {
		return r.mode
	}
	return c.mode
}
