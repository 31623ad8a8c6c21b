package queue

import (
	"container/heap"
	"time"
)

// Pay notes what a tenant has paid for being served. Where several wait, the one that
// has paid least is next.
func (s *State[R]) Pay(tenant string, paid float64) {
	if l := s.tenants[tenant]; l != nil && len(l.waiting) > 0 {
		l.paid = paid
		heap.Fix(&s.next, l.at)
	}
}

// Next takes the request out of the queue whose turn it is, of those that fits, which it
// returns with ok. No request is served after its deadline.
func (s *State[R]) Next(fits func(R) bool, now time.Time) (r R, ok bool) {
	p := s.find(0, nil, fits, now)
	if p == nil {
		return r, false
	}
	s.remove(p)
	return p.Request, true
}

// Peek returns the request that Next would take, and leaves it in the queue.
func (s *State[R]) Peek(fits func(R) bool, now time.Time) (r R, ok bool) {
	p := s.find(0, nil, fits, now)
	if p == nil {
		return r, false
	}
	return p.Request, true
}

// Upcoming is the request whose turn it is, the zero value if none waits.
func (s *State[R]) Upcoming() (r R) {
	if len(s.next) > 0 {
		r = s.next[0].waiting[0].Request
	}
	return r
}

// find returns the first place in turn that fits, from the heap's subtree at i, or best if
// none comes before best. No place in a subtree comes before the first one of its root.
func (s *State[R]) find(i int, best *place[R], fits func(R) bool, now time.Time) *place[R] {
	if i >= len(s.next) {
		return best
	}
	for at, p := range s.next[i].waiting {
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
func (p *place[R]) before(o *place[R]) bool {
	if p.queue.paid == o.queue.paid {
		return p.Order < o.Order
	}
	return p.queue.paid < o.queue.paid
}

// turns implements heap.Interface: whose turn it is comes first.
type turns[R any] []*tenantQueue[R]

func (t turns[R]) Len() int           { return len(t) }
func (t turns[R]) Less(i, j int) bool { return t[i].waiting[0].before(t[j].waiting[0]) }

func (t turns[R]) Swap(i, j int) {
	t[i], t[j] = t[j], t[i]
	t[i].at, t[j].at = i, j
}

// Push implements heap.Interface.
func (t *turns[R]) Push(x any) {
	l := x.(*tenantQueue[R])
	l.at = len(*t)
	*t = append(*t, l)
}

// Pop implements heap.Interface.
func (t *turns[R]) Pop() any {
	old := *t
	l := old[len(old)-1]
	old[len(old)-1] = nil
	*t = old[:len(old)-1]
	return l
}
