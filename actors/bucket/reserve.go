package bucket

import "time"

// The reserve breaks a deadlock that the server cannot detect. An application holds a lock on one
// connection and needs a second connection to finish. Meanwhile, all other connections wait for
// that lock. The bucket therefore keeps a few connections of its limit in reserve, and grants them
// only during a stall.

// stallAfter is how long a request must wait, with nothing completing, before the reserve is used.
const stallAfter = 2 * time.Second

// stall tracks whether the bucket is stalled: requests are waiting, and none completes on an
// unreserved connection. Only a stalled bucket grants its reserved connections.
type stall struct {
	active      bool
	servedAgain bool      // the reserve has served a process that already held a connection
	lastLease   uint64    // ID of the newest lease when the stall began
	completedAt time.Time // when a request on an unreserved connection last completed
}

// recordCompletion records the end of a lease. Requests on reserved connections do not end a stall.
func (st *stall) recordCompletion(l *Lease, now time.Time) {
	if !st.active || l.ID <= st.lastLease {
		*st = stall{completedAt: now}
	}
}

// reserveSize returns this node's share of Settings.Reserve. It always leaves at
// least one connection unreserved.
func (s *state) reserveSize() int {
	if s.settings.Reserve == 0 {
		return 0
	}
	return max(min(s.entitlement.share(s.settings.Reserve, s.settings.Limit), s.clientLimit()-1), 0)
}

// assigned returns how many connections are leased, or are being opened for a request.
func (cs *connections) assigned() int {
	return len(cs.leases) + len(cs.dials) - cs.unclaimedDials + len(cs.slotRecipients)
}

// headroom returns how many more clients can get a connection within the limit.
func (s *state) headroom() int {
	free := s.limit() - s.conns.assigned()
	if s.backgroundSlotFree() {
		free--
	}
	return free
}

// onlyReserveLeft reports whether the next request would use the reserve.
func (s *state) onlyReserveLeft() bool {
	reserved := s.reserveSize()
	return reserved > 0 && s.headroom() <= reserved
}

// blockedByReserve reports whether r must wait because only reserved connections are left. They are
// granted only during a stall, and the last one may be kept for a client process that already
// holds a connection; see lastreserved.go.
func (s *state) blockedByReserve(r *Request) bool {
	if !s.onlyReserveLeft() || s.mayUseBackgroundSlot(r) {
		return false
	}
	return !s.stall.active || s.headroom() == 1 && s.keepsLastReserved() && s.oldestLeases()[r.Process] == 0
}

// oldestLeases returns the id of the oldest lease of each identified client process.
func (s *state) oldestLeases() map[uint32]uint64 {
	oldest := map[uint32]uint64{}
	for _, l := range s.conns.leases {
		if id := oldest[l.process]; l.process != 0 && (id == 0 || l.ID < id) {
			oldest[l.process] = l.ID
		}
	}
	return oldest
}

// nextForReserve dequeues the request that gets a reserved connection, or returns nil. It prefers
// the client process with the oldest lease. That process is the likely head blocker, because a
// blocker gets its connection before the clients that it blocks. Within a process, requests that
// begin a transaction come last: they are probably other threads, which would keep the reserve and then
// need a second connection themselves.
func (s *state) nextForReserve(servable func(*Request) bool) *Request {
	if !s.stall.active || s.headroom() <= 0 {
		return nil
	}
	var first *Request
	oldest := s.oldestLeases()
	for _, r := range s.queuedRequests() {
		id := oldest[r.Process]
		betterInProcess := first != nil && r.Process == first.Process && first.Begins && !r.Begins
		better := first == nil || id < oldest[first.Process] || betterInProcess
		if id != 0 && better && servable(r) {
			first = r
		}
	}
	if first != nil {
		s.stall.servedAgain = true
		return s.dequeue(func(r *Request) bool { return r == first })
	}
	if s.headroom() == 1 && s.keepsLastReserved() {
		return nil
	}
	return s.dequeue(servable)
}

// checkStall detects the start or end of a stall. It is called at each tick.
func (s *state) checkStall(now time.Time) {
	switch {
	case !s.onlyReserveLeft():
		s.stall.active = false
	case !s.stall.active && s.stalledAt(now):
		s.stall = stall{active: true, lastLease: s.conns.nextID, completedAt: s.stall.completedAt}
	}
}

// stalledAt reports whether a request has waited for stallAfter, with none completing.
func (s *state) stalledAt(now time.Time) bool {
	head := s.queue.head
	return head != nil && now.Sub(head.arrived) >= stallAfter && now.Sub(s.stall.completedAt) >= stallAfter
}
