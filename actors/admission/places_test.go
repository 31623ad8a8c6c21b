package admission

import (
	"math/rand/v2"
	"strconv"
	"testing"

	"sluice.internal/sluice.git/actors/queue/patience"
)

func ownerOf(bucket, tenant string) Owner { return Owner{bucket, patience.Source{Tenant: tenant}} }

// nearLimit returns a Queue that is near its memory limit, and lets minWaiters requests wait outside the
// reserve.
func nearLimit() *Queue {
	q := new(Queue)
	q.memory.limit = 64 << 20
	q.memory.near.Store(true)
	return q
}

func TestOnlyOwnersAboveTheirShareAreRefused(t *testing.T) {
	for name, tt := range map[string]struct {
		paused   func(i int) Owner
		neighbor Owner
	}{
		"a bucket":                   {func(int) Owner { return ownerOf("a", "x") }, ownerOf("b", "x")},
		"a tenant":                   {func(int) Owner { return ownerOf("a", "x") }, ownerOf("a", "y")},
		"a bucket with many tenants": {func(i int) Owner { return ownerOf("a", strconv.Itoa(i)) }, ownerOf("b", "x")},
		"five such buckets":          {func(i int) Owner { return ownerOf(strconv.Itoa(i%5), strconv.Itoa(i)) }, ownerOf("b", "x")},
	} {
		const early, all = 1300, 5000 // the early ones fill the memory
		q := nearLimit()
		for i := range all {
			q.memory.near.Store(i >= early)
			if o := tt.paused(i); !q.Full(o) {
				q.TakePlace(o)
			}
		}
		for i := range 10 {
			if q.Full(tt.neighbor) {
				t.Fatalf("%s: the neighbor is refused with %d waiters", name, i)
			}
			q.TakePlace(tt.neighbor)
		}
		if n := q.memory.waiters.Load(); !q.Full(tt.paused(all)) || n > early+minWaiters {
			t.Errorf("%s: not limited at %d waiters", name, n)
		}
	}
}

func TestWaitersAreBoundedWhateverTheirOwners(t *testing.T) {
	for _, owners := range []int{1, 3, 100, 300000} {
		q, random := nearLimit(), rand.New(rand.NewPCG(1, 1))
		var taken []Place
		for range 10000 {
			if o := ownerOf(strconv.Itoa(random.IntN(owners)), strconv.Itoa(random.IntN(owners))); !q.Full(o) {
				taken = append(taken, q.TakePlace(o))
			}
			if len(taken) > 2*minWaiters {
				t.Fatalf("%d owners have %d waiters", owners, len(taken))
			}
			if random.IntN(3) == 0 {
				i := random.IntN(len(taken))
				q.FreePlace(taken[i])
				taken[i] = taken[0]
				taken = taken[1:]
			}
		}
		for _, p := range taken {
			q.FreePlace(p)
		}
		if p := q.memory.places; len(p.waitersByOwner) != 0 || len(p.reservedByBucket) != 0 || p.reserved != 0 {
			t.Errorf("%d owners leave %+v", owners, p)
		}
	}
}
