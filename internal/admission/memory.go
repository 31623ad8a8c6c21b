package admission

import (
	"math"
	"runtime/metrics"
	"sync/atomic"
)

const (
	// nearLimitPercent is the use of the memory limit above which the garbage collector has too little
	// room, and takes much of the CPU time.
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
	short   atomic.Bool // a recent reading was
}

func (m *memory) limited() bool { return m.limit > 0 && m.limit < math.MaxInt64 }

// observe records the bytes in use, and reports whether they are near the limit.
func (m *memory) observe(inUse int64) bool {
	near := inUse/nearLimitPercent >= m.limit/100
	m.near.Store(near)
	return near
}

// Full reports whether the node has no memory for another waiting request.
func (q *Queue) Full() bool {
	return q != nil && q.memory.near.Load() && q.memory.waiters.Load() >= max(q.memory.limit/bytesPerWaiter, minWaiters)
}

// AddWaiters changes the number of requests that wait, in this queue or for anything else.
func (q *Queue) AddWaiters(n int64) {
	if q != nil {
		q.memory.waiters.Add(n)
	}
}

// newMemoryReader returns a function that reads how much of Go's memory limit is in use, apart from
// garbage and free pages.
func newMemoryReader() func() int64 {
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
