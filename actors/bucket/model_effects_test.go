package bucket

import (
	"errors"
	"slices"
	"time"

	"sluice.internal/sluice.git/actors/bucket/logins"
	"sluice.internal/sluice.git/actors/queue"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/internal/coderisk"
)

var errBroken = errors.New("broken")

// step performs the effects of one message, and then checks all invariants.
func (m *model) step(effects []effect) {
	m.recordQueue()
	m.carryOut(effects)
	m.carryOut(m.st.updateResting(m.now))
	m.check()
	m.checkReporting()
	m.checkYielding()
}

func (m *model) carryOut(effects []effect) {
	for len(effects) > 0 {
		e := effects[0]
		effects = effects[1:]
		todo := []effect{e}
		if m.mutate != nil {
			todo = m.mutate(m, e)
		}
		for _, e := range todo {
			effects = append(effects, m.do(e)...)
		}
	}
}

func (m *model) do(e effect) []effect {
	switch e := e.(type) {
	case doGrant:
		m.starved = false
		return m.grant(e)
	case doRefuse:
		if r := e.req; m.outageDetected && !m.fleet.on && errors.Is(e.err, errUnreachable) && r.deadline.After(m.now) && !m.st.closed {
			m.fail("session %d is refused for a server that is away, with %v left to wait", r.Session, r.deadline.Sub(m.now))
		}
		if r := e.req; errors.Is(e.err, queue.TimedOut) && m.now.Before(r.deadline) {
			m.fail("session %d timed out %v before its time", r.Session, r.deadline.Sub(m.now))
		}
		m.answered(m.clients[e.req.Session])
	case doRecalled:
		c := m.clients[e.lease.session]
		c.returned = true
		m.move(e.conn, placeHeld, placeLeased)
	case doDial:
		m.takeSpare(e.dial.spare, "used")
		m.dial(e)
	case doOpenSpare:
		m.openSpare(e.spare)
	case doCloseSpare:
		m.closeSpare(e)
	case doClose:
		m.close(e)
	case doClean:
		m.leave(e.conn, placeBusy)
		m.later(func() {
			m.move(e.conn, placeHeld, placeBusy)
			var err error
			if m.rng.IntN(6) == 0 || m.fleet.aborted[e.conn] && m.rng.IntN(4) > 0 {
				err = errBroken
			}
			m.step(m.st.handleCleanResult(e.conn, e.check, err, m.now))
		})
	case doRevokeLease, doAbort, doCancelDial:
		m.applyAbort(e)
	case doServeNext:
		return m.st.serveNext()
	case doRetry:
		m.later(func() { m.step(m.st.retry(e.breaker)) })
	case doNotifyHeld:
		m.checkStarved()
	case doAwaitLogin:
		m.later(func() {
			m.now = m.now.Add(e.after)
			m.step(m.st.handleLoginDue(m.now))
		})
	case doStartReservationTimer:
		m.later(func() {
			m.now = m.now.Add(e.after)
			m.step(m.st.releaseExpiredReservations(m.now))
		})
	case doCancelSlowLogin:
		if m.st.conns.open < m.limit || m.st.conns.idle.len() > 0 {
			m.fail("a login is given up with %d of %d open", m.st.conns.open, m.limit)
		}
		m.canceledSlowLogins[e.dial] = true
	}
	return nil
}

// leave records the new state of a connection that is idle, or that was released during this step.
func (m *model) leave(c *backend.Conn, to place) { m.move(c, to, placeIdle, placeHeld) }

func (m *model) answered(c *client) {
	if c.answers++; c.answers > 1 {
		m.fail("session %d answered twice", c.req.Session)
	}
}

