package bucket

import (
	"errors"
	"time"
)

// doCancelSlowLogin cancels a slow login to free its slot.
type doCancelSlowLogin struct{ dial *dial }

func (doCancelSlowLogin) effect() {}

// errNoLoginResponse is the error of a login that doCancelSlowLogin canceled.
var errNoLoginResponse = errors.New("bucket: no response to a login")

// cancelSlowLogin frees a slot by canceling one slow login. It does so only if the pool is full and
// a request for another destination is likely to gain. The request whose login is canceled keeps
// waiting. This happens at most once per request, because its database may only be slow.
func (s *state) cancelSlowLogin() []effect {
	if s.reach.slow == 0 || s.queue.waiting == 0 || s.conns.open < s.limit() || s.conns.idle.len()+len(s.conns.spares) > 0 || s.conns.closing+len(s.conns.slotRecipients)+len(s.conns.cleanings) > 0 {
		return nil
	}
	for _, d := range s.conns.dials {
		if r := d.req; !d.slow() || r == nil || r.slowLoginCanceled || d.canceled || d.detached {
			continue
		}
		if s.queue.anyWaiter(func(r *Request) bool {
			return destinationOf(&r.Key) != d.to && s.mayOpen(r) && s.reach.loginTimes.worthCanceling(d, r, s.now)
		}) {
			d.req.slowLoginCanceled = true
			return []effect{doCancelSlowLogin{d}}
		}
	}
	return nil
}

// slowLoginFactor is how many times longer than other logins one must take before it is canceled.
const slowLoginFactor = 4

// loginTimes holds the durations of the latest successful logins, newest first.
type loginTimes [4]loginTime

type loginTime struct {
	to   destination
	took time.Duration
}

func (l *loginTimes) record(to destination, took time.Duration) {
	copy(l[1:], l[:])
	l[0] = loginTime{to, took}
}

// fastestExcept returns the shortest duration for other destinations, or 0 if there is none.
func (l *loginTimes) fastestExcept(to destination) time.Duration {
	var fastest time.Duration
	found := false
	for _, t := range l {
		if t != (loginTime{}) && t.to != to && (!found || t.took < fastest) {
			fastest = t.took
			found = true
		}
	}
	return fastest
}

// worthCanceling reports whether the waiter can expect a much faster login than d. If the server or
// the node is slow for everyone, a cancel would only add work. A hung login still leaves the waiter
// half of its time.
func (l *loginTimes) worthCanceling(d *dial, waiter *Request, now time.Time) bool {
	return now.Sub(d.began) >= min(slowLoginFactor*l.fastestExcept(d.to), waiter.deadline.Sub(waiter.arrived)/2)
}
