package bucket

import (
	"time"

	"sluice.internal/sluice.git/actors/queue"
)

// next dequeues a request that can be served now, or returns nil.
func (s *state) next() *Request {
	s.pace.next = time.Time{}
	s.updateCatalogProtection(nil)
	s.reviewPins(nil)
	if s.room.waiting > 0 {
		s.countCodeLoad()
	}
	if test := s.waitingTest(); test != nil && s.paused && s.conns.open < s.limit() && !s.blockedBy(test).blocks() {
		return s.dequeueBy(func(*queue.State[*Request]) *Request { return test })
	}
	if s.queue.waiting == 0 || s.room.blocksAll(s.queue.waiting, s.now) || s.halted() {
		return nil
	}
	c := &s.queue.chooser
	if c.state == nil {
		c.init(s)
	}
	switch {
	case !c.hasAnythingToOffer():
		return nil
	case s.backgroundSlotFree() && c.nextBackground() != nil:
		return s.dequeueBy(c.choose)
	case s.onlyBackgroundSlotLeft():
		return nil
	case s.onlyReserveLeft():
		return s.nextForReserve(c.servable)
	}
	return s.dequeueBy(c.choose)
}

// chooser decides which waiter gets an idle connection or a free slot. Normally that is the first
// waiter in the queue.
//
// In a full pool, the first waiter may be unable to use any idle connection, so one must be
// replaced. If the rate limit in replace.go forbids that, a later waiter that can use an idle
// connection goes first.
type chooser struct {
	*state
	mayLogIn bool // there is a slot for a login, and the limits on parallel logins and the login rate allow one
	reusable bool // some idle connection matches the pool key of a waiter

	// These fields cache method values, which would otherwise be allocated for each request.
	choose           func(*queue.State[*Request]) *Request
	servable, reuses func(*Request) bool
}

func (c *chooser) init(s *state) {
	*c = chooser{state: s, choose: c.chooseFrom, servable: c.canServe, reuses: c.canReuse}
}

// hasAnythingToOffer updates c.mayLogIn and c.reusable, and reports whether any
// waiter might be served.
func (c *chooser) hasAnythingToOffer() bool {
	c.mayLogIn = c.hasSlotForLogin() && !c.reach.atLoginLimit(c.settings.MaxParallelLogins) && !c.rateLimited()
	c.reusable = c.queue.groups.match(&c.conns.idle)
	return c.mayLogIn || c.reusable || len(c.queue.background) > 0
}

// hasSlotForLogin reports whether a slot is free, or can be freed by closing an idle connection or a spare.
func (s *state) hasSlotForLogin() bool {
	open, limit := s.conns.open, s.limit()
	return open < limit || open == limit && s.conns.hasReplaceableSlot()
}

// fitsIdle reports whether an idle connection is suitable for the waiter r.
func (c *chooser) fitsIdle(r *Request) bool {
	return c.queue.groups.matched(r.group) && (c.hasIdleFor(r, c.now) || c.idleEquivalent(r, c.now) != nil)
}

// canReuse reports whether r can have an idle connection now.
func (c *chooser) canReuse(r *Request) bool {
	return c.queue.groups.matched(r.group) && !c.blockedBy(r).blocks() && c.fitsIdle(r) // the cheapest test first
}

// canServe reports whether r could be served now, by replacing a connection if
// necessary. A request that cannot be served does not block others.
func (c *chooser) canServe(r *Request) bool {
	return !c.blockedBy(r).blocks() && (c.fitsIdle(r) || c.mayLogIn && c.mayOpen(r))
}

// needsReplacement reports whether a waiter that can be served needs the slot of another pool key's connection.
func (c *chooser) needsReplacement(r *Request) bool {
	if c.conns.open < c.limit() || c.fitsIdle(r) {
		return false
	}
	return c.cachedLoginResponse(r, c.now) == nil && !c.checksInPlace(r)
}

func (c *chooser) chooseFrom(q *queue.State[*Request]) *Request {
	if r := c.nextBackground(); r != nil {
		return r
	}
	first, ok := q.Peek(c.servable, c.now)
	if r := c.urgentLogin(first); r != nil {
		return r
	}
	if !ok || !c.needsReplacement(first) {
		return first
	}
	var rival *Request
	if c.reusable {
		rival, _ = q.Peek(c.reuses, c.now)
	}
	if c.mayReplace(first, rival) || rival == nil && c.blocksStranded(q) {
		return first
	}
	c.queue.keepTurn(q, first, c.now)
	if rival == nil {
		return nil
	}
	// rival is served out of order. Mark one waiter ahead of it as overtaken: the first that could be
	// served and has no mark yet.
	loser, _ := q.Peek(func(r *Request) bool { return r == rival || r.overtakenAt.IsZero() && c.canServe(r) }, c.now)
	if loser != rival {
		loser.overtakenAt = c.now
		c.queue.keepTurn(q, loser, c.now)
	}
	return rival
}

// maxLookAhead limits how many waiters blocksStranded examines.
const maxLookAhead = 16

// blocksStranded reports whether delaying the first waiter would hold up a stranded one. A waiter
// is stranded if only a new login can serve it. Slots are granted in queue order, so the waiters
// ahead of it must then bypass the replacement rate limit.
//
// Each of these waiters needs an idle connection to replace. The search therefore examines only as
// many waiters as there are unreserved idle connections and spares.
func (c *chooser) blocksStranded(q *queue.State[*Request]) (found bool) {
	left := min(c.conns.idle.unreservedCount()+len(c.conns.spares), maxLookAhead)
	q.Peek(func(r *Request) bool {
		if !found && left > 0 && c.canServe(r) {
			left--
			found = c.conns.needsNewLogin(r, c.hasVerifiedLogin(r, c.now))
		}
		return found || left == 0
	}, c.now)
	return found
}
