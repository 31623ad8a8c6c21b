package usage

import (
	"errors"
	"time"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/internal/wait"
)

// Waits sums up a client's waits for backends.
type Waits struct {
	Queued     time.Duration // time in the bucket's queue, or waiting for a pause to end
	Connecting time.Duration // time spent on logins to the server
	Longest    time.Duration // the longest single wait in the queue
	Count      uint32        // the number of waits in the queue
}

// waits holds the totals for Waits, and the wait in progress.
type waits struct {
	queued, connecting, longest time.Duration

	since time.Duration   // when the current wait began; 0: there is none
	login *bucket.Request // set if the current wait is for the client's login
	count uint32
	why   wait.Compact // 0 in the queue, where the bucket knows the reason

	forLock bool // the current or last wait is for a lock
}

// BeginWait records that the client has asked its bucket for a backend. login is the request if
// it is for the client's login, else nil.
func (m *Meter) BeginWait(login *bucket.Request) {
	now := m.now()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.waits.since, m.waits.login = now, login
	m.waits.forLock = false
}

// BeginWaitFor records that the client cannot ask its bucket yet, for the given reason.
func (m *Meter) BeginWaitFor(why wait.Reason) {
	now := m.now()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.waits.since = now
	m.waits.why = why.Compact()
	m.waits.forLock = why == wait.Lock
}

// DiscardWait ends the current wait without counting it, for a client that has no bucket yet.
func (m *Meter) DiscardWait() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.waits.since, m.waits.why = 0, 0
}

// EndWait ends the current wait with the bucket's reply.
func (m *Meter) EndWait(g bucket.Grant, at time.Time) {
	now := m.age(at)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.waits.end(now, g)
}

// EndWaitFor ends the wait that BeginWaitFor began, which counts as time in the queue unless it was for a lock.
func (m *Meter) EndWaitFor() {
	now := m.now()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.waits.end(now, bucket.Grant{Err: bucket.ErrWithdrawn})
}

// HasWaited reports whether the client has ever been queued or paused.
func (m *Meter) HasWaited() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.waits.count > 0
}

// Settle accounts for the unfinished wait of a disconnected client, if any. It returns the
// client's longest wait for a backend.
func (m *Meter) Settle() (longest time.Duration) {
	now := m.now()
	m.mu.Lock()
	abandoned, queued := m.waits.end(now, bucket.Grant{Err: bucket.ErrWithdrawn})
	longest = max(m.waits.longest, abandoned)
	m.mu.Unlock()
	if queued > 0 {
		m.account.AddLeases(queued, 0)
	}
	return longest
}

// end splits the current wait into time in the queue and time for a server login. It returns the
// whole wait, and the part in the queue.
func (w *waits) end(now time.Duration, g bucket.Grant) (took, queued time.Duration) {
	if w.since == 0 || w.why.Reason() == wait.Lock { // a direct connection would wait for the lock too
		w.since, w.why = 0, 0
		return 0, 0
	}
	took, login := now-w.since, w.login
	w.since = 0
	w.login = nil
	w.why = 0
	if g.Lease != nil {
		queued = min(g.Lease.Waited, took)
	} else if refused, ok := errors.AsType[*refusal.Error](g.Err); ok {
		queued = min(refused.Waited, took)
	} else if errors.Is(g.Err, bucket.ErrWithdrawn) {
		if queued = took; login != nil {
			queued = max(took-login.Opening(), 0)
		}
	}
	if g.Lease == nil || !g.Lease.Warm {
		w.connecting += took - queued
	}
	if queued > 0 {
		w.queued += queued
		w.longest = max(w.longest, queued)
		w.count++
	}
	return took, queued
}
