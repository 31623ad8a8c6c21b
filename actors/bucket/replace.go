package bucket

import (
	"cmp"
	"time"
)

// In a full bucket, a request may be unable to use any of the idle connections. The bucket can then
// replace one: it closes the connection and logs in with the request's pool key. The slot serves
// nobody meanwhile, so frequent replacements would slow the pool down.
//
// This file therefore limits the rate of replacements (the pace). Between replacements, an idle
// connection goes to the first waiter that can use it. The waiters that are passed over collect at
// the head of the queue, and get the next replacements. In this way each pool key's share of the
// pool follows its demand.
//
// A request first waits for a busy connection with its own key, if there is one. In a pool with idle
// connections, it waits only about as long as a replacement would take.

const (
	// maxOvertakenTime is how long a request may wait once a later request has overtaken
	// it. Then a connection is replaced for it, regardless of the rate limit. The
	// request counts as overdue after a third of that time.
	maxOvertakenTime = 3 * time.Second
	// poolTurnoverTime is how long it takes to replace every connection in the pool
	// at the normal replacement rate.
	poolTurnoverTime = 10 * time.Second
	// grantsPerReplacement is how many grants must separate two replacements at the normal rate. Under
	// sustained load, some pool key is always short of connections by chance, so every replacement
	// that is allowed does take place.
	grantsPerReplacement = 500
	// maxReplacementInterval is the longest time between replacements, for small pools and slow calls.
	maxReplacementInterval = time.Second
	// urgentPaceFactor multiplies the replacement rate for a request that no open
	// connection can serve, or whose pool key keeps falling further behind.
	urgentPaceFactor = 4
	// unusedAfter is how long a connection must be idle to show that its pool key is not using it. If
	// two logins take less time than this, their duration is used instead.
	unusedAfter = 500 * time.Millisecond
	// unneededAfter is how long a connection must go without use to count as unneeded. Under steady load,
	// a key's second and third connections are often idle for a second by chance.
	unneededAfter = 4 * time.Second
	// minLoginTime is the least that a login is assumed to cost, because it also loads the server.
	minLoginTime = 10 * time.Millisecond
)

// replacementRequest holds the facts from which pace.admit decides whether to replace an idle
// connection for a request. The request's rival is the first waiter that could use an idle
// connection as it is.
type replacementRequest struct {
	*Request
	stranded  bool // no connection that is open or being opened can serve the request
	contested bool // another waiter can use an idle connection
	// rivalHasPriority means that the rival goes first, for one of two reasons. The rival has been
	// overtaken too. Or the rival would lose its only usable connection, while this request can wait
	// for a busy one.
	rivalHasPriority bool
	shortageSince    time.Time // see state.shortageSince; set only if contested and not stranded

	// The remaining fields are set only if stranded and contested are both false.
	idleSince          time.Time // when the connection that would be closed became idle
	idleConnUnneeded   bool      // the idle connection's pool key is unlikely to need it soon
	idleConnNeededSoon bool      // the idle connection's pool key is about to use it
	busySince          time.Time // since when all connections that can serve the request have been busy
}

// overtakenFor returns how long ago a later request first overtook this one, or 0 if none has. When
// elapsed reaches bound, the request gets a replacement regardless of the rate limit. bound is at
// most half of the request's queue timeout, so that the request does not time out first.
func (c replacementRequest) overtakenFor(now time.Time) (elapsed, bound time.Duration) {
	if !c.overtakenAt.IsZero() {
		elapsed = now.Sub(c.overtakenAt)
	}
	return elapsed, min(maxOvertakenTime, c.deadline.Sub(c.arrived)/2)
}

// pace limits how often connections are replaced.
type pace struct {
	last         time.Time // time of the latest replacement that counted toward the rate limit
	grantsAtLast uint64    // the bucket's total number of grants at that replacement
	// lag is the longest that an overtaken request has waited for its replacement. pace.admit uses it
	// to tell whether these waits are growing. It returns to 0 when the first waiter is not overdue
	// (see maxOvertakenTime).
	lag           time.Duration
	next          time.Time     // earliest time to retry the last denied replacement; zero if there is none
	meanLoginTime time.Duration // moving average of the duration of logins; 0 before the first
}

// recordLoginTime records the duration of a successful login.
func (p *pace) recordLoginTime(took time.Duration) {
	took = min(max(took, minLoginTime), unusedAfter)
	p.meanLoginTime = cmp.Or(p.meanLoginTime, took)
	p.meanLoginTime += (took - p.meanLoginTime) / 4
}

// replacementCost returns the time that a replacement takes from the pool, but at most bound. Replacing a connection
// that its pool key still needs costs two logins: one now, and one when that key needs a connection
// again.
func (p *pace) replacementCost(bound time.Duration) time.Duration {
	return min(2*cmp.Or(p.meanLoginTime, unusedAfter), unusedAfter, bound)
}

