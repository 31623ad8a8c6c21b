package bucket

import "time"

// The reserve is a part of the limit that requests get only while the bucket is stalled. A client
// that holds a lock and needs a second connection then gets one, although all others wait for
// its lock. The server cannot detect that deadlock.

// stallAfter is how long a request must wait, with nothing completing, before the reserve is used.
const stallAfter = 2 * time.Second

// stall detects that no request on an unreserved connection completes, which
// unlocks the reserved connections.
type stall struct {
	active      bool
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
	return max(min(s.entitled.share(s.settings.Reserve, s.settings.Limit), s.limit()-1), 0)
}

// headroom returns how many more requests can get a connection within the limit.
func (s *state) headroom() int {
	return s.limit() - len(s.conns.leases) - (len(s.conns.dials) - s.conns.unclaimedDials) - len(s.conns.slotRecipients)
}

// onlyReserveLeft reports whether the next request would use the reserve.
func (s *state) onlyReserveLeft() bool {
	reserved := s.reserveSize()
	return reserved > 0 && s.headroom() <= reserved
}

// blockedByReserve reports whether r must wait because only the reserve is left. The last of
// several reserved connections is for a process that already holds a connection, as it may be
// blocking the others.
func (s *state) blockedByReserve(r *Request) bool {
	if !s.onlyReserveLeft() {
		return false
	}
	return !s.stall.active || s.headroom() == 1 && s.reserveSize() > 1 && s.oldestLeases()[r.Process] == 0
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

// nextForReserve takes the request that is to use the reserve out of the queue. A blocker got its
// connection before the clients that it blocks, so the process with the oldest lease comes first.
func (s *state) nextForReserve(servable func(*Request) bool) *Request {
	if !s.stall.active || s.headroom() <= 0 {
		return nil
	}
	var first *Request
	oldest := s.oldestLeases()
	for _, r := range s.queuedRequests() {
		if id := oldest[r.Process]; id != 0 && (first == nil || id < oldest[first.Process]) && servable(r) {
			first = r
		}
	}
	if first != nil {
		return s.dequeue(func(r *Request) bool { return r == first })
	}
	if s.headroom() == 1 && s.reserveSize() > 1 {
		return nil
	}
	return s.dequeue(servable)
}

// checkStall detects the start or end of a stall. It is called at each tick.
func (s *state) checkStall(now time.Time) {
	switch head := s.queue.head; {
	case !s.onlyReserveLeft():
		s.stall.active = false
	case !s.stall.active && head != nil && now.Sub(head.arrived) >= stallAfter && now.Sub(s.stall.completedAt) >= stallAfter:
		s.stall.active, s.stall.lastLease = true, s.conns.nextID
	}
}