func (m *model) grant(e doGrant) []effect {
	c, l := m.clients[e.req.Session], e.lease
	if m.paused && (l.Conn == nil || l.Warm) {
		m.fail("session %d is served while the bucket is paused", c.req.Session)
	}
	switch {
	case l.Conn == nil:
		m.checkSlotOrder(c)
		m.dedicatedConns++
	case l.Warm:
		m.checkWarmGrant(c, l)
		m.checkOvertaking(c)
		m.leave(l.Conn, placeLeased)
		if m.rng.IntN(10) == 0 {
			m.places[l.Conn] = placeHeld
			return m.st.regrantAfterDeadConn(e.req, l, m.now)
		}
	default:
		m.move(l.Conn, placeLeased, placeHeld)
	}
	m.answered(c)
	c.lease = l
	if c.stopped && m.rng.IntN(2) == 0 { // the session's mailbox is already closed
		c.returned = true
		m.backFrom(c)
		return m.st.release(c.req.Session, l.ID, Unused, m.now)
	}
	if m.rng.IntN(20) > 0 { // one client in 20 keeps its lease until the end of the run
		m.later(func() { m.giveBack(c) })
	}
	return nil
}

// checkWarmGrant checks that a connection is granted without a login only to a request with verified
// credentials, and to the first such request.
func (m *model) checkWarmGrant(c *client, l *Lease) {
	if !c.req.Trusted && !m.proven(c.req) {
		m.fail("session %d got a warm connection with an unproven password", c.req.Session)
	}
	if l.Conn.Key != c.req.Key {
		m.fail("session %d got a connection of another key", c.req.Session)
	}
	// Skip the order check in three cases. Credentials can change in this run. Or the queue has
	// failed, so its waiters cannot be served yet. Or c has a login in progress, and may have left the
	// queue while others waited to try a password.
	if !m.stableCredentials || m.noQueue || slices.ContainsFunc(m.st.conns.dials, func(d *dial) bool { return d.req == c.req }) {
		return
	}
	for _, o := range m.clients {
		if m.waits(o) && o.precedes(c) && o.req.Key == c.req.Key && o.req.Digest == c.req.Digest && !o.req.Dedicated && (o.req.Trusted || m.proven(o.req)) {
			m.fail("session %d got the warm connection that session %d waits for", c.req.Session, o.req.Session)
		}
	}
}

// precedes reports whether the waiter c must be served before o. Background requests go first, in any
// order. A waiter that yields has no place in arrival order; checkYielding says when that is allowed.
func (c *client) precedes(o *client) bool {
	return !o.req.Background && (c.req.Background || c.arrival < o.arrival && !c.req.yields)
}

// checkYielding checks that arrival order is given up only after two waiters have been lost, and only
// by connected clients.
func (m *model) checkYielding() {
	if m.st.queue.yielding == 0 {
		return
	}
	lost := 0
	for _, c := range m.clients {
		if c.waited && c.lease == nil && (c.stopped || !c.req.deadline.After(m.now)) {
			lost++
		}
		if c.req.yields && (!c.req.Trusted || c.req.Background) {
			m.fail("session %d yields, although others depend on it", c.req.Session)
		}
	}
	if lost < 2 {
		m.fail("%d waiters yield after %d losses", m.st.queue.yielding, lost)
	}
}

func (m *model) proven(r *Request) bool {
	p, known := m.proofs[r.Key]
	return known && p.digest == r.Digest && m.now.Sub(p.verified) < m.st.settings.ReverifyAfter
}

// waits reports whether c is in the queue and may not be passed for the sake of lookups.
func (m *model) waits(c *client) bool {
	return c.queued && c.req.Code.Level == coderisk.None && !c.req.finished && c.req.deadline.After(m.now)
}

// outage makes the server or one of its databases unavailable, or available again.
func (m *model) outage() {
	if m.rng.IntN(2) == 0 {
		m.unreachable = !m.unreachable
		return
	}
	db := []string{"db1", "db2"}[m.rng.IntN(2)]
	m.unresponsiveDBs[db] = !m.unresponsiveDBs[db]
}

// mayBeOvertaken reports whether later requests may be served before c. They may if c's login is
// held back by an outage, by the limit on parallel logins, or by the protection against account
// lockout.
func (m *model) mayBeOvertaken(c *client) bool {
	if p, _ := m.st.loginPermission(c.req); p != logins.Parallel {
		return true
	}
	return m.st.reach.outageFor(c.req) != nil || m.st.reach.pendingLoginsTo[destinationOf(&c.req.Key)] >= m.st.settings.MaxParallelLogins
}

