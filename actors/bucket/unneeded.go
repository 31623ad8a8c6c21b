package bucket

import (
	"time"

	"sluice.internal/sluice.git/actors/bucket/holding"
	"sluice.internal/sluice.git/actors/bucket/logins"
	"sluice.internal/sluice.git/actors/bucket/poolsize"
	"sluice.internal/sluice.git/backend"
)

// In transaction pooling, each client prefers its last connection. Clients that take turns therefore keep every
// connection from reaching MaxIdleTime, although a few could serve them all. So a pool key keeps only as many
// connections as it needs at the same time. Package poolsize determines that number.
//
// Session pooling always takes the most recently used connection, so its unneeded connections reach MaxIdleTime.

// keyNeeds has an entry for each pool key of transaction pooling that has been leased and still has a connection.
type keyNeeds map[backend.Key]*keyNeed

type keyNeed struct {
	meter  holding.Meter
	size   poolsize.Estimator
	digest Digest // the credentials of the latest request
	open   int    // a counter for keyNeeds.tick
}

// recordGrant counts the lease that r has got.
func (n keyNeeds) recordGrant(l *Lease, r *Request) {
	if l.Conn == nil || !l.Conn.Key.Transaction {
		return
	}
	need := n[l.Conn.Key]
	if need == nil {
		need = new(keyNeed)
		n[l.Conn.Key] = need
	}
	need.digest = r.Digest
	l.Holding.Measure(&need.meter)
}

func (n keyNeeds) tick(cs *connections, now time.Time, idleTimeout time.Duration) {
	for c := range cs.inUse() {
		if need := n[c.Key]; need != nil {
			need.open++
		}
	}
	for key, need := range n {
		if idle := cs.idle.byKey[key]; idle != nil {
			need.open += len(idle.conns)
		}
		if need.open == 0 {
			delete(n, key)
		}
		need.size.Add(poolsize.Sample{At: now, Open: need.open, Peak: need.meter.TakePeak()}, idleTimeout)
		need.open = 0
	}
}

// closeUnneeded closes the idle connections that their pool keys do not need, but keeps MinIdle.
// Those that have been idle longest go first, because their clients are the least likely to return.
//
// A connection that is younger than MaxIdleTime stays. Recurring bursts therefore cost at most one login per connection
// in that time.
func (s *state) closeUnneeded() (out []effect) {
	if s.settings.MaxIdleTime <= 0 {
		return nil
	}
	for _, c := range s.conns.idle.oldestFirst() {
		need := s.needs[c.Key]
		if need == nil || need.size.Unneeded() == 0 || s.now.Sub(c.Born) < s.settings.MaxIdleTime {
			continue
		}
		if s.conns.idle.len() > s.settings.MinIdle && s.couldReopen(c, need.digest) {
			need.size.RecordClose()
			s.conns.idle.remove(c)
			out = append(out, s.close(c, "max_idle_time"))
		}
	}
	return out
}

// couldReopen reports whether the node still has credentials for another connection like c. Without them, the
// connected clients must manage with the open connections, also when their need rises again.
func (s *state) couldReopen(c *backend.Conn, digest Digest) bool {
	permission, _ := s.loginPermission(&Request{Key: c.Key, Digest: digest, Trusted: true})
	return permission != logins.Never && !irreplaceable(c, s.now)
}
