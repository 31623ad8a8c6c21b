package queue

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/actor"
)

var epoch = time.Date(2024, 1, 1, 0, 0, 0, 0, time.UTC)

// at returns a test time, in seconds after the epoch.
func at(seconds int) time.Time { return epoch.Add(time.Duration(seconds) * time.Second) }

// waiter returns a waiter with the given arrival time and deadline, in seconds.
func waiter(id int, from, to int) Waiter[int] {
	return Waiter[int]{ID: actor.ID(id), Order: uint64(id), Arrived: at(from), Deadline: at(to), Request: id}
}

// next takes the next request out of the queue, and returns 0 if there is none.
func next(s *State[int], now int) int {
	r, _ := s.Next(func(int) bool { return true }, at(now))
	return r
}

func TestState(t *testing.T) {
	type step struct {
		do   func(s *State[int]) any
		want any
	}
	enter := func(id, from, to int, want error) step {
		return step{func(s *State[int]) any { return s.Enqueue(waiter(id, from, to), false, at(from)) }, want}
	}
	again := func(id, now, to int, want error) step {
		return step{func(s *State[int]) any { return s.Enqueue(waiter(id, 0, to), true, at(now)) }, want}
	}
	offer := func(now, want int) step {
		return step{func(s *State[int]) any { return next(s, now) }, want}
	}
	offerEven := func(now, want int) step {
		return step{func(s *State[int]) any {
			r, _ := s.Next(func(r int) bool { return r%2 == 0 }, at(now))
			return r
		}, want}
	}
	remove := func(id int, want bool) step {
		return step{func(s *State[int]) any { return s.Remove(actor.ID(id)) }, want}
	}
	expire := func(now int, want ...int) step {
		return step{func(s *State[int]) any { return s.Expire(at(now)) }, want}
	}
	limit := func(n int) step {
		return step{func(s *State[int]) any { s.SetLimit(n); return n }, n}
	}
	tests := []struct {
		name  string
		limit int
		steps []step
		left  int
	}{
		{"in order of arrival", 0, []step{
			enter(1, 0, 9, nil), enter(2, 0, 9, nil), enter(3, 0, 9, nil), offer(1, 1), offer(1, 2), offer(1, 3), offer(1, 0),
		}, 0},
		{"nobody there", 0, []step{offer(0, 0)}, 0},
		{"limit", 2, []step{
			enter(1, 0, 9, nil), enter(2, 0, 9, nil), enter(3, 0, 9, Full), offer(1, 1), enter(4, 1, 9, nil),
		}, 2},
		{"limit raised, lowered, removed", 1, []step{
			enter(1, 0, 9, nil), limit(2), enter(2, 0, 9, nil), limit(1),
			enter(3, 0, 9, Full), offer(0, 1), enter(4, 0, 9, Full), limit(0), enter(5, 0, 9, nil),
		}, 2},
		{"one who comes again is not counted twice", 1, []step{
			enter(1, 0, 9, nil), offer(0, 1), enter(2, 0, 9, nil), again(1, 0, 9, nil), offer(0, 1), offer(0, 2),
		}, 0},
		{"several come again, in any order", 0, []step{
			enter(1, 0, 9, nil), enter(2, 0, 9, nil), enter(3, 0, 9, nil), enter(4, 0, 9, nil),
			offer(0, 1), offer(0, 2), offer(0, 3), again(2, 0, 9, nil), again(3, 0, 9, nil), again(1, 0, 9, nil),
			offer(0, 1), offer(0, 2), offer(0, 3), offer(0, 4),
		}, 0},
		{"who comes late goes to its place", 0, []step{enter(5, 0, 9, nil), enter(4, 0, 9, nil), offer(0, 4)}, 1},
		{"who comes again too late", 0, []step{enter(1, 0, 3, nil), offer(2, 1), again(1, 3, 3, TimedOut)}, 0},
		{"nobody is served at its deadline", 0, []step{enter(1, 0, 3, nil), enter(2, 0, 4, nil), offer(3, 2), expire(3, 1)}, 0},
		{"all too late", 0, []step{enter(1, 0, 3, nil), enter(2, 0, 3, nil), offer(3, 0), expire(3, 1, 2)}, 0},
		{"expiry out of order", 0, []step{
			enter(1, 0, 9, nil), enter(2, 0, 3, nil), enter(3, 0, 5, nil), expire(2), expire(3, 2), expire(9, 1, 3),
		}, 0},
		{"no waiting allowed", 0, []step{enter(1, 5, 5, TimedOut)}, 0},
		{"who leaves", 0, []step{enter(1, 0, 9, nil), enter(2, 0, 9, nil), remove(1, true), remove(1, false), offer(0, 2), remove(2, false)}, 0},
		{"twice", 0, []step{enter(1, 0, 9, nil), enter(1, 0, 9, Twice), offer(0, 1), offer(0, 0)}, 0},
		{"who fits", 0, []step{
			enter(1, 0, 9, nil), enter(2, 0, 9, nil), enter(3, 0, 2, nil), enter(4, 0, 9, nil), offerEven(1, 2),
			offerEven(2, 4), offerEven(2, 0), offer(2, 1), expire(2, 3),
		}, 0},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			s := NewState[int](tt.limit)
			for i, st := range tt.steps {
				if got := fmt.Sprint(st.do(s)); got != fmt.Sprint(st.want) {
					t.Fatalf("step %d: got %v, want %v", i+1, got, st.want)
				}
			}
			if s.Len() != tt.left {
				t.Errorf("%d left, want %d", s.Len(), tt.left)
			}
		})
	}
}

