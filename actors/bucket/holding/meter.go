package holding

import "sync/atomic"

// A Meter finds how many leases have needed their connections at the same time. It is safe for concurrent use.
type Meter struct {
	inUse atomic.Int32
	peak  atomic.Int32
}

// TakePeak returns the highest number since the previous call.
func (m *Meter) TakePeak() int {
	peak := m.peak.Swap(0)
	m.raisePeak(m.inUse.Load())
	return int(peak)
}

func (m *Meter) raisePeak(to int32) {
	for {
		if peak := m.peak.Load(); peak >= to || m.peak.CompareAndSwap(peak, to) {
			return
		}
	}
}

// change records that a lease has changed its kind. m may be nil.
func (m *Meter) change(from, to Kind) {
	switch {
	case m == nil || from.needed() == to.needed():
	case to.needed():
		m.raisePeak(m.inUse.Add(1))
	default:
		m.inUse.Add(-1)
	}
}
