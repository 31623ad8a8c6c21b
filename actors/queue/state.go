// Package queue holds the requests that wait for a connection to one bucket. The queue
// is bounded, and each request has a deadline. Requests of one tenant are served in
// FIFO order unless they yield, with fair queuing between tenants. The package knows
// nothing of connections.
//
// The queue has the only list of waiters. A bucket's governor asks it synchronously for the next
// request whenever it can serve one, so no request arrives or leaves during that call.
package queue

import (
	"container/heap"
	"iter"
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/internal/indexheap"
)

// Waiter is one waiting request.
type Waiter[R any] struct {
	ID       actor.ID // the waiting session
	Tenant   string   // the fair-queuing key
	Paid     float64  // the tenant's total charge in fair queuing so far; see Pay
	Order    uint64   // sequence number of arrival
	Arrived  time.Time
	Deadline time.Time
	Request  R
	// Yields puts the waiter behind those that do not yield, and behind newer ones that do. Between
	// tenants it only breaks a tie in Paid.
	Yields bool
}

// Reason is the error for a request that is rejected or has left the queue unserved.
type Reason int

// The reasons.
const (
	TimedOut Reason = iota // the request's deadline has passed
	Full                   // the queue is at its limit
	Twice                  // the session already has a request in the queue
)

func (r Reason) Error() string { return [...]string{"timeout", "queue_full", "twice"}[r] }

// State is the queue itself, without goroutines or a clock.
type State[R any] struct {
	limit       int // maximum number of waiters; 0 means unlimited
	byID        map[actor.ID]*entry[R]
	first, last *entry[R]                       // ends of the list of all waiters, in order of arrival
	tenants     map[string]*tenantQueue[R]      // keyed by Waiter.Tenant
	next        indexheap.Heap[*tenantQueue[R]] // heap of the non-empty tenant queues
	deadlines   indexheap.Heap[*entry[R]]
	earliest    time.Time // lower bound on the waiters' deadlines; zero only if the queue is empty
}

// entry is a waiter's node in the list of all waiters.
type entry[R any] struct {
	Waiter[R]
	queue         *tenantQueue[R]
	prev, next    *entry[R]
	deadlineIndex int // index in State.deadlines
}

// NewState returns an empty queue for at most limit waiters; 0 means unlimited.
func NewState[R any](limit int) *State[R] {
	return &State[R]{limit: limit, byID: map[actor.ID]*entry[R]{}, tenants: map[string]*tenantQueue[R]{}}
}

// Len is the number of waiters.
func (s *State[R]) Len() int { return len(s.byID) }

// SetLimit changes the limit. Current waiters are kept.
func (s *State[R]) SetLimit(n int) { s.limit = n }

// Enqueue inserts w at the position given by its Order. The again flag means that
// w was dequeued but could not be served; it then regains its position and is
// exempt from the limit. The error is a Reason.
func (s *State[R]) Enqueue(w Waiter[R], again bool, now time.Time) error {
	switch {
	case !w.Deadline.After(now):
		return TimedOut
	case s.limit > 0 && s.Len() >= s.limit && !again:
		return Full
	case s.byID[w.ID] != nil:
		return Twice
	}
	p := &entry[R]{Waiter: w}
	s.byID[w.ID] = p
	s.insert(p)
	s.addToTenantQueue(p)
	heap.Push(&s.deadlines, p)
	s.noteDeadline(w.Deadline)
	return nil
}

// insert links p into the list of all waiters. It searches from both ends: a new waiter belongs at the
// tail, and one that regains its place belongs near the head.
func (s *State[R]) insert(p *entry[R]) {
	p.prev = s.last
	for front := s.first; p.prev != nil && p.prev.Order > p.Order; front = front.next {
		if front.Order > p.Order {
			p.prev = front.prev
			break
		}
		p.prev = p.prev.prev
	}
	if p.prev == nil {
		p.next, s.first = s.first, p
	} else {
		p.next, p.prev.next = p.prev.next, p
	}
	if p.next == nil {
		s.last = p
	} else {
		p.next.prev = p
	}
}

// addToTenantQueue puts p into its tenant's queue.
func (s *State[R]) addToTenantQueue(p *entry[R]) {
	l := s.tenants[p.Tenant]
	if l == nil {
		l = &tenantQueue[R]{}
		s.tenants[p.Tenant] = l
	}
	p.queue, l.virtualTime = l, p.Paid
	l.laneOf(p).insert(p)
	if l.len() == 1 {
		heap.Push(&s.next, l)
	} else {
		heap.Fix(&s.next, l.heapIndex)
	}
}

func (s *State[R]) remove(p *entry[R]) {
	delete(s.byID, p.ID)
	heap.Remove(&s.deadlines, p.deadlineIndex)
	if p.prev == nil {
		s.first = p.next
	} else {
		p.prev.next = p.next
	}
	if p.next == nil {
		s.last = p.prev
	} else {
		p.next.prev = p.prev
	}
	l := p.queue
	l.laneOf(p).remove(p)
	if l.len() > 0 {
		heap.Fix(&s.next, l.heapIndex)
		return
	}
	heap.Remove(&s.next, l.heapIndex)
	if len(s.tenants) > 1 { // keep the last queue, which a bucket without tenants always reuses
		delete(s.tenants, p.Tenant)
	}
}

// Remove removes the waiter of session id, and reports whether there was one.
func (s *State[R]) Remove(id actor.ID) bool {
	p := s.byID[id]
	if p != nil {
		s.remove(p)
	}
	return p != nil
}

// Oldest returns the request that has waited longest, or the zero value if the queue is
// empty.
func (s *State[R]) Oldest() (r R) {
	if s.first != nil {
		r = s.first.Request
	}
	return r
}

// All yields the requests in order of arrival.
func (s *State[R]) All() iter.Seq[R] {
	return func(yield func(R) bool) {
		for p := s.first; p != nil && yield(p.Request); p = p.next {
		}
	}
}
