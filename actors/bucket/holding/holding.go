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
	Prolonged        // like Uninspected, but for longer than any wait for a routine inspection
	Available        // a waiting request would get the connection at once
	Resting          // the client has finished, and may resume the lease unless the bucket takes it back
	ended            // the lease is over
)

// needed reports whether a lease of this kind keeps its connection from a waiting request.
func (k Kind) needed() bool { return k != Available && k != Resting && k != ended }

// Counts has the number of leases of each kind. It is safe for concurrent use.
type Counts struct {
	byKind      tally
	byLastPause tally
	released    atomic.Int64
	roster      roster
}

// Of returns the number of leases of a kind other than Running and Resting.
func (c *Counts) Of(k Kind) int { return c.byKind.of(k) }

// AtLastPause is like Of, but a lease that is running a request counts as the kind that it had before the request.
func (c *Counts) AtLastPause(k Kind) int { return c.byLastPause.of(k) }

// Released returns how many idle transactions have been released so far.
func (c *Counts) Released() int64 { return c.released.Load() }

// tally counts leases by kind.
type tally [ended]atomic.Int64

func (t *tally) of(k Kind) int { return int(max(t[k].Load(), 0)) }

func (t *tally) move(from, to Kind) {
	if from != to {
		t.add(to, 1)
		t.add(from, -1)
	}
}

func (t *tally) add(k Kind, n int64) {
	if k != Running && k != Resting && k != ended {
		t[k].Add(n)
	}
}

// state is a lease's kind, its purpose, its latest kind other than Running, and the number of its turn. They share a
// word, so that all change atomically.
type state uint32

func (s state) kind() Kind       { return Kind(s & 0xf) }
func (s state) purpose() Purpose { return Purpose(s >> 4 & 0xf) }
func (s state) lastPause() Kind  { return Kind(s >> 8 & 0xff) }
func (s state) turn() uint16     { return uint16(s >> 16) }

func (s state) after(k Kind) state {
	turn, lastPause, purpose := s.turn(), k, s.purpose()
	if k.inTurn() && !s.kind().inTurn() {
		turn++
	}
	switch k {
	case Running:
		lastPause, purpose = s.lastPause(), purpose.duringRequest()
	case Resting:
		purpose = ForRequest
	}
	return (state(turn)<<16 | state(lastPause<<8|k)).withPurpose(purpose)
}

func (s state) withPurpose(p Purpose) state { return s&^(0xf<<4) | state(p<<4) }

// Entry is a lease's entry in Counts. Before Begin and after End, its methods have no effect.
type Entry struct {
	counts *Counts
	meter  *Meter // may be nil
	state  atomic.Uint32
	listing
}

// Begin adds the lease to counts as Running. It must precede any concurrent use of m.
func (m *Entry) Begin(counts *Counts) { m.counts = counts }

// Measure adds the lease to meter too. It must directly follow Begin.
func (m *Entry) Measure(meter *Meter) {
	m.meter = meter
	meter.change(ended, Running)
}

// Set changes the lease's kind.
func (m *Entry) Set(k Kind) {
	for m.counts != nil {
		was := state(m.state.Load())
		if was.kind() == k || was.kind() == ended {
			return
		}
		if now := was.after(k); m.state.CompareAndSwap(uint32(was), uint32(now)) {
			m.counts.byKind.move(was.kind(), k)
			m.counts.byLastPause.move(was.lastPause(), now.lastPause())
			m.meter.change(was.kind(), k)
			return
		}
	}
}

// SetPurpose changes the lease's purpose, until the lease rests. A request ends the purposes of an idle client.
func (m *Entry) SetPurpose(p Purpose) {
	for m.counts != nil {
		was := state(m.state.Load())
		if was.purpose() == p || m.state.CompareAndSwap(uint32(was), uint32(was.withPurpose(p))) {
			return
		}
	}
}

// End removes the lease from the counts. A session may still call Set, because the bucket can revoke a lease.
func (m *Entry) End() {
	m.Set(ended)
	if m.counts != nil {
		m.counts.roster.remove(m)
	}
}

// CountRelease counts the release of the client's idle transaction.
func (m *Entry) CountRelease() {
	if m.counts != nil {
		m.counts.released.Add(1)
	}
}
