// Package usage accounts for one client's use of backends: how long it waits for them, how long it
// holds them, and for which statements. It batches its updates of the tables that clients share.
package usage

import (
	"sync"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/internal/wait"
	"sluice.internal/sluice.git/observation/workload"
)

// Account receives a Meter's measurements. The Meter does not hold its lock while it adds them.
type Account interface {
	// Born returns when the client connected. Timestamps of type Duration are relative to that time.
	Born() time.Time
	// AddLeases adds time that the client has waited for backends and held them.
	AddLeases(waited, held time.Duration)
	// AddRequest adds the cost of one request.
	AddRequest(workload.Cost)
	// AddStatement adds the cost of one or more runs of a statement.
	AddStatement(at time.Time, shape *workload.Shape, sum workload.Sum)
}

// A Meter collects measurements before it updates the Account. It flushes them after flushCount
// leases or runs of a statement, or when the last flush is older than flushAfter.
const (
	flushCount = 32
	flushAfter = time.Second
)

// Meter measures one client. It is safe for concurrent use after Init.
type Meter struct {
	account Account
	sentAt  atomic.Int64 // when the last request was completely sent

	mu        sync.Mutex
	waits     waits
	backend   backend
	statement lastStatement
}

// Init sets the meter's account.
func (m *Meter) Init(a Account) { m.account = a }

func (m *Meter) age(at time.Time) time.Duration { return at.Sub(m.account.Born()) }

// now returns the connection's age. It never returns 0, which means "not set".
func (m *Meter) now() time.Duration { return max(time.Since(m.account.Born()), 1) }

// Close accounts for a request that was still unanswered when the client left, and flushes
// everything. A later Detach is flushed immediately.
func (m *Meter) Close(now time.Duration, pinned bool) {
	last := m.EndStatement(now, 0, true, pinned)
	m.mu.Lock()
	m.statement.release(now)
	rest := m.statement.flush(now)
	m.backend.closed = true
	owed, due := m.backend.flush(now)
	m.mu.Unlock()
	m.Publish(&last)
	m.Publish(&rest)
	if due {
		m.account.AddLeases(owed.waited, owed.held)
	}
}

// Reading is the state of a Meter at one moment.
type Reading struct {
	Waits Waits // completed waits

	Waiting    bool          // the client waits for a backend or for Reason
	WaitingFor time.Duration // 0 unless Waiting
	Reason     wait.Reason   // the reason for a wait that BeginWaitFor began
	// SetAside means that the current or last wait is for a lock. A disconnect can end a wait before it is counted.
	SetAside bool

	Attached bool    // the client has a backend
	Backend  Backend // zero unless Attached

	// Waited and Held are how long the client has waited for backends and held them, including the
	// current lease. They omit any time that was already added to the Account.
	Waited, Held time.Duration

	// Statement is the statement for which the client holds or awaits a backend. Its Shape is nil if
	// there is no such statement. Its Bucket and Who fields are never set.
	Statement workload.Live
	// Blamed is the text of the statement that Blame has recorded, or "".
	Blamed string
}

// Read returns the meter's state.
func (m *Meter) Read(now time.Duration) (r Reading) {
	m.mu.Lock()
	defer m.mu.Unlock()
	w, b, s := &m.waits, &m.backend, &m.statement
	r.Waits = Waits{Queued: w.queued, Connecting: w.connecting, Longest: w.longest, Count: w.count}
	if w.since > 0 {
		r.Waiting = true
		r.WaitingFor = now - w.since
		r.Reason = w.why.Reason()
	}
	r.Waited, r.Held = b.pending.waited, b.pending.held
	r.Attached, r.SetAside = b.attached, w.forLock
	r.Blamed = s.blamedText()
	if r.Attached {
		r.Backend = Backend{SPID: b.spid, Warm: b.warm, Waited: b.waited, Held: now - b.since}
		r.Waited, r.Held = r.Waited+b.waited, r.Held+r.Backend.Held
	}
	if s.shape == nil || s.state == statementOver {
		return r
	}
	live := &r.Statement
	live.Shape = s.shape
	if s.state == statementKeepsBackend {
		live.Kept = now - s.since
		return r
	}
	live.Running, live.Waited = true, w.queued-s.queuedBefore+r.WaitingFor
	if sent := m.SentAt(); !r.Waiting && sent >= s.since {
		live.Served = now - sent
	}
	return r
}
