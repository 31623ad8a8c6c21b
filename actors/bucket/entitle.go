package bucket

import "errors"

// Entitle sets how many slots a governor may use. The first Entitle makes the
// bucket governed permanently, after which Settings.Limit no longer sets its
// slots. A message with a lower version than the last is ignored.
//
// If more connections are open than Slots, idle ones are closed, least
// recently used first. Those in use are closed on release, so no client is
// disconnected. With Force, connections are aborted until at most Slots
// remain: first idle ones, then those being cleaned, then logins in progress,
// then leases, newest first.
type Entitle struct {
	Version uint64
	Slots   int
	Force   bool
}

func (Entitle) bucketMsg() {}

// errSlotLost is the state's internal error for refusal.SlotLost.
var errSlotLost = errors.New("bucket: slot lost")

type (
	// doRevokeLease revokes a lease: it notifies the session and aborts the connection.
	// A closed message follows.
	doRevokeLease struct{ lease *Lease }
	// doAbort aborts a connection that is being cleaned. A cleaned message
	// still follows.
	doAbort struct{ cleaning *cleaning }
	// doCancelDial cancels a dial in progress. A dialed message still follows.
	doCancelDial struct{ dial *dial }
)

func (doRevokeLease) effect() {}
func (doAbort) effect()       {}
func (doCancelDial) effect()  {}

// entitlement holds the latest Entitle and the latest usage report.
type entitlement struct {
	governed bool // Entitle sets the limit, not Settings
	slots    int
	version  uint64 // version of the latest Entitle
	acked    bool   // a report has acknowledged that version
	reported Usage  // the latest report
}

// limit returns how many connections may be open. configured is
// Settings.Limit.
func (e *entitlement) limit(configured int) int {
	if e.governed {
		return e.slots
	}
	return configured
}

// share returns this node's share of a fleet-wide connection limit:
// proportional to its slots, and at least 1. Together the nodes exceed the
// limit only by rounding.
func (e *entitlement) share(most, configured int) int {
	if !e.governed || e.slots >= configured || configured == 0 {
		return most
	}
	return max(1, (most*e.slots+configured-1)/configured)
}

// slots returns how many connections this node may have open at each server.
func (s *state) slots() int { return s.entitled.limit(s.settings.Limit) }

// limit returns how many connections this node may have open at all of the bucket's servers together.
func (s *state) limit() int { return s.slots() + s.conns.excused.all }

// entitle applies a new number of slots.
func (s *state) entitle(e Entitle) []effect {
	if e.Version < s.entitled.version {
		return nil
	}
	s.entitled = entitlement{governed: true, version: e.Version, slots: max(e.Slots, 0), reported: s.entitled.reported}
	if e.Force { // the remaining connections must fit at every server; the next turn recounts
		s.conns.excused.all, s.conns.excused.closed = 0, 0
	}
	out := append(s.recallAll(s.now), s.conns.shrink(s.limit(), e.Force)...)
	if e.Force {
		out = append(out, s.conns.abortExcess(s.limit(), s.accounts, s.now)...)
	}
	return append(out, s.serveNext()...)
}
