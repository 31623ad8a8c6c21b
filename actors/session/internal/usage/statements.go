package usage

import (
	"sync"
	"time"

	"sluice.internal/sluice.git/internal/stats/trace"
	"sluice.internal/sluice.git/observation/workload"
)

// Backend time is attributed to a statement from the start of its request until the client starts
// the next request or releases the backend.

// lastStatement is the client's last request.
type lastStatement struct {
	shape        *workload.Shape // nil if the statement is not counted
	digest       string          // Statement.Digest of this request or, if it has none, of an earlier one
	since        time.Duration   // when the statement entered its current state
	queuedBefore time.Duration   // the client's total time in the queue when the request began
	pending      *pendingSum     // the statement's cost not yet added to the Account; may be nil
	state        statementState
	pinnedBefore bool  // the client was pinned when the request began
	hasWrites    bool  // see ExpectWrites
	losses       uint8 // see CountLoss
}

type statementState uint8

const (
	statementOver         statementState = iota // the client no longer holds a backend for the statement
	statementRuns                               // the statement runs, or waits for a backend
	statementKeepsBackend                       // the statement has finished, and the client still has the backend
)

// pendingSum accumulates the cost of consecutive runs of one statement, because most clients
// repeat a few statements.
type pendingSum struct {
	workload.Sum
	flushedAt time.Duration
	blamed    *workload.Shape // the statement that Blame recorded; a field of Meter would enlarge every client
	writes    writeList       // see NoteWrite
}

// pendingSums recycles pendingSum values. Park frees a client's sum, so a client that is parked
// between requests would otherwise allocate a new one each time.
var pendingSums = sync.Pool{New: func() any { return new(pendingSum) }}

// Update holds the costs that Publish must add to the Account.
type Update struct {
	at       time.Duration
	answered bool
	cost     workload.Cost // valid if answered is set
	shape    *workload.Shape
	sum      workload.Sum // valid if shape is set

	// These fields describe a completed request for traces.
	ran  *workload.Shape
	took time.Duration
	spid uint16
}

// Line returns the trace line for the request that EndStatement has ended.
func (u *Update) Line() trace.Line {
	l := trace.Line{SPID: u.spid, Waited: u.took - u.cost.Served, Served: u.cost.Served}
	if u.ran != nil {
		l.Statement = u.ran.Text
	}
	return l
}

// Publish adds an update to the Account. The caller should hold no lock.
func (m *Meter) Publish(u *Update) {
	if u.answered {
		m.account.AddRequest(u.cost)
	}
	if u.shape != nil {
		m.account.AddStatement(m.account.Born().Add(u.at), u.shape, u.sum)
	}
}

// BeginStatement records the statement of the exchange that began at the given time.
func (m *Meter) BeginStatement(next Statement, at time.Time, pinned bool) {
	now := m.age(at)
	var u Update
	m.mu.Lock()
	s := &m.statement
	s.release(now)
	if s.shape != nil && (next.Shape == nil || next.Shape.ID != s.shape.ID) {
		u = s.flush(now)
	}
	s.state = statementRuns
	s.shape, s.hasWrites = next.Shape, false
	s.since = now
	s.queuedBefore, s.pinnedBefore = m.waits.queued, pinned
	if next.Digest != "" {
		s.digest = next.Digest
	}
	m.mu.Unlock()
	m.Publish(&u)
}

// RequestSent records when the request was completely sent.
func (m *Meter) RequestSent(at time.Time) { m.sentAt.Store(int64(m.age(at))) }

// RequestUndone records that the request has been set aside, so that it counts as not sent.
func (m *Meter) RequestUndone() { m.sentAt.Store(-1) }

// SentAt returns the time of the last RequestSent. It is negative after RequestUndone.
func (m *Meter) SentAt() time.Duration { return time.Duration(m.sentAt.Load()) }

// EndStatement records the end of the running statement, if there is one. It does not call the
// Account, so that the caller may hold a lock; the caller must Publish the result.
func (m *Meter) EndStatement(now time.Duration, rows uint64, failed, pinned bool) (u Update) {
	m.mu.Lock()
	defer m.mu.Unlock()
	s := &m.statement
	if s.state != statementRuns {
		return u
	}
	cost := workload.Cost{Rows: rows, Failed: failed, Waited: m.waits.queued - s.queuedBefore, Pinned: pinned && !s.pinnedBefore}
	took, spid := now-s.since, uint16(0)
	if sent := m.SentAt(); sent >= s.since {
		cost.Served, spid = now-sent, m.backend.spid
	}
	s.state, s.since = statementKeepsBackend, now
	if !m.backend.attached {
		s.state = statementOver
	}
	if s.shape != nil {
		p := s.collect(now)
		p.Ran(cost)
		if p.Calls >= flushCount || now-p.flushedAt >= flushAfter {
			u = s.flush(now)
		}
	}
	u.answered = true
	u.cost = cost
	u.ran = s.shape
	u.took = took
	u.spid = spid
	return u
}

// Flush adds the statements that have ended to the Account.
func (m *Meter) Flush() {
	now := m.now()
	m.mu.Lock()
	u := m.statement.flush(now)
	m.mu.Unlock()
	m.Publish(&u)
}

// Park is like Flush, but also frees the memory that an idle client does not need. It keeps uncommitted writes.
func (m *Meter) Park(hasWritten bool) {
	now := m.now()
	m.mu.Lock()
	s := &m.statement
	u := s.flush(now)
	if s.pending != nil && s.pending.blamed == nil && !hasWritten {
		pendingSums.Put(s.pending)
		s.pending = nil
	}
	if s.state == statementOver {
		s.shape = nil
	}
	m.mu.Unlock()
	m.Publish(&u)
}

// LastText returns the client's last statement without its literals, "" if it is not known.
func (m *Meter) LastText() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	if s := &m.statement; s.digest == "" && s.shape != nil {
		return s.shape.Text
	}
	return m.statement.digest
}

// DropDigest frees the digest of the last statement.
func (m *Meter) DropDigest() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.statement.digest = ""
}

func (s *lastStatement) collect(now time.Duration) *pendingSum {
	if s.pending == nil {
		s.pending = pendingSums.Get().(*pendingSum)
		*s.pending = pendingSum{flushedAt: now, writes: s.pending.writes.emptied()}
	}
	return s.pending
}

// release records that the client no longer holds a backend for the statement.
func (s *lastStatement) release(now time.Duration) {
	if s.state != statementKeepsBackend {
		return
	}
	s.state = statementOver
	if s.shape != nil {
		s.collect(now).Kept += now - s.since
	}
}

// flush returns and clears the collected costs.
func (s *lastStatement) flush(now time.Duration) Update {
	if s.pending == nil || s.pending.Sum == (workload.Sum{}) {
		return Update{}
	}
	u := Update{at: now, shape: s.shape, sum: s.pending.Sum}
	*s.pending = pendingSum{flushedAt: now, blamed: s.pending.blamed, writes: s.pending.writes}
	return u
}
