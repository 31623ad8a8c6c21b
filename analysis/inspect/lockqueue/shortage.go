package lockqueue

import "time"

const (
	// shortageMemory is how long a pool counts as short after a wait for a connection. A nearly full pool has brief
	// waits that a sample would miss, and other nodes report theirs only every second.
	shortageMemory = 2 * time.Second
	// lastingWait is longer than a node usually waits for a free slot of its fleet.
	lastingWait = 500 * time.Millisecond
)

// shortage decides whether a pool is short of connections. A wait alone does not show that: it may be for a login, for a
// tenant's limit, or for a slot that another node does not use.
type shortage struct {
	waitingSince time.Time // zero unless a client or the fleet waits now
	wasAtLimit   bool      // a wait since the last sample has been due to the node's slots
	until        time.Time
}

func (s *shortage) setWaiting(waiting, atLimit bool, now time.Time) {
	s.wasAtLimit = s.wasAtLimit || waiting && atLimit
	if !waiting {
		s.waitingSince = time.Time{}
	} else if !s.isWaiting() {
		s.waitingSince = now
	}
}

func (s *shortage) isWaiting() bool { return !s.waitingSince.IsZero() }

// sample must be called periodically while it returns true.
func (s *shortage) sample(atLimit, nearlyFull bool, now time.Time) (again bool) {
	limited := s.isWaiting() && atLimit
	if (limited || s.wasAtLimit) && nearlyFull || limited && now.Sub(s.waitingSince) >= lastingWait {
		s.renew(now)
	}
	again, s.wasAtLimit = s.wasAtLimit || s.isWaiting(), false
	return again
}

func (s *shortage) renew(now time.Time) { s.until = now.Add(shortageMemory) }

func (s *shortage) existsAt(now time.Time) bool { return now.Before(s.until) }