func TestEarliestAndOldest(t *testing.T) {
	s := NewState[int](0)
	if !s.earliest.IsZero() || s.Oldest() != 0 || s.Upcoming() != 0 {
		t.Error("somebody waits in an empty queue")
	}
	for _, w := range []Waiter[int]{waiter(1, 0, 9), waiter(2, 1, 4), waiter(3, 1, 6)} {
		if err := s.Enqueue(w, false, w.Arrived); err != nil {
			t.Fatal(err)
		}
	}
	if !s.earliest.Equal(at(4)) || s.Oldest() != 1 {
		t.Errorf("the earliest deadline is %v, %d has waited longest", s.earliest, s.Oldest())
	}
	s.Remove(2)
	if s.due(at(5)) || !s.earliest.Equal(at(6)) || !s.due(at(6)) {
		t.Errorf("the earliest deadline is %v", s.earliest)
	}
}

// TestStateRandom compares the queue with a plain slice.
func TestStateRandom(t *testing.T) {
	tenants := []string{"", "a", "b"}
	for seed := range uint64(300) {
		rng := rand.New(rand.NewPCG(seed, 2))
		s := NewState[int](5)
		var waiting, taken []Waiter[int]
		paid := map[string]float64{}
		now, last := 0, 0
		next := func() (at int) { // order by the tenant's total charge, then by arrival
			at = -1
			for i, w := range waiting {
				if w.Deadline.After(epoch.Add(time.Duration(now)*time.Second)) && (at < 0 || paid[w.Tenant] < paid[waiting[at].Tenant]) {
					at = i
				}
			}
			return at
		}
		for range 200 {
			now += rng.IntN(2)
			switch rng.IntN(7) {
			case 0, 1:
				last++
				w := waiter(last, now, now+1+rng.IntN(20))
				w.Tenant = tenants[rng.IntN(1+int(seed%3))]
				w.Paid = paid[w.Tenant]
				var want error
				if len(waiting) >= 5 {
					want = Full
				} else {
					waiting = append(waiting, w)
				}
				if err := s.Enqueue(w, false, at(now)); !errors.Is(err, want) {
					t.Fatalf("seed %d: %d is let in: %v, want %v", seed, last, err, want)
				}
			case 2:
				if len(taken) > 0 && taken[0].Deadline.After(at(now)) {
					w := taken[0]
					w.Paid = paid[w.Tenant]
					taken = taken[1:]
					waiting = append(waiting, w)
					slices.SortFunc(waiting, func(a, b Waiter[int]) int { return int(a.Order) - int(b.Order) })
					if err := s.Enqueue(w, true, at(now)); err != nil {
						t.Fatalf("seed %d: %d does not come back: %v", seed, w.Request, err)
					}
				}
			case 3:
				i := next()
				if r, ok := s.Next(func(int) bool { return true }, at(now)); ok != (i >= 0) || ok && waiting[i].Request != r {
					t.Fatalf("seed %d: %d is next, of %v, who have paid %v", seed, r, waiting, paid)
				}
				if i >= 0 {
					taken = append(taken, waiting[i])
					waiting = slices.Delete(waiting, i, i+1)
				}
			case 4:
				id := actor.ID(1 + rng.IntN(last+1))
				before := len(waiting)
				waiting = slices.DeleteFunc(waiting, func(w Waiter[int]) bool { return w.ID == id })
				if s.Remove(id) != (len(waiting) < before) {
					t.Fatalf("seed %d: %d waited, or not", seed, id)
				}
			case 5:
				for _, r := range s.Expire(at(now)) {
					i := slices.IndexFunc(waiting, func(w Waiter[int]) bool { return w.Request == r })
					if i < 0 || waiting[i].Deadline.After(at(now)) {
						t.Fatalf("seed %d: %d has left, line %v", seed, r, waiting)
					}
					waiting = slices.Delete(waiting, i, i+1)
				}
			case 6:
				of := tenants[rng.IntN(3)]
				paid[of] += float64(rng.IntN(3))
				s.Pay(of, paid[of])
			}
			var want []int
			for _, w := range waiting {
				want = append(want, w.Request)
			}
			if got := slices.Collect(s.All()); !slices.Equal(got, want) || s.Len() != len(waiting) || len(s.tenants) > 3 {
				t.Fatalf("seed %d: %v wait, want %v", seed, got, want)
			}
		}
	}
}

