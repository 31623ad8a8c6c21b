package bucket

import (
	"cmp"
	"slices"
	"time"

	"sluice.internal/sluice.git/actors/queue"
	"sluice.internal/sluice.git/actors/queue/patience"
)

// waitList is the state's view of the queue actor, which holds the waiting
// requests. The state calls the queue synchronously within its own turn, so
// the waiters cannot change during a call.
type waitList struct {
	// runOnQueue runs f on the queue actor, and waits for it.
	runOnQueue      func(f func(*queue.State[*Request]))
	turn            func(*queue.State[*Request]) // runs currentCall and updates head; allocated once
	currentCall     func(*queue.State[*Request]) // the function passed to the current call of ask
	waiting         int                          // requests in the queue
	head            *Request                     // the longest-waiting request; nil if none waits
	firstClient     *Request                     // like head, but never a background request
	background      []*Request                   // the waiting background requests, in arrival order
	pinning         []*Request                   // the waiting requests that will pin, in arrival order
	logins          []*Request                   // the waiting logins of transaction pooling, in arrival order
	timeouts        queueTimeouts
	yielding        int // waiters that are too late to finish; see order.go
	extendedWaiters int // requests that waited beyond the queue timeout at the last tick
	patience        patience.Estimator
	groups          keyGroups
	throughput      throughput

	entry   entry
	pick    pick
	chooser chooser
}

// entry and pick are the two queue calls that every queued request needs. They
// are reused to avoid allocating a closure for each request.
type (
	entry struct {
		ask    func(*queue.State[*Request])
		waiter queue.Waiter[*Request]
		again  bool
		err    error
	}
	pick struct {
		ask    func(*queue.State[*Request])
		choose func(*queue.State[*Request]) *Request
		found  *Request
	}
)

// ask runs f on the queue actor, and waits for it.
func (l *waitList) ask(f func(*queue.State[*Request])) {
	if l.turn == nil {
		l.turn = func(q *queue.State[*Request]) {
			l.currentCall(q)
			l.head = q.Oldest()
			l.firstClient = l.head
			if l.head != nil && l.head.Background {
				l.firstClient = firstClientIn(q)
			}
		}
	}
	l.currentCall = f
	l.runOnQueue(l.turn)
}

func firstClientIn(q *queue.State[*Request]) *Request {
	for r := range q.All() {
		if !r.Background {
			return r
		}
	}
	return nil
}

// enqueue queues r in arrival order, or refuses it if the queue rejects it. The again flag exempts r from the queue's
// size limit, for example because r was queued before.
func (s *state) enqueue(r *Request, again bool) []effect {
	s.queue.throughput.empty = s.queue.throughput.empty || s.queue.waiting == 0
	r.dialStartNanos.Store(0)
	s.accounts.recordEnqueue(r)
	e := &s.queue.entry
	if e.ask == nil {
		e.ask = func(q *queue.State[*Request]) { e.err = q.Enqueue(e.waiter, e.again, s.now) }
	}
	s.queue.setYields(r, s.queue.mustYield(r, s.now))
	s.updateExpiry(r)
	e.waiter = r.waiter()
	e.again = again || r.Background || r.Extension.Active()
	e.err = nil // err stays nil if the queue has failed; the next queue gets r
	s.queue.ask(e.ask)
	e.waiter.Request = nil
	if e.err != nil {
		s.queue.setYields(r, false)
		s.accounts.recordDequeue(r)
		return s.refuse(r, e.err)
	}
	s.queue.waiting++
	s.pins.recordQueued(r, s.now)
	s.recordWaitReason(r)
	s.room.track(r, 1)
	s.queue.groups.join(r)
	if r.Pins {
		s.queue.pinning = append(s.queue.pinning, r)
	}
	if r.isPooledLogin() {
		s.queue.logins = append(s.queue.logins, r)
	}
	if r.Background {
		s.queue.background = append(s.queue.background, r)
	}
	return nil
}

func (r *Request) waiter() queue.Waiter[*Request] {
	return queue.Waiter[*Request]{
		ID: r.Session, Tenant: r.tenant.Name, Paid: r.tenant.totalCharge, Order: r.order, Arrived: r.arrived, Deadline: r.expiry(), Request: r,
		Yields: r.yields,
	}
}

// requeue is enqueue for a request that was dequeued but could not be served.
func (s *state) requeue(r *Request) []effect {
	if r.AtOnce {
		return s.refuse(r, ErrNotNow)
	}
	return s.enqueue(r, true)
}

