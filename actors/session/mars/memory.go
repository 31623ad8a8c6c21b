package mars

import "sync/atomic"

// Memory is the node-wide budget for buffering results that clients have not read.
type Memory struct {
	Limit     int // in bytes; 0 disables MARS
	usedBytes atomic.Int64
}

// allows reports whether a client may buffer n more bytes, given the number that it already holds.
// A client may use a quarter of the limit, and never more than remains free. So each large result
// leaves at least half of the previously free memory, and small results still fit.
func (m *Memory) allows(held, n int) bool {
	free := int64(m.Limit) - m.usedBytes.Load() - int64(n)
	return held+n <= m.Limit/4 && int64(held+n) <= free
}
