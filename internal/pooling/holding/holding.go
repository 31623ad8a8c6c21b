// Package holding counts a bucket's leased connections by what their clients hold them for. Sessions update the
// counts as their clients become idle or busy, so a reader visits neither clients nor leases.
package holding

import "sync/atomic"

// Kind is what a connection is held for.
type Kind uint32

// The kinds.
const (
	// Running is a request of a client or of the node. Counts omits it, because it is the remainder of the
	// connections in use.
	Running     Kind = iota
	Edit             // an idle transaction that cannot be released
	Pin              // an idle client that is pinned
	Other            // any other hold that a waiting request would not end, including session pooling
	Inspectable      // an idle transaction that an inspection may release
	Uninspected      // like Inspectable, but it has kept the connection across requests, so it may never be inspected
	Available        // a waiting request would get the connection at once
	Resting          // the client has finished, and may resume the lease unless the bucket takes it back
	ended            // the lease is over
)

// needed reports whether a lease of this kind keeps its connection from a waiting request.
func (k Kind) needed() bool { return k != Available && k != Resting && k != ended }

// Counts has the number of leases of each kind. It is safe for concurrent use.
type Counts struct {
	byKind   [ended]atomic.Int64
	released atomic.Int64
}

// Of returns the number of leases of a kind other than Running and Resting.
func (c *Counts) Of(k Kind) int { return int(max(c.byKind[k].Load(), 0)) }

// Released returns how many idle transactions have been released so far.
func (c *Counts) Released() int64 { return c.released.Load() }

func (c *Counts) add(k Kind, n int64) {
	if k != Running && k != Resting && k != ended {
		c.byKind[k].Add(n)
	}
}

// Mark is a lease's entry in Counts. Before Begin and after End, its methods have no effect.
type Mark struct {
	counts *Counts
	meter  *Meter // may be nil
	kind   atomic.Uint32
}

// Begin adds the lease to counts as Running. It must precede any concurrent use of m.
func (m *Mark) Begin(counts *Counts) { m.counts = counts }

// Measure adds the lease to meter too. It must directly follow Begin.
func (m *Mark) Measure(meter *Meter) {
	m.meter = meter
	meter.change(ended, Running)
}

// Set changes the lease's kind.
func (m *Mark) Set(k Kind) {
	for m.counts != nil {
		was := Kind(m.kind.Load())
		if was == k || was == ended {
			return
		}
		if m.kind.CompareAndSwap(uint32(was), uint32(k)) {
			m.counts.add(k, 1)
			m.counts.add(was, -1)
			m.meter.change(was, k)
			return
		}
	}
}

// HeldIdle reports whether the lease keeps its connection from waiting requests without running a request.
func (m *Mark) HeldIdle() bool {
	k := Kind(m.kind.Load())
	return k != Running && k.needed()
}

// End removes the lease from the counts. A session may still call Set, because the bucket can revoke a lease.
func (m *Mark) End() { m.Set(ended) }

// CountRelease counts the release of the client's idle transaction.
func (m *Mark) CountRelease() {
	if m.counts != nil {
		m.counts.released.Add(1)
	}
}
