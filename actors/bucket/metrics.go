package bucket

import (
	"errors"
	"net"
	"strings"
	"sync/atomic"

	"sluice.internal/sluice.git/actors/backend"
)

// Counter and Summary are what the governor needs of a metrics library.
type (
	Counter interface{ Inc() }
	Summary interface{ Update(v float64) }
)

// Metrics are a governor's instruments. Those of the first three lines, the
// summaries and Gauges must be set, the others may be nil.
type Metrics struct {
	Acquired, AcquiredAfterWait, Released Counter
	QueueTimeout, QueueFull, Cancelled    Counter
	DialFailed, CleanFailed               Counter
	Dials                                 Dials
	Cleaned, Unclean                      Counter // cleans that succeeded, that failed
	Checked, CheckFailed                  Counter // the same of checks; CleanFailed counts failures of both
	// Closed counts connections that the governor closed, by reason.
	Closed func(reason string) Counter
	// Failovers counts signs of a failover, by backend.EventKind.
	Failovers      func(reason string) Counter
	QueueWait      Summary // seconds, 0 for those who did not wait
	AcquireSeconds Summary // from the request to its grant
	LoginSeconds   Summary // of backend logins
	Gauges         Gauges
}

// Dials count backend logins by how they ended: the server took it, it
// answered with an error, it could not be reached, or the login was called off
// or never tried.
type Dials struct{ Opened, Refused, Unreachable, CalledOff Counter }

func inc(c Counter) {
	if c != nil {
		c.Inc()
	}
}

func (m *Metrics) closed(why string) {
	if m.Closed != nil {
		m.Closed(strings.ReplaceAll(why, " ", "_")).Inc()
	}
}

// Gauges are what a governor holds at the end of its last turn. They may be
// read at any time. Limit is the configured one; Slots is how many connections
// may be open, which is the same unless an Entitle says otherwise. Open is the
// sum of Idle, Leased, Dialing, Cleaning and Closing.
type Gauges struct {
	// Primary is the address of the server in use, if that is not the configured one.
	Primary atomic.Pointer[string]

	Limit, Slots, MinIdle, QueueMax                         atomic.Int64
	Open, Idle, Leased, Dialing, Cleaning, Closing, Waiting atomic.Int64
	// Resting are those of Leased that their sessions keep though they do not use
	// them, until somebody else does.
	Resting atomic.Int64
	// Unanswered are those of Closing that are closed here, and perhaps not by the
	// server.
	Unanswered atomic.Int64
	// Oldest is when the request that has waited longest arrived, in Unix
	// nanoseconds; 0 if none waits.
	Oldest atomic.Int64
	Paused atomic.Int64 // 0 or 1
	// Failure is why the server could not be reached when it was last tried;
	// nil if it could, or was not tried yet.
	Failure atomic.Pointer[string]
	// NoRoom is what the server has lately said to a login that it would say to any, as it
	// has no room for another connection; nil if nothing.
	NoRoom atomic.Pointer[string]
	// Fault is the panic of the bucket's governor, while its successor waits for
	// the last connections to be closed; nil: nothing is wrong.
	Fault atomic.Pointer[string]
	// Refused is why the login for MinIdle is put off, nil if it is not.
	Refused atomic.Pointer[string]
	// DatabaseEvictions counts connections of transaction pooling that were closed to open one for
	// the same login in another database, and DatabaseEvictedAt is when the last one was, in Unix
	// nanoseconds. Neither moves if the target shares databases.
	DatabaseEvictions, DatabaseEvictedAt atomic.Int64
	// ResetCheck is nil before the first connection; see Reset.
	ResetCheck atomic.Pointer[ResetStatus]
}

// ResetStatus describes the reset check of a bucket's newest connection.
type ResetStatus struct {
	Text   string // the finding and its consequence, "" for a pass
	Failed bool   // no cleanup makes up for it
}

// Reset returns the result of the reset check, which is zero until there is one.
func (g *Gauges) Reset() ResetStatus {
	if s := g.ResetCheck.Load(); s != nil {
		return *s
	}
	return ResetStatus{}
}

