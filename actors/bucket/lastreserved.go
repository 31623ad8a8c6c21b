package bucket

import "slices"

// Blocked requests can use up the reserve too. So its last connection is kept for a client process that already
// holds a connection, and may be the head blocker. See also retain.go.

// keepsLastReserved reports whether the last reserved connection is kept. A reserve of one connection is for any
// request. But a node's share can be that small merely because it has few slots, so it stays kept once the node
// retains it, or once a process has needed it in this stall.
func (s *state) keepsLastReserved() bool {
	size := s.reserveSize()
	needed := s.entitlement.retainsReserve || s.stall.active && s.stall.servedAgain
	return size > 1 || size == 1 && s.settings.Reserve > 1 && needed
}

// clientConns returns how many connections clients hold, or are about to get.
func (s *state) clientConns() int {
	n := s.conns.assigned()
	if s.conns.servesBackground() {
		n--
	}
	return n
}

// lastReservedFree reports whether the last reserved connection is unused, and a client could come to need it.
func (s *state) lastReservedFree() bool {
	return s.keepsLastReserved() && s.headroom() > 0 && s.clientConns() > 0
}

// lacksReserve reports whether, during a stall, a client process that holds a connection is queued for another one.
// That process may be the head blocker, so the node needs a slot for it before any other request does.
//
// The node claims such a slot for one process at a time. Otherwise, programs whose threads all block would use up
// the reserve of the whole fleet.
func (s *state) lacksReserve() bool {
	if s.settings.Reserve == 0 || s.paused || !s.stalledAt(s.now) {
		return false
	}
	oldest := s.oldestLeases()
	if s.stallHasExtraLease(oldest) {
		return false
	}
	return slices.ContainsFunc(s.queuedRequests(), func(r *Request) bool {
		holdsConnection := oldest[r.Process] != 0
		return holdsConnection && !r.Pins
	})
}

// stallHasExtraLease reports whether a process still holds a connection that it got during the current stall, in
// addition to an older one. oldest is the result of oldestLeases.
func (s *state) stallHasExtraLease(oldest map[uint32]uint64) bool {
	if !s.stall.active {
		return false
	}
	for _, l := range s.conns.leases {
		isExtra := l.process != 0 && l.ID != oldest[l.process]
		if isExtra && l.ID > s.stall.lastLease {
			return true
		}
	}
	return false
}
