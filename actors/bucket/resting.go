package bucket

import (
	"cmp"
	"slices"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/actors/bucket/holding"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/internal/coderisk"
)

// restEpoch is the base time for a lease's Rest and Resume timestamps, which are
// stored as atomic offsets.
var restEpoch = time.Now()

// In transaction pooling, a session may keep its lease between requests while no other request
// needs the connection. Such a lease is called resting. The session can resume it for the next
// request, or the governor can take it back (recall it). Both use a compare-and-swap on the lease's
// phase, so only one succeeds, and neither has to send a message.

// The phases of a lease.
const (
	inUse uint32 = iota
	resting
	recalled // the governor has taken the connection back
)

// restSignals is the state that a governor shares with its leases.
type restSignals struct {
	wanted         atomic.Bool               // sessions must release their leases instead of keeping them with Rest
	inDemand       atomic.Bool               // a copy of the wanted flag from the end of the governor's last turn
	crowded        atomic.Bool               // leases must not be pinned without asking the governor; see TryPin
	clientsWaiting atomic.Bool               // the queue has a request that is not a background request
	needAwaited    atomic.Bool               // a lease may have a callback from Needed
	stopped        atomic.Bool               // the bucket is paused or closed
	retireBefore   atomic.Pointer[time.Time] // connections opened before this time have an outdated target; may be nil
	lifetime       atomic.Int64              // Settings.MaxLifetime
	busyUntil      atomic.Pointer[time.Time] // see Lease.InBusyPool; may be nil
	restingCount   *atomic.Int64             // number of resting leases
	holdings       holding.Counts            // the leases by Lease.Holding
	metrics        *Metrics                  // may be nil
}

// Claim is how urgently the bucket needs a leased connection back.
type Claim uint8

const (
	Unclaimed Claim = iota // the session may use the connection again without asking
	Wanted                 // other requests wait, or the connection has reached its maximum lifetime
	Revoking               // the bucket is paused, or the connection is retired: no further request may start on it
)

// Claim returns how urgently the bucket needs the connection back, as of the end
// of the governor's last turn. A session must consult it before any reuse of the
// connection outside a transaction or pin.
func (l *Lease) Claim(now time.Time) Claim {
	r := l.rests
	if r == nil {
		return Wanted
	}
	if oldest := r.retireBefore.Load(); r.stopped.Load() || l.Conn.Retired() || oldest != nil && l.Conn.Born.Before(*oldest) {
		return Revoking
	}
	if lifetime := time.Duration(r.lifetime.Load()); r.inDemand.Load() || lifetime > 0 && now.Sub(l.Conn.Born) >= lifetime && !irreplaceable(l.Conn, now) {
		return Wanted
	}
	return Unclaimed
}

// publish updates the fields that Claim reads. It writes only changed values,
// because every request reads these fields.
func (r *restSignals) publish(wanted, stopped bool, oldest time.Time, lifetime time.Duration) {
	if r.inDemand.Load() != wanted {
		r.inDemand.Store(wanted)
	}
	if r.stopped.Load() != stopped {
		r.stopped.Store(stopped)
	}
	if known := r.retireBefore.Load(); known == nil || !known.Equal(oldest) {
		r.retireBefore.Store(new(oldest))
	}
	if r.lifetime.Load() != int64(lifetime) {
		r.lifetime.Store(int64(lifetime))
	}
}

// Rest lets the session keep the lease between requests, until the session calls Resume or the
// governor takes the lease back. The connection must be in the state [Known]. If Rest returns
// false, the session must release the lease instead.
func (l *Lease) Rest(now time.Time) bool {
	r := l.rests
	if r == nil || r.wanted.Load() || l.Lost() || l.Claim(now) != Unclaimed {
		return false
	}
	l.Holding.Set(holding.Resting)
	l.restsSince.Store(int64(now.Sub(restEpoch)))
	r.restingCount.Add(1)
	l.phase.Store(resting)
	// The governor sets the wanted flag before it looks for resting leases, so either
	// it sees this lease or this check sees the flag.
	if r.wanted.Load() && l.phase.CompareAndSwap(resting, inUse) {
		r.restingCount.Add(-1)
		return false
	}
	l.pinned.Store(false)
	l.Code.Set(coderisk.Use{})
	if r.metrics != nil {
		r.metrics.Released.Inc()
	}
	return true
}

// InDemand reports whether the bucket is likely to pass the connection on, or to close it, as soon
// as it is released.
func (l *Lease) InDemand() bool { return l.rests == nil || l.rests.inDemand.Load() || l.Conn.Retired() }

// Resume marks a resting lease as in use. It returns false if the governor has
// recalled it.
func (l *Lease) Resume(now time.Time) bool {
	if !l.phase.CompareAndSwap(resting, inUse) {
		return false
	}
	r := l.rests
	r.restingCount.Add(-1)
	l.Holding.Set(holding.Running)
	l.resumedAt.Store(int64(now.Sub(restEpoch)))
	if m := r.metrics; m != nil {
		m.Acquired.Inc()
		m.QueueWait.Update(0)
		m.AcquireSeconds.Update(0)
	}
	return true
}

