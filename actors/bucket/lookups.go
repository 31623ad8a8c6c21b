package bucket

import (
	"time"

	"sluice.internal/sluice.git/internal/coderisk"
	"sluice.internal/sluice.git/internal/wait"
)

// This file applies the rules of package coderisk, which keep connections available for lookups of
// stored code, to the requests in the queue.

const (
	// codeReviewInterval is how often blocked waiters are reviewed. Polling is needed because the governor gets no
	// message when a Lease.Code changes or the backlog of lookups shrinks.
	codeReviewInterval = 100 * time.Millisecond
	// codeStallAfter is how long clients may keep all connections but one before the pool counts as stalled.
	codeStallAfter = time.Second
	// preloadInterval limits how often a pool that is not stalled asks a session to read its database's
	// code in advance. A busy pool with many tenants would otherwise do so at every release.
	preloadInterval = 250 * time.Millisecond
	// minCodeWait is the minimum queue timeout of a request that arrives blocked by these rules. A short timeout is
	// meant for a busy server, and must not fail a request that waits although a connection is free.
	minCodeWait = 3 * time.Second
)

// codeWait is the part of a Request that lookupRoom manages.
type codeWait struct {
	onHeld         func(wait.Reason) // a copy of Acquire.Held
	notifiedReason wait.Reason       // the argument of the last call of onHeld
	heldReason     wait.Reason       // the coderisk rule that blocked the request at the last review; "" if none did
	withdrew       bool              // the session has withdrawn the request in order to replace it
}

// lookupRoom decides which waiters must leave connections to lookups.
type lookupRoom struct {
	load      coderisk.Load
	lastSince time.Time // since when load.AtLast has been true; zero if it is not

	waiting    int // waiters whose Request.Code level is not coderisk.None
	unprepared int // those waiters that cannot have the last connection, even during a stall

	// blocked is the number of waiters that a rule blocked at the last review. overShare is how many of them wait
	// because callers of unread code have used up their share of the pool (wait.CodeShare).
	blocked, overShare int
	holdsThen          int // load.Holds at the last review
	reviewAt           time.Time
	due                time.Time // reviewAt, or zero if no review is needed
	preloadAt          time.Time // when the next session may be asked to read code in advance
}

// count recomputes m.load from the leases, dials and slot transfers. pool is the number of the node's connections.
func (m *lookupRoom) count(cs *connections, pool int, now time.Time) {
	m.load.Reset(pool)
	for _, l := range cs.leases {
		m.load.AddLease(&l.Code, l.pinned.Load())
	}
	for _, d := range cs.dials {
		if !d.unclaimed() {
			m.load.AddRequest(&d.req.Code, d.req.Pins)
		}
	}
	for _, r := range cs.slotRecipients {
		m.load.AddRequest(&r.Code, r.Pins)
	}
	switch {
	case !m.load.AtLast():
		m.lastSince = time.Time{}
	case m.lastSince.IsZero():
		m.lastSince = now
	default:
		m.load.Stalled = now.Sub(m.lastSince) >= codeStallAfter
	}
}

// blocksAll reports whether all n waiters are known to be blocked, so that the queue need not be searched.
func (m *lookupRoom) blocksAll(n int, now time.Time) bool {
	shareStillUsed := m.load.Holds >= m.holdsThen && now.Before(m.reviewAt)
	return m.unprepared == n && m.load.AtLast() || m.overShare == n && shareStillUsed
}

// track counts r when it joins the queue (1) or leaves it (-1).
func (m *lookupRoom) track(r *Request, by int) {
	if r.Code.Level == coderisk.None {
		return
	}
	m.waiting += by
	if r.Code.Level >= coderisk.Unprepared && !r.Code.Lends {
		m.unprepared += by
	}
	if r.heldReason != "" {
		m.blocked += by
	}
	if r.heldReason == wait.CodeShare {
		m.overShare += by
	}
}

