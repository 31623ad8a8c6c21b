package queue

import (
	"container/heap"
	"time"
)

// Pay sets the total service charged to a tenant (its virtual time in fair queuing).
// Among waiting tenants, the one with the lowest total is served next.
func (s *State[R]) Pay(tenant string, paid float64) {
	if l := s.tenants[tenant]; l != nil && l.len() > 0 {
		l.virtualTime = paid
		heap.Fix(&s.next, l.heapIndex)
	}
}

// Peek returns the first request, in service order, that satisfies the predicate, and leaves it in
// the queue. It skips requests whose deadline has passed.
func (s *State[R]) Peek(fits func(R) bool, now time.Time) (r R, ok bool) {
	p := s.find(0, nil, fits, now)
	if p == nil {
		return r, false
	}
	return p.Request, true
}

// Upcoming returns the first request in service order, or the zero value if the queue
// is empty.
func (s *State[R]) Upcoming() (r R) {
	if len(s.next) > 0 {
		r = s.next[0].at(0).Request
	}
	return r
}

// find returns the next waiter to serve among the tenants in the heap's subtree at i. It skips
// waiters that have expired or fail the predicate. best is the result so far, and is returned if no
// waiter comes before it. A tenant's first waiter comes before all waiters of the tenants below it,
// so the search can often skip those tenants.
func (s *State[R]) find(i int, best *entry[R], fits func(R) bool, now time.Time) *entry[R] {
	if i >= len(s.next) {
		return best
	}
	for at := range s.next[i].len() {
		p := s.next[i].at(at)
		late := best != nil && !p.before(best)
		if !late && !(fits(p.Request) && p.Deadline.After(now)) {
			continue
		}
		if !late {
			best = p
		}
		if at == 0 {
			return best
		}
		break
	}
	return s.find(2*i+2, s.find(2*i+1, best, fits, now), fits, now)
}

// before reports whether p is to be served before o.
func (p *entry[R]) before(o *entry[R]) bool {
	switch {
	case p.queue.virtualTime != o.queue.virtualTime:
		return p.queue.virtualTime < o.queue.virtualTime
	case p.Yields != o.Yields:
		return o.Yields
	case p.Yields:
		return p.Order > o.Order
	}
	return p.Order < o.Order
}

// Less and SetIndex implement indexheap.Item, with the tenant to serve next at the root.
func (t *tenantQueue[R]) Less(o *tenantQueue[R]) bool { return t.at(0).before(o.at(0)) }
func (t *tenantQueue[R]) SetIndex(i int)              { t.heapIndex = i }
