package bucket

import (
	"time"

	"sluice.internal/sluice.git/limits/leasetime"
)

// turnover tracks how the node's connections serve its waiting requests. From that, the fleet learns which slots turn
// over, and which node should get the next one.
type turnover struct {
	leaseTime leasetime.Estimate // of the clients' leases that ended while requests waited
	servedAt  time.Time          // when a client's request last got a connection
}

func (t *turnover) recordGrant(l *Lease) {
	if !l.background {
		t.servedAt = l.Granted
	}
}

// recordRelease ignores a lease that ends while nothing waits. Most of those rest instead, so the others are no sample.
func (t *turnover) recordRelease(l *Lease, waiting int, now time.Time) {
	if waiting > 0 && !l.background {
		since, _ := l.Held()
		t.leaseTime.Add(now.Sub(since))
	}
}

// isFixed reports whether l has lasted so much longer than most leases that no waiter can expect its connection.
func (t *turnover) isFixed(l *Lease, now time.Time) bool {
	since, _ := l.Held()
	return now.Sub(since) >= t.leaseTime.Patience() && l.phase.Load() != resting
}

// unservedSince returns the value for Usage.Unserved. A login for a request counts as serving it. So does a slot that the
// waiters may use and do not, because they then wait for something that no further slot would change.
func (s *state) unservedSince(oldest time.Time, inUse int) time.Time {
	if s.limit()-inUse > s.withheldDemand() {
		return time.Time{}
	}
	since := later(oldest, s.turnover.servedAt)
	for _, d := range s.conns.dials {
		if !d.unclaimed() && !d.req.Background {
			since = later(since, d.began)
		}
	}
	return since
}
