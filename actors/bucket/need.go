package bucket

import "time"

// Needed reports whether the bucket has a Claim on the connection. If not, the bucket calls wake when a request, a
// lookup, a pause or another node needs a connection. wake must not block.
func (l *Lease) Needed(now time.Time, wake func()) bool {
	// The governor publishes its claim before it looks for callbacks, so either Needed sees the claim or the
	// governor sees wake.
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

// publishContention updates the flag that Lease.Contended reads.
func (s *state) publishContention() {
	if wait := s.queue.waiting > len(s.queue.background); s.conns.rests.clientsWaiting.Load() != wait {
		s.conns.rests.clientsWaiting.Store(wait)
	}
}