// InUse is how many connections sessions use, of Leased.
func (g *Gauges) InUse() int64 { return max(g.Leased.Load()-g.Resting.Load(), 0) }

// Unused is how many connections a new request could have at once.
func (g *Gauges) Unused() int64 { return g.Idle.Load() + g.Resting.Load() }

// countDatabaseEviction counts a close that sharing databases would have avoided.
func (g *Governor) countDatabaseEviction(e doClose) {
	if e.then == nil || !e.then.Trusted || g.cfg.Target == nil || g.cfg.Target.ShareDatabases {
		return
	}
	if had, wanted := &e.conn.Key, &e.then.Key; had.Transaction && had.User == wanted.User && had.Database != wanted.Database {
		g.cfg.Metrics.Gauges.DatabaseEvictions.Add(1)
		g.cfg.Metrics.Gauges.DatabaseEvictedAt.Store(g.state.now.UnixNano())
	}
}

func (g *Governor) publish() {
	s, m := g.state, &g.cfg.Metrics.Gauges
	m.Limit.Store(int64(s.set.Limit))
	m.Slots.Store(int64(s.slots()))
	m.Open.Store(int64(s.conns.open))
	m.Idle.Store(int64(s.conns.idle.len()))
	m.Leased.Store(int64(len(s.conns.leases)))
	m.Dialing.Store(int64(len(s.conns.dials)))
	m.Cleaning.Store(int64(len(s.conns.busy)))
	m.Closing.Store(int64(s.conns.closing + len(s.conns.passing)))
	if n := int64(s.conns.unanswered); m.Unanswered.Load() != n {
		m.Unanswered.Store(n)
	}
	m.Waiting.Store(int64(s.queue.waiting))
	oldest := int64(0)
	if r := s.queue.head; r != nil {
		oldest = r.arrived.UnixNano()
	}
	if m.Oldest.Load() != oldest {
		m.Oldest.Store(oldest)
	}
	if paused := m.Paused.Load() != 0; paused != s.paused {
		m.Paused.Store(1 - m.Paused.Load())
	}
}

// publishRefusal shows, at each tick, if the login for MinIdle is refused.
func (g *Governor) publishRefusal() {
	m := &g.cfg.Metrics.Gauges
	text := g.state.minIdle.told(g.warmKey())
	switch was := m.Refused.Load(); {
	case text == "" && was != nil:
		m.Refused.Store(nil)
	case text != "" && (was == nil || *was != text):
		m.Refused.Store(&text)
	}
}

// publishSettings shows what only a Configure changes.
func (g *Governor) publishSettings() {
	m := &g.cfg.Metrics.Gauges
	m.MinIdle.Store(int64(g.cfg.Settings.MinIdle))
	m.QueueMax.Store(int64(g.cfg.Queue.MaxSize))
}

// noteCleaned counts and logs how the cleaning of a backend went.
func (g *Governor) noteCleaned(m cleaned) {
	g.countCleaned(m)
	switch {
	case m.err == nil, errors.Is(m.err, net.ErrClosed): // cut off meanwhile
	case errors.Is(m.err, backend.ErrKept): // as it happens all day with some applications
		g.cfg.Log.Debug("closing backend: it has state that a reset does not clear", "bucket", g.cfg.ID)
	default:
		g.cfg.Metrics.CleanFailed.Inc()
		g.cfg.Log.Warn("closing backend: reset failed", "bucket", g.cfg.ID, "check", m.check, "err", m.err)
	}
}

func (g *Governor) countCleaned(m cleaned) {
	switch {
	case m.err == nil && m.check:
		inc(g.cfg.Metrics.Checked)
	case m.err == nil:
		inc(g.cfg.Metrics.Cleaned)
	case errors.Is(m.err, net.ErrClosed): // cut off meanwhile
	case m.check:
		inc(g.cfg.Metrics.CheckFailed)
	default:
		inc(g.cfg.Metrics.Unclean)
	}
}
