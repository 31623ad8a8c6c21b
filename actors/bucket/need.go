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

// busyMemory is how long a pool counts as busy after a client has found it full.
const busyMemory = 5 * time.Second

// InBusyPool reports whether a client has recently found no free connection, so that the next one probably will too.
func (l *Lease) InBusyPool(now time.Time) bool {
	if l.rests == nil {
		return false
	}
	until := l.rests.busyUntil.Load()
	return until != nil && now.Before(*until)
}

// publishContention updates what Lease.Contended and Lease.InBusyPool read.
func (s *state) publishContention(now time.Time) {
	rests, wait := s.conns.rests, s.queue.waiting > len(s.queue.background)
	if rests.clientsWaiting.Load() != wait {
		rests.clientsWaiting.Store(wait)
	}
	isFull := s.conns.open >= s.limit() && s.conns.idle.len() == 0 && len(s.conns.dials) == 0
	if until := rests.busyUntil.Load(); wait && isFull && (until == nil || until.Sub(now) < busyMemory-time.Second) {
		rests.busyUntil.Store(new(now.Add(busyMemory)))
	}
}
