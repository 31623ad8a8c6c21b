package bucket

import "time"

// Some idle clients can release their connection only at the cost of a round trip, for example if their
// transaction has only read. They do so while connections are scarce. Scarcity begins when half of the
// pool is still free, so that requests rarely wait for that round trip.

// scarcityDuration is how long connections count as scarce after publishScarcity last found a shortage.
// Without this delay, a steady load would keep filling half of the pool and releasing all of it at once.
const scarcityDuration = 10 * time.Second

// Scarce reports whether an idle client should release the connection if it can. If it returns false, the
// bucket calls wake when connections become scarce. wake must not block.
func (l *Lease) Scarce(now time.Time, wake func()) bool {
	// The governor sets the flag before it looks for callbacks, so either Scarce sees the flag or the
	// governor sees wake.
	l.onScarce.Store(&wake)
	return l.Claim(now) == Revoking || l.rests == nil || l.rests.scarce.Load()
}

// Needed reports whether the bucket has a Claim on the connection. If not, the bucket calls wake when a request, a
// lookup, a pause or another node needs a connection. wake must not block.
func (l *Lease) Needed(now time.Time, wake func()) bool {
	if l.Claim(now) == Unclaimed { // a callback that stayed would be called in every turn of a busy bucket
		l.onNeeded.Store(&wake)
		l.rests.needAwaited.Store(true)
	}
	return l.Claim(now) != Unclaimed
}

// announceNeed calls the callbacks of Lease.Needed. It visits the leases only if one of them has a callback.
func (s *state) announceNeed() {
	if !s.conns.rests.needAwaited.Load() {
		return
	}
	s.conns.rests.needAwaited.Store(false)
	for _, l := range s.conns.leases {
		if wake := l.onNeeded.Swap(nil); wake != nil {
			(*wake)()
		}
	}
}

// Contended reports whether other clients, or a pause, wait for the bucket's connections.
func (l *Lease) Contended(now time.Time) bool {
	return l.Claim(now) == Revoking || l.rests != nil && l.rests.clientsWaiting.Load()
}

// publishScarcity updates the flags that Lease.Scarce and Lease.Contended read.
func (s *state) publishScarcity(now time.Time) {
	if wait := s.queue.waiting > len(s.queue.background); s.conns.rests.clientsWaiting.Load() != wait {
		s.conns.rests.clientsWaiting.Store(wait)
	}
	needed := s.queue.waiting > 0 || s.paused || s.closed || len(s.vacancies.vacant) > 0
	if needed || 2*s.headroom() < s.clientLimit() {
		s.scarceUntil = now.Add(scarcityDuration)
	}
	scarce := now.Before(s.scarceUntil)
	if s.conns.rests.scarce.Load() == scarce {
		return
	}
	s.conns.rests.scarce.Store(scarce)
	if !scarce {
		return
	}
	for _, l := range s.conns.leases {
		if wake := l.onScarce.Swap(nil); wake != nil {
			(*wake)()
		}
	}
}
