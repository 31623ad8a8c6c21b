package holding

import "sync"

// A turn is a period in which a lease needs its connection without a break. The node's history samples the turns in
// progress, so a request only increments a serial number in the word that it changes anyway.

// roster lists the marks that have not ended. Only the governor changes it.
type roster struct {
	mu     sync.Mutex
	marks  []*Entry
	grants uint16
}

// listing is a mark's entry in the roster.
type listing struct {
	client   uint32
	position int32  // in roster.marks, plus 1; 0 if the mark is not listed
	grant    uint16 // distinguishes consecutive leases of a client
}

// List adds the lease to those that Counts.EachTurn visits. It must follow Begin, and End must follow it.
func (m *Entry) List(client uint32) {
	r := &m.counts.roster
	r.mu.Lock()
	defer r.mu.Unlock()
	r.grants++
	r.marks = append(r.marks, m)
	m.listing = listing{client, int32(len(r.marks)), r.grants}
}

func (r *roster) remove(m *Entry) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if m.position == 0 {
		return
	}
	last := len(r.marks) - 1
	r.marks[m.position-1] = r.marks[last]
	r.marks[last].position = m.position
	r.marks[last] = nil
	r.marks = r.marks[:last]
	m.position = 0
}

// inTurn reports whether a lease of this kind is known to keep its connection from a waiting request.
func (k Kind) inTurn() bool { return k.needed() && k != Inspectable }

// EachTurn calls visit for each turn in progress. serial differs between consecutive turns of a client. visit must not
// block, because the governor may be waiting.
func (c *Counts) EachTurn(visit func(client, serial uint32)) {
	c.roster.mu.Lock()
	defer c.roster.mu.Unlock()
	for _, m := range c.roster.marks {
		if s := state(m.state.Load()); s.kind().inTurn() {
			visit(m.client, uint32(m.grant)<<16|uint32(s.turn()))
		}
	}
}
