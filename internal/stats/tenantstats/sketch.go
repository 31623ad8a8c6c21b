package tenantstats

import (
	"container/heap"

	"sluice.internal/sluice.git/internal/indexheap"
)

// topSketch finds the heaviest keys of a stream in bounded memory, using the weighted
// Space-Saving algorithm of Metwally, Agrawal and El Abbadi. It always contains every
// key whose true weight exceeds total/capacity. When it is full, a new key replaces the
// lightest one and inherits its weight, which is recorded as excess.
type topSketch struct {
	capacity int
	total    float64
	byKey    map[Tenant]*cell
	lightest indexheap.Heap[*cell] // min-heap by weight
}

type cell struct {
	tenant Tenant
	weight float64 // never below the true weight
	excess float64 // upper bound on the overestimate in weight
	at     int     // index in the heap
}

func newSketch(capacity int) *topSketch {
	return &topSketch{capacity: capacity, byKey: map[Tenant]*cell{}}
}

// add adds a non-negative weight to a tenant.
func (s *topSketch) add(t Tenant, weight float64) { s.merge(t, weight, 0) }

// merge adds an estimated weight to tenant t. excess is the most by which that estimate can be too
// high. If t is new and the sketch is full, t replaces the lightest tenant.
func (s *topSketch) merge(t Tenant, weight, excess float64) {
	if weight <= 0 {
		return
	}
	s.total += weight - excess
	c := s.byKey[t]
	switch {
	case c != nil:
		c.weight += weight
		c.excess += excess
		heap.Fix(&s.lightest, c.at)
	case len(s.lightest) < s.capacity:
		c = &cell{tenant: t, weight: weight, excess: excess}
		s.byKey[t] = c
		heap.Push(&s.lightest, c)
	default:
		c = s.lightest[0]
		delete(s.byKey, c.tenant)
		c.tenant, c.excess = t, c.weight+excess
		c.weight += weight
		s.byKey[t] = c
		heap.Fix(&s.lightest, 0)
	}
}

// Less and SetIndex implement indexheap.Item, the lightest first.
func (c *cell) Less(o *cell) bool { return c.weight < o.weight }
func (c *cell) SetIndex(i int)    { c.at = i }
