package mars

import "sync/atomic"

// Memory is the node-wide budget for buffering results that clients have not read.
type Memory struct {
	Limit     int // in bytes; 0 disables MARS
	usedBytes atomic.Int64
}

// allows reports whether a client that has buffered "held" bytes may buffer n more. Its new total
// must not exceed a quarter of the limit, nor the memory that would remain free. So a large result
// takes at most half of the free memory, and small results still fit.
func (m *Memory) allows(held, n int) bool {
	free := int64(m.Limit) - m.usedBytes.Load() - int64(n)
	return held+n <= m.Limit/4 && int64(held+n) <= free
}
