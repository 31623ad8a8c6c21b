package bucket

import (
	"strings"
	"sync/atomic"

	"sluice.internal/sluice.git/actors/bucket/holding"
	"sluice.internal/sluice.git/backend"
	pacing "sluice.internal/sluice.git/internal/retry"
)

// Counter and Summary are the interfaces that the governor needs from a metrics library.
type (
	Counter interface{ Inc() }
	Summary interface{ Update(v float64) }
)

// Metrics are a governor's instruments. The counters from Acquired to
// CleanFailed and the summaries must be set. The others may be nil.
type Metrics struct {
	Acquired, AcquiredAfterWait, Released Counter
	QueueTimeout, QueueFull, Cancelled    Counter
	DialFailed, CleanFailed               Counter
	Dials                                 Dials
	Cleaned, Unclean                      Counter // successful and failed cleanings
	Checked, CheckFailed                  Counter // successful and failed health checks; CleanFailed counts both kinds of failure
	SparesUsed, SparesAbandoned           Counter // handshakes made in advance that did and did not get a login
	// Closed counts connections that the governor closed, by reason.
	Closed func(reason string) Counter
	// Failovers counts signs of a failover, by backend.EventKind.
	Failovers      func(reason string) Counter
	QueueWait      Summary // seconds; 0 for requests that did not wait
	AcquireSeconds Summary // time from a request to its grant
	LoginSeconds   Summary // duration of backend logins
	Gauges         Gauges
}

// Dials count backend logins by result: accepted, refused by the server,
// server unreachable, and canceled or never started (CalledOff).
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

// Gauges hold a governor's state at the end of its last turn, and may be read
// at any time. Limit is the configured limit. Slots is how many connections
// may be open, which equals Limit unless an Entitle has changed it. Open is
// the sum of Idle, Leased, Dialing, Cleaning and Closing.
type Gauges struct {
	// Primary is the address of the server in use, if that is not the configured one.
	Primary atomic.Pointer[string]
	// OldAddresses lists the host names, if any, whose last known addresses are used because DNS lookups fail.
	OldAddresses atomic.Pointer[string]
	// Census counts the connections by server. It is set once Spawn has returned.
	Census atomic.Pointer[backend.Census]

	Limit, Slots, MinIdle, QueueMax                         atomic.Int64
	Open, Idle, Leased, Dialing, Cleaning, Closing, Waiting atomic.Int64
	// Counted is how many of the Open connections count against the limit: the most
	// that may be open at any one server.
	Counted atomic.Int64
	// Resting is how many of the Leased connections are unused, and stay with their
	// sessions only until another request needs them.
	Resting atomic.Int64
	// Holdings counts the connections in use by what they are held for. A restarted governor replaces it.
	Holdings atomic.Pointer[holding.Counts]
	// WaitingAtLimit equals Waiting while no connection is left for a client, and is otherwise 0.
	WaitingAtLimit atomic.Int64
	// Reserved is 1 while one of the Idle connections is kept for inspection, and otherwise 0.
	Reserved atomic.Int64
	// ContactAt is when the server last accepted a connection or had one open, in Unix seconds; 0 if it never has.
	ContactAt atomic.Int64
	// Spare is how many of the Dialing connections were opened in advance, and have no login yet.
	Spare atomic.Int64
	// Unanswered is how many of the Closing connections are closed locally, but
	// perhaps not by the server.
	Unanswered atomic.Int64
	// Oldest is when the client's request that has waited longest arrived, in Unix
	// nanoseconds; 0 if none waits.
	Oldest atomic.Int64
	Paused atomic.Int64 // 1 while the bucket is paused, otherwise 0
	// NewestFirst is 1 while queued requests keep timing out, so that newer ones may pass those that
	// cannot finish. Otherwise it is 0.
	NewestFirst atomic.Int64
	// Extended is the number of requests that wait beyond the queue timeout. It is updated every second.
	Extended atomic.Int64
	// Failure is the error of the last attempt to reach the server, or nil if
	// it succeeded or there was none.
	Failure atomic.Pointer[string]
	// Answering means that established connections get responses despite Failure.
	Answering atomic.Bool
	// Stalled means that clients wait, no slot is free for a check, and either several running requests or the node's own
	// work get no response.
	Stalled atomic.Bool
	// CheckNeedsSlot means that a check of the server is due, but the node has no slot at all.
	CheckNeedsSlot atomic.Bool
	// DialError is the error behind the latest Failure, or nil if that error was not a *backend.DialError.
	DialError atomic.Pointer[backend.DialError]
	// NoRoom is the server's recent "server full" login error, or nil.
	NoRoom atomic.Pointer[string]
	// ServerError is the recent error of a login or setup query after which connected clients wait.
	ServerError pacing.Report
	// Fault describes the panic of the previous governor until that governor's
	// connections have closed. Otherwise it is nil.
	Fault atomic.Pointer[string]
	// Refused is the reason why the MinIdle login is backing off, or nil.
	Refused atomic.Pointer[string]
	// DatabaseEvictions counts connections of transaction pooling that were closed to open one for
	// the same login in another database, and DatabaseEvictedAt is the time of the last such
	// close, in Unix nanoseconds. Neither changes if the target shares databases.
	DatabaseEvictions, DatabaseEvictedAt atomic.Int64
	// HostEvictions counts connections of transaction pooling that were closed to open one for the
	// same login and database with another host name or process ID.
	HostEvictions atomic.Int64
	// Keys is the number of pool keys among the connections of transaction pooling. Keys whose clients
	// can use each other's connections count as one.
	// SharedKeys is that number if the database is ignored. Both are updated every second.
	Keys, SharedKeys atomic.Int64
	// ActiveKeys is the number of pool keys in regular use, with or without a connection.
	ActiveKeys atomic.Int64
	// ResetCheck is the result of the reset check, or nil before the first connection; see Gauges.Reset.
	ResetCheck atomic.Pointer[ResetStatus]
}

