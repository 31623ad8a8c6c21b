package admission

import (
	"math"
	"runtime/metrics"
	"sync"
	"sync/atomic"
)

const (
	// nearLimitPercent is the percentage of the memory limit above which the garbage collector has too
	// little free memory, and takes much of the CPU time.
	nearLimitPercent = 80
	// Near the limit, one request may still wait for each bytesPerWaiter of the limit, and at least
	// minWaiters. A waiter takes about 30 KB, so they add 3% of the limit. If clients or caches fill the
	// memory, rejecting the brief waits of a normal load would gain nothing.
	bytesPerWaiter, minWaiters = 1 << 20, 256
)

// memory counts the requests that wait anywhere in the node, and limits them near the memory limit.
type memory struct {
	limit   int64
	waiters atomic.Int64
	near    atomic.Bool // the last reading was near the limit
	short   atomic.Bool // a recent reading was near the limit

	mu     sync.Mutex
	places places
}

func (m *memory) limited() bool { return m.limit > 0 && m.limit < math.MaxInt64 }

// observe records the bytes in use, and reports whether they are near the limit.
func (m *memory) observe(inUse int64) bool {
	near := inUse/nearLimitPercent >= m.limit/100
	m.near.Store(near)
	return near
}

// unreservedPlaces is how many requests of any Owner may wait near the memory limit. As many again may
// wait in a reserve, of which each Owner gets only a share; see places.
func (m *memory) unreservedPlaces() int64 { return max(m.limit/bytesPerWaiter, minWaiters) }

// onlyReserveLeft reports whether further requests may wait only in the reserve.
func (m *memory) onlyReserveLeft() bool {
	return m.near.Load() && m.waiters.Load() >= m.unreservedPlaces()
}

// NearMemoryLimit reports whether the last reading of the node's memory was near its limit.
func (q *Queue) NearMemoryLimit() bool { return q != nil && q.memory.near.Load() }

// Full reports whether the node has no memory for another waiting request of o.
func (q *Queue) Full(o Owner) bool {
	if q == nil || !q.memory.onlyReserveLeft() {
		return false
	}
	m := &q.memory
	m.mu.Lock()
	defer m.mu.Unlock()
	return !m.places.withinShare(o, int(m.unreservedPlaces()))
}

// TakePlace counts a request that begins to wait, in this queue or for anything else.
func (q *Queue) TakePlace(o Owner) Place {
	if q == nil {
		return Place{}
	}
	p := Place{owner: o, inReserve: q.memory.onlyReserveLeft()}
	q.memory.add(p, 1)
	return p
}

// FreePlace undoes TakePlace.
func (q *Queue) FreePlace(p Place) {
	if q != nil {
		q.memory.add(p, -1)
	}
}

func (m *memory) add(p Place, n int) {
	if !m.limited() {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.waiters.Add(int64(n))
	m.places.add(p, n)
}

// NewMemoryReader returns a function that reads how much of Go's memory limit is in use, apart from
// garbage and free pages.
func NewMemoryReader() func() int64 {
	samples := []metrics.Sample{
		{Name: "/memory/classes/total:bytes"},
		{Name: "/gc/heap/live:bytes"},
		{Name: "/memory/classes/heap/objects:bytes"},
		{Name: "/memory/classes/heap/unused:bytes"},
		{Name: "/memory/classes/heap/free:bytes"},
		{Name: "/memory/classes/heap/released:bytes"},
	}
	return func() int64 {
		metrics.Read(samples)
		n := int64(samples[0].Value.Uint64() + samples[1].Value.Uint64())
		for _, s := range samples[2:] {
			n -= int64(s.Value.Uint64())
		}
		return n
	}
}