// checkSlotOrder checks that the first request in the queue gets the slot.
func (m *model) checkSlotOrder(c *client) {
	if c.started {
		return
	}
	c.started = true
	for _, o := range m.clients {
		if m.waits(o) && !o.started && o.precedes(c) && !m.mayBeOvertaken(o) && o.req.Tenant == c.req.Tenant {
			m.fail("session %d gets a slot before session %d", c.req.Session, o.req.Session)
		}
	}
}

func (m *model) dial(e doDial) {
	m.dials++
	m.dialsTo[e.dial.to]++
	if m.paused {
		m.fail("a login begins while the bucket is paused")
	}
	if m.st.conns.open > m.limit {
		m.fail("a login begins with %d open, limit %d", m.st.conns.open, m.limit)
	}
	if m.dials-m.st.reach.slowLogins > m.st.settings.MaxParallelLogins {
		m.fail("%d logins at once, %d of them slow", m.dials, m.st.reach.slowLogins)
	}
	if m.outageDetected && m.dials-m.st.reach.slowLogins > 1 {
		m.fail("%d logins at once to a server that is away, %d of them slow", m.dials, m.st.reach.slowLogins)
	}
	failsFast := !m.st.reach.hasResponded && e.dial.req != nil && (!e.dial.req.Trusted || e.dial.req.Background)
	if b := m.st.reach.unavailable[e.dial.to]; b != nil && !failsFast && m.dialsTo[e.dial.to] > b.maxProbes() {
		m.fail("%d logins at once to a database that is away", m.dialsTo[e.dial.to])
	}
	d, began := e.dial, m.now
	if d.req == nil {
		m.later(func() {
			c, err := m.dialEnds(d, backend.Key{User: "eve", Database: "db1"}, "p", m.now)
			m.step(m.st.handleUnclaimedDialResult(d, request(0, "eve", "db1", "p").loginID(), c, err, m.now))
		})
		return
	}
	c := m.clients[d.req.Session]
	m.checkSlotOrder(c)
	m.later(func() {
		conn, err := m.dialEnds(d, d.req.Key, c.password, began)
		m.step(m.st.handleDialResult(d, conn, err, m.now))
	})
}

// login simulates the server's response to a login.
func (m *model) login(k backend.Key, password string, began time.Time) (*backend.Conn, error) {
	d := request(0, k.User, k.Database, password).Digest
	switch {
	case m.unreachable:
		m.outageDetected = m.outageDetected || m.reached
		return nil, errUnreachable
	case m.unresponsiveDBs[k.Database]:
		err := []error{errHung, errDatabaseUnavailable}[m.rng.IntN(2)]
		m.outageDetected = m.outageDetected && !isRefusal(err) // a refusal shows that the server is reachable
		return nil, err
	case m.rng.IntN(8) == 0:
		return nil, errDial
	}
	m.outageDetected, m.reached = false, true
	switch {
	case password != m.passwords[k.User+"/"+k.Database]:
		if p := m.proofs[k]; p.digest == d {
			delete(m.proofs, k)
		}
		return nil, errPassword
	case m.rng.IntN(12) == 0:
		return nil, errDatabase
	}
	if !began.Before(m.st.retireBefore) {
		m.proofs[k] = proof{d, m.now}
	}
	c := newConn(k, began)
	m.places[c] = placeHeld
	return c, nil
}

func (m *model) close(e doClose) {
	m.leave(e.conn, placeClosing)
	if e.slotRecipient != nil {
		if m.st.conns.open > m.limit {
			m.fail("a slot is passed on with %d open, limit %d", m.st.conns.open, m.limit)
		}
		m.checkSlotOrder(m.clients[e.slotRecipient.Session])
		m.checkReplacement(e.slotRecipient, e.conn)
	}
	m.later(func() {
		m.move(e.conn, placeClosed, placeClosing)
		delete(m.places, e.conn)
		if e.plannedSpare != nil {
			m.step(m.st.handleClosedForSpare(e.plannedSpare))
			return
		}
		m.step(m.st.handleCloseResult(e.slotRecipient))
	})
}

