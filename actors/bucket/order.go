package bucket

import (
	"cmp"
	"time"

	"sluice.internal/sluice.git/actors/queue"
	"sluice.internal/sluice.git/actors/queue/patience"
	"sluice.internal/sluice.git/internal/wait"
)

// In a long FIFO queue, each request reaches the server just before its client gives up, so the server
// completes nothing. A waiter that is too late to finish therefore yields: it goes behind the other
// waiters of its tenant, or behind all others without fair queuing. Package patience decides which
// waiters are late.

// patienceWait describes r to the queue's patience.Estimator.
func (r *Request) patienceWait() patience.Wait {
	w := patience.Wait{Source: patience.Source{Tenant: r.Tenant.Name}, Since: cmp.Or(r.Since, r.arrived)}
	if r.Tenant.Name == "" {
		w.Source = patience.Source{User: r.Key.User, Database: cmp.Or(r.LoginDatabase, r.Key.Database)}
	}
	return w
}

// mayYield reports whether r can lose its place in arrival order. Logins and background requests cannot, because other
// work depends on them. Nor can a request that the pin margin or the replacement rate limit delays on purpose: it is
// served only if it is still first after that delay.
func (r *Request) mayYield() bool {
	return r.isOrdinary() && !r.Dedicated && !r.hadTurn
}

// isOrdinary reports whether r comes from a connected client, and will not pin.
func (r *Request) isOrdinary() bool { return r.Trusted && !r.Background && !r.Pins }

// mustYield reports whether r must yield.
func (l *waitList) mustYield(r *Request, now time.Time) bool {
	return r.mayYield() && l.patience.Late(r.patienceWait(), now)
}

// orderMatters reports whether r's wait depends on the order of the queue, and not on a pause, an outage or a rule that
// delays r on purpose. Only then does losing r show that the queue is overloaded.
func (s *state) orderMatters(r *Request) bool {
	if s.queue.waiting == 0 || !r.isOrdinary() || r.heldReason == wait.CodeShare {
		return false
	}
	return !s.paused && s.limit() > 0 && s.reach.outageFor(r) == nil
}

// recordUnserved notes that r has expired in the queue, or that its client has given up there.
func (s *state) recordUnserved(r *Request, now time.Time) {
	if !s.orderMatters(r) {
		return
	}
	s.queue.patience.Left(r.patienceWait(), now)
	if r.expired(now) {
		s.queue.timeouts.add(now)
	}
	if now.After(r.expiry()) {
		s.queue.patience.Expired(r.patienceWait(), now)
	}
}

// recordOutcome reports to the patience.Estimator whether the request of a released lease finished or was
// abandoned. The request must have waited in the queue.
func (s *state) recordOutcome(l *Lease, now time.Time) {
	r := l.queuedRequest
	turn := r.arrived.Add(l.Waited)
	after := l.answeredAfter.Load()
	if after > 0 {
		s.queue.patience.Answered(l.Granted.Sub(turn) + time.Duration(after))
	}
	switch at := l.abandonedAt.Load(); {
	case at == nil:
		s.queue.patience.Finished(now.Sub(turn))
	case s.orderMatters(r):
		s.queue.patience.Wasted(r.patienceWait(), turn, *at)
		if after > 0 && l.Granted.Add(time.Duration(after)).Before(*at) {
			s.queue.patience.Interrupted(r.patienceWait(), *at)
		}
	}
}

// reviewOrder decides again which waiters yield. It runs before each request is dequeued, and at each
// tick.
func (s *state) reviewOrder() {
	l := &s.queue
	if !l.patience.Review(l.waiting, s.now) {
		return
	}
	l.ask(func(q *queue.State[*Request]) {
		q.Reorder(func(r *Request) bool {
			l.setYields(r, l.mustYield(r, s.now))
			return r.yields
		})
	})
}

// queueTimeouts is a series of requests that reached their queue timeout.
type queueTimeouts struct{ first, last time.Time }

// A series shows an overload once it spans minTimeoutSpan, and ends after a gap of maxTimeoutGap.
const minTimeoutSpan, maxTimeoutGap = 500 * time.Millisecond, 15 * time.Second

func (e *queueTimeouts) add(now time.Time) {
	if now.Sub(e.last) > maxTimeoutGap {
		e.first = now
	}
	e.last = now
}

func (e *queueTimeouts) ongoing(now time.Time) bool {
	return !e.last.IsZero() && e.last.Sub(e.first) >= minTimeoutSpan && now.Sub(e.last) <= maxTimeoutGap
}

// overloaded reports whether waiters keep reaching their clients' timeout or the queue's.
func (l *waitList) overloaded(now time.Time) bool {
	return l.patience.Active() || l.timeouts.ongoing(now)
}

// overloadedWaiters returns the length of an overloaded queue, and otherwise 0.
func (l *waitList) overloadedWaiters(now time.Time) int {
	if l.overloaded(now) {
		return l.waiting
	}
	return 0
}

// isPooledLogin reports whether r is a login that needs a connection only for its response.
func (r *Request) isPooledLogin() bool { return !r.Trusted && !r.Background && r.Key.Transaction }

// urgentLogin returns a login to serve before the request first, or nil. Logins have shorter deadlines
// than requests, so none would reach the front of an overloaded queue. In such a queue, a login that has
// used half of its wait goes next, unless fair queuing prefers first's tenant.
func (c *chooser) urgentLogin(first *Request) *Request {
	if first == nil || !first.Trusted || !c.queue.overloaded(c.now) {
		return nil
	}
	for _, r := range c.queue.logins {
		if c.now.Sub(r.arrived) < r.deadline.Sub(c.now) {
			break
		}
		if r.deadline.After(c.now) && r.tenant.totalCharge <= first.tenant.totalCharge && c.canServe(r) {
			return r
		}
	}
	return nil
}

// keepTurn returns r to its place in arrival order, and keeps it from yielding again. r's turn has come, but it must
// wait until a connection is replaced for it, and newer requests would otherwise keep passing it.
func (l *waitList) keepTurn(q *queue.State[*Request], r *Request, now time.Time) {
	r.hadTurn = true
	if !r.yields {
		return
	}
	l.setYields(r, false)
	q.Remove(r.Session)
	_ = q.Enqueue(r.waiter(), true, now) // cannot fail: q.Peek has just returned r
}

func (l *waitList) setYields(r *Request, yields bool) {
	switch {
	case yields && !r.yields:
		l.yielding++
	case !yields && r.yields:
		l.yielding--
	}
	r.yields = yields
}