// uncontestedAt returns the earliest time at which to replace a connection for c, given that no
// waiter can use the idle connections. paced is when the rate limit allows the next replacement.
// bound is the limit from overtakenFor.
func (p *pace) uncontestedAt(c replacementRequest, paced time.Time, bound time.Duration) time.Time {
	cost := p.replacementCost(bound)
	// A pool key that has just used the connection may be about to use it again, as after a stall.
	at := c.idleSince.Add(cost)
	if paced.Before(at) {
		at = paced
	}
	if c.idleConnNeededSoon { // wait longer: the key that loses the connection would soon need a replacement too
		cost = min(2*cost, unusedAfter, bound)
	}
	if worthwhile := c.busySince.Add(cost); !c.idleConnUnneeded && worthwhile.After(at) {
		return worthwhile
	}
	return at
}

// admit reports whether a connection may be replaced for c now, and updates the rate limit's state.
// If it is only too early, admit sets p.next to the time at which to try again. limit is the size
// of the pool, and calls is the number of grants so far.
func (p *pace) admit(c replacementRequest, limit int, calls uint64, now time.Time) bool {
	elapsed, bound := c.overtakenFor(now)
	overdue := elapsed >= bound/3
	if !overdue {
		p.lag = 0
	}
	// Speed up only while the delay keeps growing. Otherwise the pool key is catching
	// up, and giving it more connections would only delay another key.
	growing := overdue && elapsed >= p.lag+bound/2/time.Duration(max(limit, 1))
	interval := min(poolTurnoverTime/time.Duration(max(limit, 1)), maxReplacementInterval)
	switch {
	case elapsed >= bound:
		return true
	case c.rivalHasPriority:
		return false
	case c.stranded && (overdue || !c.contested):
		return true // the login is unavoidable
	case c.stranded || growing:
		interval /= urgentPaceFactor
	case calls-p.grantsAtLast < grantsPerReplacement:
		interval = maxReplacementInterval
	}
	paced := p.last.Add(interval)
	// Wait until the key's shortage has lasted as long as a replacement costs: short ones often arise by chance.
	p.next = later(paced, c.shortageSince.Add(p.replacementCost(bound)))
	if !c.contested {
		p.next = p.uncontestedAt(c, paced, bound)
	}
	if now.Before(p.next) {
		return false
	}
	p.next = time.Time{}
	if !now.Before(paced) {
		p.last = now
		p.grantsAtLast = calls
		p.lag = max(p.lag, elapsed)
	}
	return true
}

// mayReplace reports whether an idle connection may be closed for r. rival is the
// first waiter that can use an idle connection, or nil.
func (s *state) mayReplace(r, rival *Request) bool {
	if len(s.conns.spares) > 0 && s.conns.idle.unreservedCount() == 0 {
		return true // r can only get the slot of a spare, so no idle connection is closed
	}
	if rival != nil && r.arrivedLongBefore(rival) {
		return true
	}
	c := replacementRequest{Request: r, contested: rival != nil, stranded: s.conns.needsNewLogin(r, s.hasVerifiedLogin(r, s.now))}
	if !c.contested && !c.stranded {
		idle := s.keyUsage.leastNeeded(&s.conns, s.now)
		c.idleSince, c.busySince = idle.conn.IdleSince, s.conns.busySince(r)
		c.idleConnUnneeded, c.idleConnNeededSoon = idle.unusedFor >= unneededAfter, idle.neededIn < unusedAfter
	}
	if c.contested && !c.stranded {
		c.shortageSince = s.shortageSince(r)
	}
	c.rivalHasPriority = c.contested && (!rival.overtakenAt.IsZero() || !c.stranded && !s.conns.hasAtLeast(2, rival))
	return s.pace.admit(c, s.limit(), s.conns.granted, s.now)
}

// shortageSince returns since when the pool key of a queued request has been short of connections: it has
// had waiters, or long transactions have had all of its connections.
func (s *state) shortageSince(r *Request) time.Time {
	since := r.group.waitingSince
	if s.now.Sub(since) >= unusedAfter { // an earlier time would make no difference
		return since
	}
	if busy := s.conns.busySince(r); busy.Before(since) {
		return busy
	}
	return since
}

// arrivedLongBefore reports whether r arrived so long before rival that rival may not overtake it. Each grant
// sets overtakenAt for only one waiter, so that field alone would let a pool key fall ever further
// behind. If fair queuing has put r first, arrival times are ignored.
func (r *Request) arrivedLongBefore(rival *Request) bool {
	return rival.tenant.totalCharge <= r.tenant.totalCharge && rival.arrived.Sub(r.arrived) >= maxOvertakenTime
}

// needsNewLogin reports whether r cannot be served without a new login.
func (cs *connections) needsNewLogin(r *Request, proven bool) bool {
	return r.Dedicated || !proven || !cs.hasAtLeast(1, r)
}
