package usage

import (
	"time"

	"sluice.internal/sluice.git/actors/bucket"
	backends "sluice.internal/sluice.git/backend"
)

// Backend describes the backend that a client has.
type Backend struct {
	SPID   uint16
	Warm   bool          // the backend was reused from the pool
	Waited time.Duration // how long the client waited for the backend
	Held   time.Duration // how long the client has had the backend
}

// backend holds the client's current lease, and the wait and usage times of earlier leases.
type backend struct {
	since  time.Duration // when the client got the backend
	waited time.Duration

	pending   leaseCost     // cost not yet added to the Account
	flushedAt time.Duration // when the pending cost was last flushed; 0 means never

	spid           uint16
	place          backends.PlaceID
	leases         uint8 // number of leases in the pending cost; at most flushCount
	attached       bool
	warm           bool
	chargeOnDetach bool // Detach must add the current lease's times to the Account
	closed         bool // the Meter is closed, so no later flush will happen
}

type leaseCost struct{ waited, held time.Duration }

// Attach records that the client has a backend from now on. Detach adds the lease's times to the Account.
func (m *Meter) Attach(l *bucket.Lease) { m.attach(l, l.Conn, true) }

// AttachForSession is Attach for a lease that outlives the client's connection. The lease's owner
// must account for it with ChargeLease. c is the lease's connection, which a dedicated lease does not have itself.
func (m *Meter) AttachForSession(l *bucket.Lease, c *backends.Conn) { m.attach(l, c, false) }

func (m *Meter) attach(l *bucket.Lease, c *backends.Conn, charged bool) {
	granted, waited := l.Held()
	since := m.age(granted)
	var spid uint16
	var place backends.PlaceID
	if c != nil {
		spid, place = c.SPID, c.Place
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	b := &m.backend
	b.attached = true
	b.chargeOnDetach = charged
	b.warm = l.Warm
	b.spid = spid
	b.place = place
	b.since = since
	b.waited = waited
}

// Attached reports whether the client has a backend.
func (m *Meter) Attached() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.backend.attached
}

// Lease records when a client asked for its backend, when it got it, and where the backend leads.
type Lease struct {
	Asked, Granted time.Time
	Place          backends.PlaceID
}

// Lease returns the times of the backend that the client has, or zero if it has none.
func (m *Meter) Lease() Lease {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.backend.attached {
		return Lease{}
	}
	granted := m.account.Born().Add(m.backend.since)
	return Lease{Asked: granted.Add(-m.backend.waited), Granted: granted, Place: m.backend.place}
}

// Detach records that the client has no backend any more.
func (m *Meter) Detach(at time.Time) {
	now := max(m.age(at), 1)
	var owed leaseCost
	var due bool
	m.mu.Lock()
	b := &m.backend
	if b.attached && b.chargeOnDetach {
		b.pending.waited += b.waited
		b.pending.held += now - b.since
		b.leases++
		if b.leases >= flushCount || b.flushedAt == 0 || b.closed || now-b.flushedAt >= flushAfter {
			owed, due = b.flush(now)
		}
	}
	b.attached = false
	m.statement.release(now)
	m.statement.forgetBlame()
	m.mu.Unlock()
	if due {
		m.account.AddLeases(owed.waited, owed.held)
	}
}

// ChargeLease adds the times of a lease that ends now to the Account. It is for leases that Detach
// does not account for.
func (m *Meter) ChargeLease(l *bucket.Lease) { m.account.AddLeases(l.Waited, time.Since(l.Granted)) }

// flush returns and clears the cost that has not been added to the Account; ok is false if there is
// none.
func (b *backend) flush(now time.Duration) (owed leaseCost, ok bool) {
	owed, ok = b.pending, b.leases > 0
	b.pending = leaseCost{}
	b.leases = 0
	b.flushedAt = now
	return owed, ok
}
