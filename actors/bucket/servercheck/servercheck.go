// Package servercheck decides when a bucket must check that its server responds, and what the responses on
// established connections prove. A check is a handshake without a login, in a free slot. The package does no I/O.
package servercheck

import "time"

const (
	// A check is due when running requests have had no response for minSilence. That time doubles with each check
	// that passes, because the requests are then only slow.
	minSilence = 3 * time.Second
	maxSilence = 48 * time.Second
	// stalledAfter is the silence after which a pool that has no slot for a check counts as stalled.
	stalledAfter = 5 * time.Second
	// uncheckedAfter is how long clients may wait behind one silent request while nothing shows that the server responds.
	// It is the usual command timeout, so their requests are failing by then, even if the server is only slow.
	uncheckedAfter = 30 * time.Second
	// The pause between checks of a failing server is the length of the outage, divided by retryFraction.
	retryFraction = 10
	minRetry      = time.Second
	maxRetry      = 10 * time.Second
	// recentResponse is how long a response shows that requests succeed.
	recentResponse = 10 * time.Second
	// staleFailure is the age at which a later response refutes a failure that no attempt has repeated.
	staleFailure = 5 * time.Second
)

// Pool describes a bucket's connections on one node.
type Pool struct {
	Established int  // connections that are logged in, and not known to be lost
	Running     int  // those of them on which a request is running
	Own         int  // the node's own queries, health checks and closes that await a response
	Queued      int  // clients that wait for a connection
	Connecting  bool // an attempt to connect is in progress, and will show as much as a check
	MayCheck    bool // a check could start now
	// LastResponse returns when an established connection last received data. It is called only in doubt.
	LastResponse func() time.Time
	// PeerStall returns the longest time for which another node's clients have waited without a released connection.
	// It is called only in doubt, and may be nil.
	PeerStall func() time.Duration
}

func (p *Pool) stallsPeer() bool { return p.PeerStall != nil && p.PeerStall() >= stalledAfter }

// Decision is the result of Monitor.Review.
type Decision struct {
	Check     bool // a check is due, whether or not it can start
	Ping      bool // no slot is free for the check, so a health check of an idle connection should replace it
	Answering bool // established connections work, although new ones fail
	Recovered bool // the failure is over
	Stalled   bool // clients wait for a pool that gets no response, and cannot be checked
}

// Monitor holds the evidence about one bucket's server. Its zero value has no doubt.
type Monitor struct {
	lost    bool // a connection has failed, and no attempt to connect has ended since
	changed bool // the address has changed, and no attempt to connect has ended since

	firstFailure, lastFailure time.Time // zero unless the last attempt has failed
	handshakeFailed           bool      // a check can refute the failure

	quietSince time.Time     // since when requests have run without any response; zero if none runs
	patience   time.Duration // the silence after which the next check is due
	ownSince   time.Time     // since when Pool.Own has been positive without any response; zero if it is not
	// uncheckedSince is since when clients have waited for a silent pool that cannot be checked.
	uncheckedSince time.Time
}

// ConnectionLost records that a connection has failed, or that the server has closed it.
func (m *Monitor) ConnectionLost() { m.lost = true }

// AddressChanged records that the bucket has an address that has yet to respond.
func (m *Monitor) AddressChanged() { m.changed = true }

// Pinged records that a connection has passed a health check.
func (m *Monitor) Pinged(now time.Time) { m.uncheckedSince = now }

// Reached records that the server has answered a new connection.
func (m *Monitor) Reached(now time.Time) {
	next := Monitor{}
	if !m.quietSince.IsZero() {
		next.quietSince, next.patience = now, min(2*m.patience, maxSilence)
	}
	*m = next
}

// Failed records a failed attempt to connect. inHandshake means that it has failed before the login.
func (m *Monitor) Failed(inHandshake bool, now time.Time) {
	if m.firstFailure.IsZero() {
		m.firstFailure = now
	}
	m.lastFailure, m.handshakeFailed = now, inHandshake
	m.lost, m.changed = false, false
}

// Review judges the evidence. Call it every second.
func (m *Monitor) Review(p Pool, now time.Time) (d Decision) {
	if !m.firstFailure.IsZero() {
		m.ownSince = time.Time{}
		return m.reviewFailure(p, now)
	}
	silence := m.silence(p, now)
	lostAll := m.lost && p.Established == 0
	d.Check = m.changed || lostAll || silence > 0 && silence >= m.patience
	ignored := m.ownWorkIgnored(p, now)
	othersWait := p.Queued > 0 || silence > 0 && p.stallsPeer()
	isFull := !p.MayCheck && !p.Connecting && othersWait
	if !isFull || silence == 0 || m.uncheckedSince.Before(m.quietSince) {
		m.uncheckedSince = now
	}
	if isFull {
		// One silent request may be a long query, so it needs a second witness, or much more time.
		d.Stalled = ignored || silence >= stalledAfter && p.Running > 1 || now.Sub(m.uncheckedSince) >= uncheckedAfter
		d.Ping = silence > 0 && p.Running == 1 && p.Own == 0
	}
	return d
}

// ownWorkIgnored reports whether the node's own work has waited for stalledAfter without a response on any connection.
func (m *Monitor) ownWorkIgnored(p Pool, now time.Time) bool {
	switch {
	case p.Own == 0:
		m.ownSince = time.Time{}
		return false
	case m.ownSince.IsZero():
		m.ownSince = now
	case now.Sub(m.ownSince) >= stalledAfter:
		if at := p.LastResponse(); at.After(m.ownSince) {
			m.ownSince = at
		}
	}
	return now.Sub(m.ownSince) >= stalledAfter
}

// silence returns how long requests have run without a response on any connection, or 0 if that is below minSilence.
func (m *Monitor) silence(p Pool, now time.Time) time.Duration {
	switch {
	case p.Running == 0:
		m.quietSince = time.Time{}
		return 0
	case m.quietSince.IsZero():
		m.quietSince, m.patience = now, minSilence
	case now.Sub(m.quietSince) >= minSilence:
		if at := p.LastResponse(); at.After(m.quietSince) {
			m.quietSince, m.patience = at, minSilence
		}
	}
	if silence := now.Sub(m.quietSince); silence >= minSilence {
		return silence
	}
	return 0
}

func (m *Monitor) reviewFailure(p Pool, now time.Time) (d Decision) {
	var at time.Time
	if p.Established > 0 {
		at = p.LastResponse()
	}
	age, respondedSince := now.Sub(m.lastFailure), at.After(m.lastFailure)
	mayRefute := m.handshakeFailed && p.MayCheck
	if respondedSince && age >= staleFailure && !mayRefute && !p.Connecting {
		*m = Monitor{}
		return Decision{Recovered: true}
	}
	pause := min(max(m.lastFailure.Sub(m.firstFailure)/retryFraction, minRetry), maxRetry)
	if respondedSince {
		pause = min(pause, staleFailure)
	}
	d.Answering = at.After(m.firstFailure) && now.Sub(at) < recentResponse
	d.Check = m.changed || m.handshakeFailed && age >= pause
	return d
}
