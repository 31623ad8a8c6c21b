package queue

import (
	"cmp"
	"slices"
	"time"
)

// Expire removes and returns the requests whose deadline has passed, in order of arrival.
func (s *State[R]) Expire(now time.Time) (late []R) {
	var expired []*entry[R]
	for s.due(now) {
		expired = append(expired, s.deadlines[0])
		s.remove(s.deadlines[0])
	}
	slices.SortFunc(expired, func(a, b *entry[R]) int { return cmp.Compare(a.Order, b.Order) })
	for _, p := range expired {
		late = append(late, p.Request)
	}
	return late
}

// due reports whether a deadline has passed. It updates s.earliest, because the
// request with that deadline may have been served.
func (s *State[R]) due(now time.Time) bool {
	s.earliest = time.Time{}
	if len(s.deadlines) == 0 {
		return false
	}
	s.earliest = s.deadlines[0].Deadline
	return !s.earliest.After(now)
}

func (s *State[R]) noteDeadline(deadline time.Time) {
	if s.earliest.IsZero() || deadline.Before(s.earliest) {
		s.earliest = deadline
	}
}

// deadlineHeap implements heap.Interface, with the waiter that expires first at the root.
type deadlineHeap[R any] []*entry[R]

func (h deadlineHeap[R]) Len() int           { return len(h) }
func (h deadlineHeap[R]) Less(i, j int) bool { return h[i].Deadline.Before(h[j].Deadline) }

func (h deadlineHeap[R]) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].deadlineIndex, h[j].deadlineIndex = i, j
}

// Push implements heap.Interface.
func (h *deadlineHeap[R]) Push(x any) {
	p := x.(*entry[R])
	p.deadlineIndex = len(*h)
	*h = append(*h, p)
}

// Pop implements heap.Interface.
func (h *deadlineHeap[R]) Pop() any {
	old := *h
	p := old[len(old)-1]
	old[len(old)-1] = nil
	*h = old[:len(old)-1]
	return p
}
