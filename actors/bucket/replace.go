package bucket

import (
	"cmp"
	"time"
)

// A full bucket serves a request that can use none of the idle connections by replacing one:
// it closes the connection and logs in with the request's pool key. The slot serves nobody
// meanwhile, so replacing at every mismatch would make a queue slow the pool down. Instead,
// an idle connection goes to the first waiter that can use it, and is replaced only at the
// rate (the pace) defined here. Each replacement goes to the waiter whose turn it is, which
// belongs to the key that lags furthest, so every key's share of the pool follows its demand.
//
// If no waiter can use the idle connections, a request waits for a busy connection of its own key
// only about as long as a replacement would cost.

const (
	// maxOvertakenTime is how long a request may wait once a later request has overtaken
	// it. Then a connection is replaced for it, regardless of the rate limit. The
	// request counts as overdue after a third of that time.
	maxOvertakenTime = 3 * time.Second
	// poolTurnoverTime is how long it takes to replace every connection in the pool
	// at the normal replacement rate.
	poolTurnoverTime = 10 * time.Second
	// grantsPerReplacement is the number of grants per replacement at the normal rate. By chance, some pool
	// key always has too few connections, so a queue that never empties uses every replacement allowed.
	grantsPerReplacement = 500
	// maxReplacementInterval is the longest time between replacements, for small pools and slow calls.
	maxReplacementInterval = time.Second
	// urgentPaceFactor multiplies the replacement rate for a request that no open
	// connection can serve, or whose pool key keeps falling further behind.
	urgentPaceFactor = 4
	// unusedAfter is the idle time after which a connection's pool key evidently does
	// not need it. The duration of two logins applies instead if it is shorter.
	unusedAfter = 500 * time.Millisecond
	// unneededFor is a threshold: a connection counts as unneeded if its pool key is
	// not expected to need it for at least this long (candidate.neededIn).
	unneededFor = duplicateFactor * unusedAfter
	// minLoginTime is the least that a login is assumed to cost, because it also loads the server.
	minLoginTime = 10 * time.Millisecond
)

// replacementRequest describes a request that needs a connection replaced, and the waiter that competes with it.
type replacementRequest struct {
	*Request
	stranded  bool // no connection that is open or being opened can serve the request
	contested bool // another waiter can use an idle connection
	// rivalHasPriority means that the competing waiter has priority: it was overtaken too, or
	// it would lose its only usable connection although this request still has one.
	rivalHasPriority bool

	// The remaining fields are set only if stranded and contested are both false.
	idleSince          time.Time // when the connection that would be closed became idle
	idleConnUnneeded   bool      // the idle connection's pool key is unlikely to need it soon
	idleConnNeededSoon bool      // the idle connection's pool key is about to use it
	busySince          time.Time // since when all connections that can serve the request have been busy
}

// overtakenFor returns the time since a later request first overtook this one, and the limit
// on that time. The limit is low enough that a short queue timeout does not expire first.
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
	// lag is the longest time that a request had been overtaken when it got a
	// replacement. It is reset when the first waiter is not overdue (see maxOvertakenTime).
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

// uncontestedAt returns when an idle connection that no waiter can use may be
// replaced for c. The second argument is when the rate limit would allow that.
func (p *pace) uncontestedAt(c replacementRequest, paced time.Time, bound time.Duration) time.Time {
	// Replacing a connection that its pool key still needs costs two logins: one now,
	// and one when that key takes the slot back.
	cost := min(2*cmp.Or(p.meanLoginTime, unusedAfter), unusedAfter, bound)
	// A pool key that has just used the connection may be about to use it again, as after a stall.
	at := c.idleSince.Add(cost)
	if paced.Before(at) {
		at = paced
	}
	if c.idleConnNeededSoon { // the pool key that loses the connection would replace yet another one
		cost = min(2*cost, unusedAfter, bound)
	}
	if worthwhile := c.busySince.Add(cost); !c.idleConnUnneeded && worthwhile.After(at) {
		return worthwhile
	}
	return at
}

// admit reports whether a connection may be replaced for c now. limit is the size of
// the pool, and calls is its number of grants so far.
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
	p.next = paced
	if !c.contested {
		p.next = p.uncontestedAt(c, paced, bound)
	}
	if now.Before(p.next) {
		return false
	}
	p.next = time.Time{}
	if !now.Before(paced) {
		p.last, p.grantsAtLast, p.lag = now, calls, max(p.lag, elapsed)
	}
	return true
}

// mayReplace reports whether an idle connection may be closed for r. rival is the
// first waiter that can use an idle connection, or nil.
func (s *state) mayReplace(r, rival *Request) bool {
	c := replacementRequest{Request: r, contested: rival != nil, stranded: s.conns.needsNewLogin(r, s.hasVerifiedLogin(r, s.now))}
	if !c.contested && !c.stranded {
		idle := s.keyUsage.leastNeeded(&s.conns, s.now)
		c.idleSince, c.busySince = idle.conn.IdleSince, s.conns.busySince(r)
		c.idleConnUnneeded, c.idleConnNeededSoon = idle.neededIn >= unneededFor, idle.neededIn < unusedAfter
	}
	c.rivalHasPriority = c.contested && (!rival.overtakenAt.IsZero() || !c.stranded && !s.conns.hasAtLeast(2, rival))
	return s.pace.admit(c, s.limit(), s.conns.granted, s.now)
}

// needsNewLogin reports whether r cannot be served without a new login.
func (cs *connections) needsNewLogin(r *Request, proven bool) bool {
	return r.Dedicated || !proven || !cs.hasAtLeast(1, r)
}
