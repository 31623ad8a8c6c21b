package bucket

import "time"

// A pinned client may need a second connection before it can release its first, for example a job
// that holds a lock. If every connection were pinned, such clients would deadlock. So the last few
// connections, called the margin, are kept for requests that do not pin.
//
// Some pins never end, and the bucket cannot tell which. A pinning request may therefore use the
// margin once its wait for another connection has timed out. One connection is enough to prevent
// the deadlock, so the rest of the margin is kept only while other requests have to queue.

const (
	maxMargin = 4
	// marginWait is how long a pinning request waits before it may use a margin connection other than the last.
	marginWait = time.Second
	// lastConnectionWait is the longest that a pinning request waits before it may take the last
	// unpinned connection. The wait restarts whenever another pinning request is served.
	// Once every connection is pinned, all other clients are locked out.
	lastConnectionWait = 10 * time.Second
)

// pinMargin decides whether another connection may be pinned.
type pinMargin struct {
	full         bool      // requests that will pin must wait, as of the last call of review
	due          time.Time // when to call review again; zero unless full is set
	openedToPins int       // number of margin connections that have been opened up to pinning requests

	servedAt   time.Time // when a pinning request last got a connection
	releasedAt time.Time // when a pinned connection was last released
	neededAt   time.Time // when a non-pinning request last needed a connection, or pinning ones began to wait
	queuedAt   time.Time // when a non-pinning request was last seen in the queue
}

// pinLoad describes how a node's connections are being used.
type pinLoad struct {
	usable        int  // the connection limit minus the reserve
	pinned        int  // pinned connections, including those being opened for pinning requests
	waiting       int  // pinning requests in the queue
	hasNonPinning bool // non-pinning requests have a connection, or wait for one
}

// marginOf returns how many connections are kept for non-pinning requests. At
// least one connection can always be pinned.
func marginOf(usable int) int { return max(min(1+usable/8, maxMargin, usable-1), 0) }

// review decides whether pinning requests must wait (m.full), and until when (m.due). first is the
// oldest of them. Once it has waited long enough, review opens part or all of the margin to pins.
func (m *pinMargin) review(load pinLoad, first *Request, now time.Time) {
	if load.hasNonPinning || load.waiting == 0 {
		m.neededAt = now
	}
	margin, left := marginOf(load.usable), load.usable-load.pinned
	if left > margin {
		m.openedToPins = 0
	}
	m.full, m.due = false, time.Time{}
	if left <= 0 || left > margin-m.openedToPins { // if all are pinned, the connection limit blocks requests anyway
		return
	}
	long := min(lastConnectionWait, first.deadline.Sub(first.arrived)/2)
	short := min(marginWait, long/2)
	if left > 1 && now.Sub(m.queuedAt) >= short {
		return
	}
	stuckSince := later(first.arrived, m.servedAt)
	due, cede := stuckSince.Add(long), margin
	switch unusedAt := later(stuckSince, m.neededAt).Add(short); {
	case m.releasedAt.Sub(m.neededAt) >= short: // pinned clients are finishing without a second connection
		due = now
	case left > 1:
		due, cede = stuckSince.Add(short), margin-1
	case load.waiting <= 1 && unusedAt.Before(due): // no other client needs the last connection
		due = unusedAt
	}
	if now.Before(due) {
		m.full, m.due = true, due
		return
	}
	m.openedToPins = cede
}

// recordRelease records the end of a lease. If the lease was pinned and lasted at least marginWait,
// the margin closes to pinning requests again. A brief pin leaves the margin open. Otherwise, in a
// pool filled with permanent pins, every brief pin would have to wait for the margin again.
//
// The margin also stays open after the newest pin, if that had the last connection and no other
// pinning request waits. Its client has finished without a second connection, and the other pins
// did not end in that time, so another wait would achieve nothing. load is called only if needed.
func (m *pinMargin) recordRelease(l *Lease, load func() pinLoad, now time.Time) {
	if !l.pinned.Load() {
		m.neededAt = now
		return
	}
	m.releasedAt = now
	if m.openedToPins == 0 || now.Sub(l.servedAt) < marginWait {
		return
	}
	if rest := load(); rest.usable-rest.pinned > 1 || rest.waiting > 0 || l.Granted.Before(m.servedAt) {
		m.openedToPins = 0
	}
}

// recordQueued notes that r joins the queue.
func (m *pinMargin) recordQueued(r *Request, now time.Time) {
	if !r.Pins && !r.Background {
		m.queuedAt = now
	}
}

// recordUnserved closes the margin if a non-pinning request has expired or was canceled in the queue,
// which is how a pool deadlock ends.
func (m *pinMargin) recordUnserved(r *Request) {
	if !r.Pins && !r.Background {
		m.openedToPins = 0
	}
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// Pin records that the lease's client is pinned. The pin counts until Rest is
// called or the lease ends.
func (l *Lease) Pin() { l.pinned.Store(true) }

// TryPin pins the lease before a pinning request runs, unless the pool may be short of unpinned
// connections. If it returns false, the session should release the lease and ask again with
// Request.Pins.
func (l *Lease) TryPin() bool {
	// The governor sets the crowded flag before it counts pins, so either it counts
	// this pin or this check fails.
	if l.pinned.Swap(true) || l.rests == nil || !l.rests.crowded.Load() {
		return true
	}
	l.pinned.Store(false)
	return false
}

// countPinned counts the connections that are pinned, or being opened for a pinning request.
func (cs *connections) countPinned() (n int) {
	for _, l := range cs.leases {
		if l.pinned.Load() {
			n++
		}
	}
	for _, d := range cs.dials {
		if !d.unclaimed() && d.req.Pins {
			n++
		}
	}
	for _, r := range cs.slotRecipients {
		if r.Pins {
			n++
		}
	}
	return n
}

// publishCrowding updates the crowded flag, which makes TryPin fail. The pool is crowded if its
// free connections do not cover the reserve plus the margin. The argument is a number of upcoming
// grants, whose connections count as taken.
func (s *state) publishCrowding(more int) {
	crowded := s.headroom()-more < s.reserveSize()+marginOf(s.clientLimit()-s.reserveSize())
	if flag := &s.conns.rests.crowded; flag.Load() != crowded {
		flag.Store(crowded)
	}
}

// reviewPins decides whether requests that will pin can be served now. The
// argument is such a request that has just arrived and is not queued yet, or nil.
func (s *state) reviewPins(arriving *Request) {
	first, waiting := arriving, len(s.queue.pinning)
	if waiting > 0 {
		first = s.queue.pinning[0]
	}
	if first == nil {
		s.pins.full, s.pins.due = false, time.Time{}
		return
	}
	s.publishCrowding(1)
	load := pinLoad{usable: s.clientLimit() - s.reserveSize(), waiting: waiting}
	if waiting > 0 || s.conns.rests.crowded.Load() { // otherwise too few connections are in use for pins to matter
		load.pinned = s.conns.countPinned()
	}
	load.hasNonPinning = s.queue.waiting > waiting || s.clientLimit()-s.headroom() > load.pinned
	if s.queue.waiting > waiting+len(s.queue.background) {
		s.pins.queuedAt = s.now
	}
	s.pins.review(load, first, s.now)
}

// currentPinLoad counts the pinned connections and the pinning waiters.
func (s *state) currentPinLoad() pinLoad {
	return pinLoad{usable: s.clientLimit() - s.reserveSize(), pinned: s.conns.countPinned(), waiting: len(s.queue.pinning)}
}
