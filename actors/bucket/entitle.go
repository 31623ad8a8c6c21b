package bucket

import "errors"

// Entitle tells a governor how many slots it may use from now on. The first one
// makes the bucket governed, for good: Settings.Limit is for display then.
// Versions rise; a message older than the last one seen is ignored.
//
// Fewer slots than are open close idle connections, least recently used first;
// those in use are closed as they come back, and no client is cut. With Force
// they are cut at once until no more than Slots are left: idle connections
// first, then those being cleaned, logins under way, and leases, newest first.
type Entitle struct {
	Version uint64
	Slots   int
	Force   bool
}

func (Entitle) bucketMsg() {}

// errLost stands for a refusal of cause SlotLost inside the state.
var errLost = errors.New("bucket: slot lost")

type (
	// doCut takes a lease's slot away: it tells the session and closes the
	// connection at once; then is told back with closed.
	doCut struct{ lease *Lease }
	// doAbort closes, at once, a connection that is being cleaned. That its
	// cleaning ended is still to be told.
	doAbort struct{ cleaning *cleaning }
	// doCallOff ends a dial that is under way, which is still to be told.
	doCallOff struct{ dial *dial }
)

func (doCut) effect()     {}
func (doAbort) effect()   {}
func (doCallOff) effect() {}

// entitlement is the last Entitle, and what was reported of it.
type entitlement struct {
	governed bool // Entitle sets how many may be open, not the settings
	slots    int
	version  uint64 // of the last one seen
	acked    bool   // and that it was seen has been reported
	told     Usage  // what was last reported
}

// limit is how many connections may be open, with configured as Settings.Limit.
func (e *entitlement) limit(configured int) int {
	if e.governed {
		return e.slots
	}
	return configured
}

// part is how many of a number of connections this node may have: as many as it has
// of the bucket's, and one at least. So all nodes together keep to the number, but
// for what is rounded up.
func (e *entitlement) part(most, configured int) int {
	if !e.governed || e.slots >= configured || configured == 0 {
		return most
	}
	return max(1, (most*e.slots+configured-1)/configured)
}

// slots is how many connections each server may have.
func (s *state) slots() int { return s.entitled.limit(s.set.Limit) }

// limit is how many connections may be open in all.
func (s *state) limit() int { return s.slots() + s.conns.excused.all }

// entitle takes a new number of slots.
func (s *state) entitle(e Entitle) []effect {
	if e.Version < s.entitled.version {
		return nil
	}
	s.entitled = entitlement{governed: true, version: e.Version, slots: max(e.Slots, 0), told: s.entitled.told}
	if e.Force { // what is left must fit at every server; the next turn counts again
		s.conns.excused.all, s.conns.excused.closed = 0, 0
	}
	out := append(s.recallAll(s.now), s.conns.shrink(s.limit(), e.Force)...)
	if e.Force {
		out = append(out, s.conns.cutDown(s.limit(), s.accounts, s.now)...)
	}
	return append(out, s.offer()...)
}
