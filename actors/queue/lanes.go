package queue

import (
	"cmp"
	"container/heap"
	"slices"
)

// tenantQueue holds the waiters of one tenant. Those that keep their place are served first, oldest
// first. Those that yield follow, newest first.
type tenantQueue[R any] struct {
	virtualTime       float64
	inOrder, yielding lane[R]
	heapIndex         int // index in State.next
}

func (t *tenantQueue[R]) len() int { return len(t.inOrder) + len(t.yielding) }

// at returns the waiter at position i in service order.
func (t *tenantQueue[R]) at(i int) *entry[R] {
	if i < len(t.inOrder) {
		return t.inOrder[i]
	}
	return t.yielding[t.len()-1-i]
}

func (t *tenantQueue[R]) laneOf(p *entry[R]) *lane[R] {
	if p.Yields {
		return &t.yielding
	}
	return &t.inOrder
}

// lane is a list of waiters in order of arrival.
type lane[R any] []*entry[R]

// search returns the position of the first waiter that did not arrive before p.
func (l lane[R]) search(p *entry[R]) int {
	at, _ := slices.BinarySearchFunc(l, p, func(a, b *entry[R]) int { return cmp.Compare(a.Order, b.Order) })
	return at
}

func (l *lane[R]) insert(p *entry[R]) {
	at := len(*l)
	if at > 0 && (*l)[at-1].Order >= p.Order { // search only if p is not the newest, which it nearly always is
		at = l.search(p)
	}
	*l = slices.Insert(*l, at, p)
}

func (l *lane[R]) remove(p *entry[R]) {
	at := 0
	if (*l)[0] != p {
		at = l.search(p)
		at += slices.Index((*l)[at:], p)
	}
	if at >= len(*l)/2 { // also for the only waiter, so that the next one reuses the backing array
		*l = slices.Delete(*l, at, at+1)
		return
	}
	copy((*l)[1:], (*l)[:at]) // shift the front part, which is shorter; waiters that time out are there
	(*l)[0] = nil
	*l = (*l)[1:]
}

// Reorder recomputes Waiter.Yields for every waiter. Its time is linear in their number.
func (s *State[R]) Reorder(yields func(R) bool) {
	for _, t := range s.next {
		clear(t.inOrder)
		clear(t.yielding)
		t.inOrder, t.yielding = t.inOrder[:0], t.yielding[:0]
	}
	for p := s.first; p != nil; p = p.next {
		p.Yields = yields(p.Request)
		l := p.queue.laneOf(p)
		*l = append(*l, p)
	}
	heap.Init(&s.next)
}
