package bucket

import "time"

// localWait is how long requests in transaction pooling wait for the node's own connections before the
// node asks the fleet for more slots. Moving a slot closes a connection on one node and costs a login
// on another, which takes longer than a short burst lasts.
const localWait = 100 * time.Millisecond

// demand returns how many more slots this node wants from the fleet. It counts one for each request
// that cannot expect a local connection soon. It adds the reserved connections, because those
// requests may not use them. A paused bucket could use only one, for a test.
func (s *state) demand() int {
	kept := s.withheldDemand()
	// Waiters that are blocked by the limit on callers of unread code (wait.CodeShare) count as one, because they could
	// not use more slots.
	waiting := s.queue.waiting - max(s.room.overShare-1, 0)
	switch {
	case s.paused && s.waitingTest() != nil:
		return 1
	case s.paused || s.shortOfDescriptors() || s.queue.waiting == 0 || s.localWaitRemaining() > 0:
		return 0
	case s.reach.serverBreaker.failures > 0: // the server is unreachable, so logins start one at a time
		return 1
	case !s.sharesConnections():
		return kept + waiting
	}
	// Count the requests that have waited for localWait, assuming that they arrived
	// at a steady rate. Asking for slots for the whole queue would leave other nodes
	// short, and they would ask in turn.
	waited := s.now.Sub(s.queue.head.arrived)
	return kept + 1 + int(time.Duration(waiting-1)*(waited-localWait)/waited)
}

// withheldDemand returns the free slots that the node needs before it can serve another waiter.
func (s *state) withheldDemand() int {
	if s.pins.full {
		return s.reservedDemand() + marginOf(s.limit()+len(s.queue.pinning))
	}
	return s.reservedDemand()
}

// reservedDemand returns the slots that the node needs for its reserves, beyond those that it reports as in use.
func (s *state) reservedDemand() int {
	slots := s.reserveSize()
	if s.lastReservedFree() { // reported as in use
		slots--
	}
	if s.room.blocked > 0 && s.backgroundSlots() == 0 || s.lacksBackgroundSlot() {
		slots++ // one more for the connection that is reserved for lookups
	}
	return slots
}

// sharesConnections reports whether the queue's first request could reuse a
// connection that is now in use, and may be released soon.
func (s *state) sharesConnections() bool {
	if s.queue.head == nil || !s.queue.head.Trusted {
		return false
	}
	for _, l := range s.conns.leases {
		if !l.heldLong(s.now) {
			return true
		}
	}
	return false
}

// longLeaseThreshold is the time after which a connection in use is no longer expected to be released soon, as when
// a user has a record open.
const longLeaseThreshold = time.Second

func (l *Lease) heldLong(now time.Time) bool {
	since, _ := l.Held()
	return now.Sub(since) >= longLeaseThreshold && l.phase.Load() != resting
}

// localWaitRemaining returns the time until the queue starts asking other nodes for
// slots.
func (s *state) localWaitRemaining() time.Duration {
	if !s.sharesConnections() {
		return 0
	}
	return max(s.queue.head.arrived.Add(localWait).Sub(s.now), 0)
}

// demandDue is the timer message for the end of localWait. It wakes the governor, which then
// reports its demand for slots.
type demandDue struct{}

func (demandDue) bucketMsg() {}

// demandTimer returns the delay after which the caller must send demandDue, and records that timer
// as started. It returns 0 if no timer is needed or one is already running.
func (s *state) demandTimer() time.Duration {
	if !s.entitlement.governed || s.now.Before(s.demandAt) {
		return 0
	}
	after := s.localWaitRemaining()
	s.demandAt = s.now.Add(after)
	return after
}