// blockingRule returns the rule that makes r wait, or "". free means that a connection is free. If none is, only
// wait.CodeShare is returned: the other rules reserve the last free connection, so they are not the cause.
func (m *lookupRoom) blockingRule(r *Request, free bool) wait.Reason {
	if why := m.load.Blocks(&r.Code); free || why == wait.CodeShare {
		return why
	}
	return ""
}

// heldReason returns the coderisk rule that alone keeps the waiter r from being served, or "". In an outage, such a
// rule can keep r from trying the server again.
func (s *state) heldReason(r *Request) wait.Reason {
	if r.Code.Level == coderisk.None {
		return ""
	}
	rule := s.room.blockingRule(r, s.headroom() > 0)
	if rule != s.blockedBy(r).reason || s.reach.outageFor(r) != nil && !s.mayOpen(r) {
		return ""
	}
	return rule
}

// review records why each waiter is blocked, if that is due. It notifies the sessions that can end
// their wait by reading code.
func (m *lookupRoom) review(s *state) (out []effect) {
	m.due = m.reviewAt
	if s.now.Before(m.reviewAt) {
		return nil
	}
	var oldest *Request
	notify := func(r *Request) {
		out, r.notifiedReason = append(out, doNotifyHeld{r.onHeld, r.heldReason}), r.heldReason
	}
	for _, r := range s.pending {
		if !r.queued || r.Code.Level == coderisk.None || r.expired(s.now) {
			continue
		}
		m.track(r, -1)
		s.recordWaitReason(r)
		m.track(r, 1)
		if r.heldReason == "" {
			continue
		}
		m.due = s.now.Add(codeReviewInterval)
		switch prepares := r.Code.Level == coderisk.Unprepared && r.heldReason == wait.LastForCalls; {
		case r.onHeld == nil, r.notifiedReason == r.heldReason:
		case r.Code.Level == coderisk.Unread, r.heldReason == wait.LastForLookup, prepares && m.load.Stalled:
			notify(r)
		case prepares && (oldest == nil || r.order < oldest.order):
			oldest = r
		}
	}
	if oldest != nil && !s.now.Before(m.preloadAt) {
		m.preloadAt = s.now.Add(preloadInterval)
		notify(oldest)
	}
	if !m.due.After(s.now) {
		m.due = time.Time{}
	}
	m.reviewAt, m.holdsThen = s.now.Add(codeReviewInterval), m.load.Holds
	return out
}

// doNotifyHeld calls a request's Acquire.Held.
type doNotifyHeld struct {
	held func(wait.Reason)
	why  wait.Reason
}

func (doNotifyHeld) effect() {}

// countCodeLoad recounts how many connections clients keep, for the coderisk rules. A node with fewer than two slots
// counts as having two, because a waiting lookup makes it ask the fleet for another.
func (s *state) countCodeLoad() {
	s.publishCrowding(1) // before counting, so that a concurrent TryKeep is either counted or fails
	s.room.count(&s.conns, max(s.limit(), min(2, s.settings.Limit)), s.now)
}

// TryKeep sets l.Code for a request that may keep the connection until stored code is read, unless the pool may be
// short of connections for lookups. If it returns false, the session should release the lease and ask again with
// Request.Code.
func (l *Lease) TryKeep(u coderisk.Use) bool {
	l.Code.Set(u)
	if u.Level == coderisk.None || u.Lends || l.rests == nil || !l.rests.crowded.Load() {
		return true
	}
	l.Code.Set(coderisk.Use{})
	return false
}

// takePlace gives r the place in the queue of the request that it replaces. If that one was still
// waiting, r also gets its deadline.
func (r *Request) takePlace(now time.Time) {
	old := r.Replaces
	r.Replaces, r.order = nil, old.order
	if old.withdrew {
		r.arrived = old.arrived
		r.deadline = old.deadline
		r.waited = now.Sub(old.arrived)
		r.waitReason = old.waitReason
	}
}

// withdrawToReplace ends the wait of a queued request whose session will send another in its place.
func (s *state) withdrawToReplace(r *Request) []effect {
	if s.pending[r.Session] != r || !r.queued {
		return nil
	}
	r.withdrew = true
	return s.refuse(r, coderisk.ErrChanged)
}