// restedSince returns when the lease last started resting.
func (l *Lease) restedSince() time.Time { return restEpoch.Add(time.Duration(l.restsSince.Load())) }

// Held returns when the session was granted the connection or last resumed it,
// and how long it waited for it.
func (l *Lease) Held() (since time.Time, waited time.Duration) {
	if at := l.resumedAt.Load(); at != 0 {
		return restEpoch.Add(time.Duration(at)), 0
	}
	return l.Granted, l.Waited
}

// doRecalled stops watching a session whose unused lease the governor has taken back.
type doRecalled struct {
	lease *Lease
	conn  *backend.Conn
}

func (doRecalled) effect() {}

// takeResting recalls a resting lease and returns its connection. It returns
// nil if the lease is not resting.
func (cs *connections) takeResting(l *Lease, a *accounts) *backend.Conn {
	if !l.phase.CompareAndSwap(resting, recalled) {
		return nil
	}
	cs.rests.restingCount.Add(-1)
	cs.removeLease(l)
	a.chargeUntil(l, l.restedSince())
	c := l.Conn
	l.Conn = nil // lets the connection be garbage collected while the session still references l
	return c
}

// chargeUntil charges l's tenant for the time from the grant, or the last Resume, until now. Time
// in which the lease rested is free, because no other request wanted the connection.
func (a *accounts) chargeUntil(l *Lease, now time.Time) {
	if l.resumedAt.Load() != 0 {
		l.servedAt, _ = l.Held()
	}
	a.settleCharge(&l.charge, now)
}

// restingLeases returns the resting leases, oldest first.
func (cs *connections) restingLeases() []*Lease {
	var out []*Lease
	for _, l := range cs.leases {
		if l.phase.Load() == resting {
			out = append(out, l)
		}
	}
	slices.SortFunc(out, func(a, b *Lease) int { return cmp.Compare(a.ID, b.ID) })
	return out
}

// forbidResume keeps sessions from resuming connections that a stopping governor
// aborts.
func (cs *connections) forbidResume() {
	cs.rests.wanted.Store(true)
	cs.rests.stopped.Store(true)
	for _, l := range cs.leases {
		if l.phase.CompareAndSwap(resting, recalled) {
			cs.rests.restingCount.Add(-1)
		}
	}
}

// recall takes back a lease if it is resting, and makes its connection idle.
func (s *state) recall(l *Lease, now time.Time) []effect {
	c := s.conns.takeResting(l, s.accounts)
	if c == nil {
		return nil
	}
	since := l.restedSince()
	c.CheckedAt = since // the server last responded when the lease began to rest
	return append([]effect{doRecalled{l, c}}, s.makeIdleSince(c, since, now)...)
}

// recallFor takes back resting (unused) leases if that is needed to serve r. If r can use some of
// them, it takes only the one that has rested longest. Otherwise it takes all of them, because a
// connection may have to be closed to make room for r.
func (s *state) recallFor(r *Request, now time.Time) []effect {
	if s.conns.rests.restingCount.Load() == 0 || s.hasIdleFor(r, now) && !s.blockedByBackgroundSlot(r) ||
		s.idleForBackground(r) != nil {
		return nil
	}
	if r.Background && s.hasFreeSlotFor(r) {
		return s.recallForBackground(r, now)
	}
	var longest *Lease
	for _, l := range s.conns.leases {
		if r.Dedicated || l.phase.Load() != resting {
			continue
		}
		if (longest == nil || l.restsSince.Load() < longest.restsSince.Load()) && l.Conn.Key == r.Key {
			longest = l
		}
	}
	if longest != nil && s.hasVerifiedLogin(r, now) {
		if out := s.recall(longest, now); out != nil {
			return out
		}
	}
	return s.recallAll(now)
}

// recallAll takes back all resting (unused) leases, and makes Lease.Rest fail
// until updateResting allows it.
func (s *state) recallAll(now time.Time) []effect {
	s.conns.rests.wanted.Store(true)
	if s.conns.rests.restingCount.Load() == 0 {
		return nil
	}
	var out []effect
	for _, l := range s.conns.restingLeases() {
		out = append(out, s.recall(l, now)...)
	}
	return out
}

// updateResting decides, at the end of each turn, whether sessions may keep unused leases with
// Lease.Rest. When connections become needed, for example because a request waits, it takes back
// all resting leases. It also publishes the state that Lease.Claim reads.
func (s *state) updateResting(now time.Time) []effect {
	opening := len(s.conns.slotRecipients) > 0 || len(s.conns.dials) > 0
	wanted := !s.undisturbed() || opening || len(s.vacancies.vacant) > 0 || s.owesSlot()
	s.conns.rests.publish(wanted, s.paused || s.closed, s.retireBefore, s.settings.MaxLifetime)
	s.publishCrowding(0)
	s.publishContention(now)
	if wanted {
		s.announceNeed()
	}
	if wanted && !s.conns.rests.wanted.Load() {
		return s.recallAll(now)
	}
	if !wanted && s.conns.rests.wanted.Load() {
		s.conns.rests.wanted.Store(false)
	}
	return nil
}
