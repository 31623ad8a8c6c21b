package bucket

import "errors"

// Entitle sets how many slots a governor may use. From the first Entitle on,
// Settings.Limit never sets the bucket's slots again. A message with a lower
// version than the last is ignored.
//
// If more connections are open than Slots, idle ones are closed, least
// recently used first. Those in use are closed on release, so no client is
// disconnected. With Force, connections are aborted until at most Slots
// remain: first idle ones and spares, then those being cleaned, then logins in progress,
// then leases, newest first.
//
// A governor with a reserve or a background slot may retain slots above Slots until its clients release
// connections; see Usage.Slots. With Force or LendReserve, it retains none.
type Entitle struct {
	Version     uint64
	Slots       int
	Force       bool
	LendReserve bool
	LastSlot    bool // a slot that this message adds may serve clients instead of inspection; see turnSlot
}

func (Entitle) bucketMsg() {}

// errSlotLost is the error that type state uses internally for refusal.SlotLost.
var errSlotLost = errors.New("bucket: slot lost")

type (
	// doRevokeLease revokes a lease: it notifies the session and aborts the
	// connection. The governor then gets a "closed" message.
	doRevokeLease struct{ lease *Lease }
	// doAbort aborts a connection that is being cleaned. The governor still gets the
	// "cleaned" message.
	doAbort struct{ cleaning *cleaning }
	// doCancelDial cancels a dial in progress. The governor still gets the "dialed" message.
	doCancelDial struct{ dial *dial }
)

func (doRevokeLease) effect() {}
func (doAbort) effect()       {}
func (doCancelDial) effect()  {}

// entitlement holds the latest Entitle and the latest usage report.
type entitlement struct {
	governed bool // the limit comes from Entitle messages, not from Settings
	slots    int
	retained int    // the limit while it is above slots, otherwise 0; see retain.go
	version  uint64 // version of the latest Entitle
	acked    bool   // a usage report has acknowledged the latest Entitle
	reported Usage  // the latest usage report

	retainsReserve bool // retained includes the last reserved connection
}

// limit returns how many connections may be open. The argument is Settings.Limit.
func (e *entitlement) limit(configured int) int {
	if e.governed {
		return max(e.slots, e.retained)
	}
	return configured
}

// share returns this node's part of a fleet-wide limit, which is the first argument. For example, a
// node with a quarter of the bucket's configured slots gets a quarter of that limit. The result is
// rounded up and is at least 1, so the nodes together can exceed the limit slightly.
func (e *entitlement) share(most, configured int) int {
	if !e.governed || e.slots >= configured || configured == 0 {
		return most
	}
	return max(1, (most*e.slots+configured-1)/configured)
}

// slots returns how many connections this node may have open at each server.
func (s *state) slots() int { return s.entitlement.limit(s.settings.Limit) }

// limit returns how many connections this node may have open at all of the bucket's servers together.
func (s *state) limit() int {
	if s.shortOfDescriptors() {
		return s.fileCeiling
	}
	return s.slots() + s.conns.exempt.all
}

// entitle applies a new number of slots.
func (s *state) entitle(e Entitle) []effect {
	if e.Version < s.entitlement.version {
		return nil
	}
	next := entitlement{governed: true, version: e.Version, slots: max(e.Slots, 0), reported: s.entitlement.reported}
	if s.entitlement.governed && !e.Force && !e.LendReserve {
		next.retained = s.slots()
		next.retainsReserve = next.retained > 0 && s.keepsLastReserved()
	}
	raised := next.slots > s.slots()
	s.entitlement = next
	if raised {
		s.turnSlot = newTurnSlot(s, e)
	}
	s.sampleBackgroundNeed()
	s.trimRetained()
	// The connections that remain must fit within the slots at every server, so none
	// is exempt from the limit. The next turn recounts the exempt ones.
	if e.Force {
		s.conns.exempt.all, s.conns.exempt.closed = 0, 0
	}
	out := s.recallAll(s.now)
	s.trimRetained() // resting leases have counted as clients until now
	out = append(out, s.shrink(e.Force)...)
	if e.Force {
		out = append(out, s.conns.abortExcess(s.limit(), s.accounts, s.now)...)
	}
	return append(out, s.serveNext()...)
}