// ResetStatus describes the reset check of a bucket's newest connection.
type ResetStatus struct {
	Text   string // the problem found and its consequence; "" if the check passed
	Failed bool   // the cleanup batch cannot compensate for the problem
}

// Reset returns the result of the reset check, which is zero until there is one.
func (g *Gauges) Reset() ResetStatus {
	if s := g.ResetCheck.Load(); s != nil {
		return *s
	}
	return ResetStatus{}
}

// InUse returns the number of leased connections minus those that sessions keep unused (Resting).
func (g *Gauges) InUse() int64 { return max(g.Leased.Load()-g.Resting.Load(), 0) }

// Unused returns the number of idle connections plus those that sessions keep unused (Resting).
func (g *Gauges) Unused() int64 { return g.Idle.Load() + g.Resting.Load() }

// countEviction counts a close that sharing connections among databases or hosts would have avoided.
func (g *governor) countEviction(e doClose) {
	var wanted *backend.Key
	switch {
	case e.plannedSpare != nil:
		wanted = &e.plannedSpare.poolKey
	case e.slotRecipient != nil && e.slotRecipient.Trusted:
		wanted = &e.slotRecipient.Key
	}
	if wanted == nil || g.cfg.Target == nil {
		return
	}
	switch had := &e.conn.Key; {
	case !had.Transaction || had.User != wanted.User:
	case had.Database != wanted.Database && !g.cfg.Target.ShareDatabases:
		g.cfg.Metrics.Gauges.DatabaseEvictions.Add(1)
		g.cfg.Metrics.Gauges.DatabaseEvictedAt.Store(g.state.now.UnixNano())
	case wanted.Transaction && (had.HostName != wanted.HostName || had.ProcessID != wanted.ProcessID):
		g.cfg.Metrics.Gauges.HostEvictions.Add(1)
	}
}

