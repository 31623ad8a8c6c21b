package queue

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

func TestYieldingWaitersGoLastAndNewestFirst(t *testing.T) {
	for seed := range uint64(200) {
		rng := rand.New(rand.NewPCG(seed, 3))
		s, tenants := NewState[int](0), 1+rng.IntN(10)
		var model []Waiter[int]
		for id := 1; id <= 200; id++ {
			w, tenant := waiter(id, 0, 100), rng.IntN(tenants)
			w.Tenant, w.Paid, w.Yields = fmt.Sprint(tenant), float64(tenant%3), rng.IntN(2) == 0
			if err := s.Enqueue(w, false, epoch); err != nil {
				t.Fatal(err)
			}
			model = append(model, w)
			if rng.IntN(20) == 0 {
				yields := func(id int) bool { return (id+tenant)%3 > 0 }
				s.Reorder(yields)
				for i := range model {
					model[i].Yields = yields(model[i].Request)
				}
			}
			rank := func(w Waiter[int]) int {
				if w.Yields {
					return 1000 - w.Request
				}
				return w.Request
			}
			slices.SortFunc(model, func(a, b Waiter[int]) int { return cmp.Or(cmp.Compare(a.Paid, b.Paid), rank(a)-rank(b)) })
			fits := func(r int) bool { return (r+id)%4 == 0 }
			want := 0
			if i := slices.IndexFunc(model, func(w Waiter[int]) bool { return fits(w.Request) }); i >= 0 {
				want = model[i].Request
				model = slices.Delete(model, i, i+1)
			}
			if got, _ := s.Next(fits, epoch); got != want {
				t.Fatalf("seed %d: %d is next, want %d", seed, got, want)
			}
		}
	}
}

// BenchmarkOverloadedQueue has 10,000 yielding waiters. In each round, two arrive, the newest is
// served, and the oldest expires.
func BenchmarkOverloadedQueue(b *testing.B) {
	s := NewState[int](0)
	for now := 0; b.Loop(); now++ {
		for id := 2*now + 1; id <= 2*now+2; id++ {
			w := waiter(id, now, now+10000)
			w.Yields = true
			if err := s.Enqueue(w, false, at(now)); err != nil {
				b.Fatal(err)
			}
		}
		next(s, now)
		s.Expire(at(now))
	}
}