// Peek prunes its search of the tenants. It must still find what a full search finds.
func TestPeekFindsTheFirstInTurn(t *testing.T) {
	now := epoch
	for seed := range uint64(200) {
		rng := rand.New(rand.NewPCG(seed, 1))
		s, tenants := NewState[int](0), 1+rng.IntN(30)
		paid := make([]float64, tenants)
		for i := range paid {
			paid[i] = float64(rng.IntN(4))
		}
		fits := map[int]bool{}
		want, wantPaid := 0, 0.0
		for id := 1; id <= 60; id++ {
			tenant := rng.IntN(tenants)
			w := Waiter[int]{ID: actor.ID(id), Tenant: fmt.Sprint(tenant), Paid: paid[tenant], Order: uint64(id), Deadline: now.Add(time.Hour), Request: id}
			if err := s.Enqueue(w, false, now); err != nil {
				t.Fatal(err)
			}
			if fits[id] = rng.IntN(15) == 0; fits[id] && (want == 0 || w.Paid < wantPaid) {
				want, wantPaid = id, w.Paid
			}
		}
		if got, ok := s.Peek(func(id int) bool { return fits[id] }, now); got != want || ok != (want != 0) || s.Len() != 60 {
			t.Fatalf("seed %d: got %d, want %d; %d wait", seed, got, want, s.Len())
		}
	}
}

// Next removes and returns the request that Peek finds.
func (s *State[R]) Next(fits func(R) bool, now time.Time) (r R, ok bool) {
	p := s.find(0, nil, fits, now)
	if p == nil {
		return r, false
	}
	s.remove(p)
	return p.Request, true
}