// pause pauses the bucket, or resumes it.
func (m *model) pause(on bool) {
	if m.paused = on; on {
		m.step(m.st.pause())
	} else {
		m.step(m.st.resume())
	}
}

// check compares the state's counts with the model's.
func (m *model) check() {
	st := m.st
	for c, p := range m.places {
		if p == placeHeld {
			m.places[c] = placeIdle
		}
	}
	at := map[place]int{placeClosing: m.spares.closing}
	for _, p := range m.places {
		at[p]++
	}
	for _, c := range st.conns.idle.oldestFirst() {
		if m.fleet.aborted[c] {
			m.fail("a connection that was cut is idle")
		}
		if m.now.Before(m.vacant[c.Key.Database]) {
			m.fail("a connection is idle in %s, which somebody needs alone", c.Key.Database)
		}
		if m.places[c] != placeIdle {
			m.fail("a connection is idle and %s", m.places[c])
		}
	}
	for _, c := range m.clients {
		if resting := c.rests && !c.returned; resting && (st.queue.waiting > 0 || m.paused || st.closed) {
			m.fail("session %d keeps a connection that it does not use while others wait for one", c.req.Session)
		}
	}
	for id, l := range st.conns.leases {
		if l.Conn != nil && m.places[l.Conn] != placeLeased {
			m.fail("session %d has leased a connection that is %s", id, m.places[l.Conn])
		}
	}
	open := m.dials + len(m.spares.open) + at[placeIdle] + at[placeLeased] + at[placeBusy] + at[placeClosing] + m.dedicatedConns
	switch {
	case m.paused && st.conns.idle.len() > 0:
		m.fail("%d idle while the bucket is paused", st.conns.idle.len())
	case st.conns.open != open:
		m.fail("%d open by the state's count, %d in fact: %d dials, %v, %d dedicated", st.conns.open, open, m.dials, at, m.dedicatedConns)
	case st.conns.idle.len() != at[placeIdle], len(st.conns.cleanings) != at[placeBusy], len(st.conns.leases) != at[placeLeased]+m.dedicatedConns-m.fleet.abortingDedicated:
		m.fail("%d idle, %d busy, %d leased by the state's count; in fact %v, %d dedicated", st.conns.idle.len(), len(st.conns.cleanings), len(st.conns.leases), at, m.dedicatedConns)
	case st.conns.unaccounted() != 0:
		m.fail("what the gauges show does not add up: %+v", *st)
	case open > m.lastOpen && open > m.limit:
		m.fail("%d open, limit %d", open, m.limit)
	case st.conns.open < 0, st.reach.pendingLogins < m.dials, st.reach.pendingLogins-st.reach.slowLogins > st.settings.MaxParallelLogins, st.queue.waiting < 0, st.conns.closing < 0, st.conns.closing > at[placeClosing]+m.fleet.abortingDedicated:
		m.fail("counts out of range: %+v", *st)
	case !m.noQueue && (st.queue.waiting != m.q.Len() || st.queue.head != m.q.Oldest()):
		m.fail("%d wait by the state's count, %d in fact", st.queue.waiting, m.q.Len())
	}
	for _, d := range st.conns.dials {
		if r := d.req; r != nil && r.Trusted && !r.finished && !d.detached && !d.canceled && st.conns.idle.has(&r.Key) {
			m.fail("session %d waits for a login with an idle connection of its key", r.Session)
		}
	}
	if r := st.queue.head; r != nil && r.Trusted && r.Code.Level == coderisk.None && r.deadline.After(m.now) && st.conns.idle.has(&r.Key) && st.conns.open <= st.limit() && !st.closed && !m.tenants && !m.noQueue {
		m.fail("session %d is first in line with an idle connection of its key", r.Session)
	}
	m.checkSpares()
	m.checkTenantAccounts()
	m.checkLookupRoom()
	m.lastOpen = open
}

// proof is the password that the model's server last accepted for a pool key.
type proof struct {
	digest   Digest
	verified time.Time
}
