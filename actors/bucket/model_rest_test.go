package bucket

import (
	"maps"
	"slices"
	"time"

	"sluice.internal/sluice.git/actors/bucket/logins"
)

// settle releases the leases one by one until no work is left.
func (m *model) settle() {
	m.pause(false) // a paused bucket, like one without slots, would never serve its waiters
	if m.limit == 0 {
		m.entitle(1, false)
	}
	for i := 0; ; i++ {
		if i > 100_000 {
			m.fail("does not come to rest")
		}
		if m.progress() {
			continue
		}
		if m.st.queue.anyWaiter(func(r *Request) bool { return !r.deadline.After(m.now) }) {
			m.step(m.st.refuseTimedOut(m.now)) // the queue triggers this call in a real bucket
			continue
		}
		if m.hasLockedOutWaiter() { // the last connection that the waiter could use has closed
			m.tick()
			if m.hasLockedOutWaiter() {
				m.fail("a tick has left a request waiting that can never be served")
			}
			continue
		}
		if m.st.queue.anyWaiter(m.awaitsSecondAttempt) {
			m.now = m.now.Add(time.Second)
			m.tick()
			continue
		}
		m.checkQuiescent()
		if !m.anyLeaseBack() {
			break
		}
	}
	st := m.st
	if st.queue.waiting != 0 || len(st.pending) != 0 || len(st.conns.leases) != 0 || m.q.Len() != 0 && !m.noQueue {
		m.fail("at rest with %d waiting, %d pending, %d leases, %d queued", st.queue.waiting, len(st.pending), len(st.conns.leases), m.q.Len())
	}
	for id, c := range m.clients {
		if c.answers == 0 && !c.stopped {
			m.fail("session %d was never answered", id)
		}
	}
	m.step(st.shut())
	for m.progress() {
	}
	if st.conns.open != 0 {
		m.fail("%d open after all was shut", st.conns.open)
	}
}

func (m *model) hasLockedOutWaiter() bool {
	connected := m.st.conns.hasKey()
	return m.st.queue.anyWaiter(func(r *Request) bool { return m.st.lockedOut(r, connected) })
}

// awaitsSecondAttempt reports whether r waits for the pause after its database has rejected its password once.
func (m *model) awaitsSecondAttempt(r *Request) bool {
	p, digest := m.st.loginPermission(r)
	return p == logins.Later && m.st.lockout.AwaitsSecondAttempt(digest, r.Key.Database)
}

func (m *model) anyLeaseBack() bool {
	for _, id := range slices.Sorted(maps.Keys(m.clients)) {
		if c := m.clients[id]; c.lease != nil && !c.returned {
			if c.stopped {
				m.fail("the lease of session %d, which stopped, is still out", id)
			}
			m.giveBack(c)
			return true
		}
	}
	return false
}

// servable reports whether any waiter could be served.
func (m *model) servable() bool {
	st := m.st
	slot := !st.rateLimited() && (st.conns.open < m.limit || st.conns.idle.unreservedCount()+len(m.spares.open) > 0)
	return st.queue.anyWaiter(func(r *Request) bool {
		return !st.atTenantLimit(r) && (st.hasIdleFor(r, m.now) || slot && st.mayOpen(r))
	})
}

// checkQuiescent checks that, with no work in progress, no request waits for capacity that is available.
func (m *model) checkQuiescent() {
	st := m.st
	free := !m.paused && (st.conns.open < m.limit || st.conns.open == m.limit && st.conns.idle.len()+len(m.spares.open) > 0)
	// A request whose password is revoked can only wait for a connection with its key.
	mayLogIn := st.queue.anyWaiter(func(r *Request) bool {
		p, _ := st.loginPermission(r)
		return p != logins.Never && !m.awaitsSecondAttempt(r)
	})
	if m.q.Len() > 0 && !st.closed && free && st.reach.pendingLogins-st.reach.slowLogins < st.settings.MaxParallelLogins && (mayLogIn && !m.tenants || m.servable()) {
		m.fail("%d wait although %d of %d are open and %d idle", m.q.Len(), st.conns.open, m.limit, st.conns.idle.len())
	}
	if f := m.fleet.forcedTo; f >= 0 && st.conns.open > f {
		m.fail("%d open at rest, forced down to %d", st.conns.open, f)
	}
}
