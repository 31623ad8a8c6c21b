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

// Less and SetIndex implement indexheap.Item, with the waiter that expires first at the root.
func (p *entry[R]) Less(o *entry[R]) bool { return p.Deadline.Before(o.Deadline) }
func (p *entry[R]) SetIndex(i int)        { p.deadlineIndex = i }
