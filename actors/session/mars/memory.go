package mars

import "sync/atomic"

// Memory is the node-wide budget for buffering results that clients have not read.
type Memory struct{ limit, usedBytes atomic.Int64 }

// SetLimit sets the budget in bytes. Buffered results stay, even if they exceed it.
func (m *Memory) SetLimit(bytes int) { m.limit.Store(int64(bytes)) }

// allows reports whether a client that has buffered "held" bytes may buffer n more. Its new total
// must not exceed a quarter of the limit, nor the memory that would remain free. So a large result
// takes at most half of the free memory, and small results still fit.
func (m *Memory) allows(held, n int) bool {
	limit := m.limit.Load()
	free := limit - m.usedBytes.Load() - int64(n)
	return int64(held+n) <= min(limit/4, free)
}

// ReserveSpare reserves n more bytes for a stalled client that already has "held" bytes, and that can wait if it gets
// no more. Such clients use only half of the limit, and each takes at most half of what is free in that half. The
// other half is enough for the largest share of a MARS client, whose requests fail without memory.
func (m *Memory) ReserveSpare(held, n int) bool {
	free := m.limit.Load()/2 - m.usedBytes.Add(int64(n))
	if int64(held+n) > free {
		m.Release(n)
		return false
	}
	return true
}

// Release returns bytes that ReserveSpare has taken.
func (m *Memory) Release(n int) { m.usedBytes.Add(int64(-n)) }

// Used returns the number of bytes in use.
func (m *Memory) Used() int64 { return m.usedBytes.Load() }