// recordDequeue records that r has left the queue.
func (s *state) recordDequeue(r *Request) {
	l := &s.queue
	s.room.track(r, -1)
	if l.waiting--; l.waiting == 0 {
		l.head = nil
		l.timeouts = queueTimeouts{}
		l.patience.Emptied()
	}
	l.setYields(r, false)
	l.groups.leave(r)
	if r.Pins {
		l.pinning = slices.DeleteFunc(l.pinning, func(o *Request) bool { return o == r })
	}
	if r.isPooledLogin() {
		l.logins = slices.DeleteFunc(l.logins, func(o *Request) bool { return o == r })
	}
	if r.Background {
		l.background = slices.DeleteFunc(l.background, func(o *Request) bool { return o == r })
	}
	s.accounts.recordDequeue(r)
}

// serveNext serves one waiting request, and returns a doServeNext to continue with the next. If no
// request can be served, it schedules another attempt for when the next login may start.
func (s *state) serveNext() []effect {
	r := s.next()
	if r == nil {
		var held []effect
		s.room.due = (time.Time{})
		if s.room.waiting > 0 {
			held = s.room.review(s)
		}
		held = append(held, s.loans.review(s)...)
		return join(held, s.scheduleNextLogin())
	}
	waited := r.waited
	r.waited = s.now.Sub(r.arrived)
	out, ok := s.serve(r, s.now, true)
	if !ok {
		r.waited = waited
		return append(s.enqueue(r, true), s.scheduleNextLogin()...)
	}
	s.queue.throughput.served++
	return append(out, doServeNext{})
}

// doServeNext makes the governor call serveNext again once the preceding effects are done. One of
// those effects may find a granted connection dead. The request is then back in the queue before
// the next waiter is chosen.
type doServeNext struct{}

func (doServeNext) effect() {}

// dequeue removes and returns the next request for which the predicate is true, or nil.
func (s *state) dequeue(fits func(*Request) bool) *Request {
	return s.dequeueBy(func(q *queue.State[*Request]) *Request {
		r, _ := q.Peek(fits, s.now)
		return r
	})
}

// dequeueBy removes and returns the request that choose selects, or returns nil.
func (s *state) dequeueBy(choose func(*queue.State[*Request]) *Request) (r *Request) {
	s.reviewOrder()
	p := &s.queue.pick
	if p.ask == nil {
		p.ask = func(q *queue.State[*Request]) {
			s.accounts.syncQueue(q)
			p.found = p.choose(q)
			if p.found != nil {
				q.Remove(p.found.Session)
			}
		}
	}
	p.choose = choose
	s.queue.ask(p.ask)
	r = p.found
	p.found = nil
	p.choose = nil
	if r != nil {
		s.queue.patience.Served(r.patienceWait())
		s.recordDequeue(r)
	}
	return r
}

// anyWaiter reports whether f is true for any waiting request.
func (l *waitList) anyWaiter(f func(*Request) bool) (found bool) {
	l.ask(func(q *queue.State[*Request]) {
		for r := range q.All() {
			if found = f(r); found {
				return
			}
		}
	})
	return found
}

// nextInTurn returns the request whose turn it is, whether it can be served or not.
func (s *state) nextInTurn() (r *Request) {
	s.queue.ask(func(q *queue.State[*Request]) {
		s.accounts.syncQueue(q)
		r = q.Upcoming()
	})
	return r
}

// refuseTimedOut refuses the requests that have reached their deadline. One whose wait has been
// extended since it joined the queue returns to its place.
func (s *state) refuseTimedOut(now time.Time) (out []effect) {
	s.now = now
	var late []*Request
	s.queue.ask(func(q *queue.State[*Request]) { late = q.Expire(now) })
	for _, r := range late {
		s.updateExpiry(r)
		if !r.expired(now) {
			s.recordDequeue(r)
			out = append(out, s.enqueue(r, true)...)
			continue
		}
		s.recordUnserved(r, now)
		s.pins.recordUnserved(r)
		s.recordDequeue(r)
		out = append(out, s.refuse(r, queue.TimedOut)...)
	}
	return append(out, s.serveNext()...)
}

// refillQueue moves the waiters of a failed queue to its replacement.
func (s *state) refillQueue() (out []effect) {
	all := s.queuedRequests()
	for _, r := range all {
		s.recordDequeue(r)
	}
	s.queue.head = nil
	for _, r := range all {
		out = append(out, s.requeue(r)...)
	}
	return append(out, s.serveNext()...)
}

// queuedRequests returns the waiting requests in arrival order, without
// calling the queue.
func (s *state) queuedRequests() (all []*Request) {
	for _, r := range s.pending {
		if r.queued {
			all = append(all, r)
		}
	}
	slices.SortFunc(all, func(a, b *Request) int { return cmp.Compare(a.order, b.order) })
	return all
}