func (g *governor) publish() {
	s, m := g.state, &g.cfg.Metrics.Gauges
	setGauge(&m.Limit, s.settings.Limit)
	setGauge(&m.Slots, s.slots())
	setGauge(&m.Open, s.conns.open)
	setGauge(&m.Counted, s.slotsInUse())
	setGauge(&m.Idle, s.conns.idle.len())
	setGauge(&m.Leased, len(s.conns.leases))
	setGauge(&m.Dialing, len(s.conns.dials)+len(s.conns.spares))
	setGauge(&m.Spare, len(s.conns.spares))
	setGauge(&m.Cleaning, len(s.conns.cleanings))
	setGauge(&m.Closing, s.conns.closing+len(s.conns.slotRecipients))
	setGauge(&m.Unanswered, s.conns.unacknowledgedCloses)
	setGauge(&m.Waiting, s.queue.waiting-len(s.queue.background))
	reserved := 0
	if s.reservedConn() != nil {
		reserved = 1
	}
	setGauge(&m.Reserved, reserved)
	if s.conns.idle.len()+len(s.conns.leases) > 0 {
		setGauge(&m.ContactAt, s.now.Unix())
	}
	atLimit := int64(0)
	if s.queue.waiting > 0 && (s.headroom() <= 0 || s.onlyReserveLeft()) {
		atLimit = m.Waiting.Load()
	}
	setGauge(&m.WaitingAtLimit, atLimit)
	oldest := int64(0)
	if r := s.queue.firstClient; r != nil {
		oldest = r.arrived.UnixNano()
	}
	setGauge(&m.Extended, min(s.queue.extendedWaiters, len(s.pending)))
	setGauge(&m.Oldest, oldest)
	setGauge(&m.NewestFirst, min(s.queue.overloadedWaiters(s.now), 1))
	if paused := m.Paused.Load() != 0; paused != s.paused {
		m.Paused.Store(1 - m.Paused.Load())
	}
}

// announceWaiting calls Config.OnWaiting if that is due.
func (g *governor) announceWaiting() {
	s := g.state
	waiting := s.queue.waiting > len(s.queue.background) || s.owesSlot()
	if g.cfg.OnWaiting != nil && (g.announcedWaiting == nil || *g.announcedWaiting != waiting) {
		g.announcedWaiting = new(waiting)
		g.cfg.OnWaiting(waiting)
	}
}

// publishRefusal updates Gauges.Refused. It runs at each tick.
func (g *governor) publishRefusal() {
	m := &g.cfg.Metrics.Gauges
	text := g.state.minIdle.status(g.minIdleKey())
	switch was := m.Refused.Load(); {
	case text == "" && was != nil:
		m.Refused.Store(nil)
	case text != "" && (was == nil || *was != text):
		m.Refused.Store(&text)
	}
}

// publishKeys updates Gauges.Keys, SharedKeys and ActiveKeys. It runs at each tick.
func (g *governor) publishKeys() {
	keys, shared := map[backend.Key]struct{}{}, map[backend.Key]struct{}{}
	add := func(c *backend.Conn) {
		if c != nil && c.Key.Transaction {
			family := familyOf(c)
			keys[family] = struct{}{}
			shared[family.Neutral()] = struct{}{}
		}
	}
	for _, stack := range g.state.conns.idle.byKey {
		if len(stack.conns) > 0 {
			add(stack.conns[0])
		}
	}
	for _, l := range g.state.conns.leases {
		add(l.Conn)
	}
	g.cfg.Metrics.Gauges.Keys.Store(int64(len(keys)))
	g.cfg.Metrics.Gauges.SharedKeys.Store(int64(len(shared)))
	g.cfg.Metrics.Gauges.ActiveKeys.Store(int64(g.state.keyUsage.active))
}

// publishSettings updates the gauges that only Configure changes.
func (g *governor) publishSettings() {
	m := &g.cfg.Metrics.Gauges
	m.MinIdle.Store(int64(g.cfg.Settings.MinIdle))
	m.QueueMax.Store(int64(g.cfg.Queue.MaxSize))
}

// setGauge writes only a changed value, because an atomic write is costly and most turns change few gauges.
func setGauge[N int | int64](g *atomic.Int64, n N) {
	if g.Load() != int64(n) {
		g.Store(int64(n))
	}
}
