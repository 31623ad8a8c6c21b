package bucket

import (
	"cmp"
	"slices"
	"time"

	"sluice.internal/sluice.git/actors/queue"
)

// waitList is what a state knows of its queue, which has the requests that wait. It asks
// the queue in the middle of a turn: nobody comes or leaves between question and answer.
type waitList struct {
	// inQueue calls f in a turn of the queue.
	inQueue    func(f func(*queue.State[*Request]))
	turn       func(*queue.State[*Request]) // what ask has called: made once
	asks       func(*queue.State[*Request]) // by it
	waiting    int                          // requests in the queue
	head       *Request                     // the one that has waited longest; nil if none waits
	background []*Request                   // those of the waiting requests, in order of arrival
	groups     keyGroups
	flow       flow

	entry   entry
	pick    pick
	chooser chooser
}

// entry and pick are the two questions that every queued request needs. They are reused, because
// a closure and its variables would be allocated for each request.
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

// ask calls f in a turn of the queue.
func (l *waitList) ask(f func(*queue.State[*Request])) {
	if l.turn == nil {
		l.turn = func(q *queue.State[*Request]) {
			l.asks(q)
			l.head = q.Oldest()
		}
	}
	l.asks = f
	l.inQueue(l.turn)
}

// enqueue has r wait at its place in the order. It is refused if the queue does not let
// it in; again means that it was in before.
func (s *state) enqueue(r *Request, again bool) []effect {
	s.queue.flow.empty = s.queue.flow.empty || s.queue.waiting == 0
	r.dialing.Store(0)
	s.accounts.waits(r)
	e := &s.queue.entry
	if e.ask == nil {
		e.ask = func(q *queue.State[*Request]) { e.err = q.Enqueue(e.waiter, e.again, s.now) }
	}
	e.waiter = queue.Waiter[*Request]{
		ID: r.Session, Tenant: r.tenant.Name, Paid: r.tenant.paid, Order: r.order, Arrived: r.arrived, Deadline: r.deadline, Request: r,
	}
	e.again, e.err = again || r.Background, nil // it stays nil if the queue has failed: the next one gets r
	s.queue.ask(e.ask)
	e.waiter.Request = nil
	if e.err != nil {
		s.accounts.leaves(r)
		return s.refuse(r, e.err)
	}
	s.queue.waiting++
	s.queue.groups.join(r)
	if r.Background {
		s.queue.background = append(s.queue.background, r)
	}
	return nil
}

// requeue is enqueue for a request that was served and could not be after all.
func (s *state) requeue(r *Request) []effect {
	if r.AtOnce {
		return s.refuse(r, ErrNotNow)
	}
	return s.enqueue(r, true)
}

// dequeued notes that r is not in the queue any more.
func (l *waitList) dequeued(r *Request, a *accounts) {
	if l.waiting--; l.waiting == 0 {
		l.head = nil
	}
	l.groups.leave(r)
	if r.Background {
		l.background = slices.DeleteFunc(l.background, func(o *Request) bool { return o == r })
	}
	a.leaves(r)
}

// offer serves the next waiting request that can be served, and makes sure that it is
// called again when a login may begin.
func (s *state) offer() []effect {
	r := s.next()
	if r == nil {
		return s.awaitLogin()
	}
	waited := r.waited
	r.waited = s.now.Sub(r.arrived)
	out, ok := s.serve(r, s.now, true)
	if !ok {
		r.waited = waited
		return append(s.enqueue(r, true), s.awaitLogin()...)
	}
	s.queue.flow.now++
	return append(out, doOffer{})
}

// doOffer calls offer again, when what comes before it is done: a connection that turns
// out to be dead brings its request back, ahead of the others.
type doOffer struct{}

func (doOffer) effect() {}

// dequeue takes the next request of those that fit out of the queue; nil: none does.
func (s *state) dequeue(fits func(*Request) bool) *Request {
	return s.dequeueBy(func(q *queue.State[*Request]) *Request {
		r, _ := q.Peek(fits, s.now)
		return r
	})
}

// dequeueBy takes the request that choose returns out of the queue, unless that is nil.
func (s *state) dequeueBy(choose func(*queue.State[*Request]) *Request) (r *Request) {
	p := &s.queue.pick
	if p.ask == nil {
		p.ask = func(q *queue.State[*Request]) {
			s.accounts.tell(q)
			if p.found = p.choose(q); p.found != nil {
				q.Remove(p.found.Session)
			}
		}
	}
	p.choose = choose
	s.queue.ask(p.ask)
	if r, p.found, p.choose = p.found, nil, nil; r != nil {
		s.queue.dequeued(r, s.accounts)
	}
	return r
}

// waitsFor reports whether a request waits for which f is true.
func (l *waitList) waitsFor(f func(*Request) bool) (found bool) {
	l.ask(func(q *queue.State[*Request]) {
		for r := range q.All() {
			if found = f(r); found {
				return
			}
		}
	})
	return found
}

// upcoming is the request whose turn it is, whether it can be served or not.
func (s *state) upcoming() (r *Request) {
	s.queue.ask(func(q *queue.State[*Request]) {
		s.accounts.tell(q)
		r = q.Upcoming()
	})
	return r
}

// timedOut refuses those who have waited for as long as they may.
func (s *state) timedOut(now time.Time) (out []effect) {
	s.now = now
	var late []*Request
	s.queue.ask(func(q *queue.State[*Request]) { late = q.Expire(now) })
	for _, r := range late {
		s.queue.dequeued(r, s.accounts)
		out = append(out, s.refuse(r, queue.TimedOut)...)
	}
	return append(out, s.offer()...)
}

// queueAgain hands those who waited in a queue that has failed to the next one.
func (s *state) queueAgain() (out []effect) {
	all := s.inLine()
	for _, r := range all {
		s.queue.dequeued(r, s.accounts)
	}
	s.queue.head = nil
	for _, r := range all {
		out = append(out, s.requeue(r)...)
	}
	return append(out, s.offer()...)
}

// inLine are the requests that wait, in order of arrival, without a question to the queue.
func (s *state) inLine() (all []*Request) {
	for _, r := range s.pending {
		if r.queued {
			all = append(all, r)
		}
	}
	slices.SortFunc(all, func(a, b *Request) int { return cmp.Compare(a.order, b.order) })
	return all
}
