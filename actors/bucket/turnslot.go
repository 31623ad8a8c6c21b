package bucket

import "time"

// A turnSlot is a background slot that clients may use. If the fleet has fewer free slots than nodes, a node whose
// connections are all held for long gets only one slot at its turn. It would serve nobody if it reserved that one.
//
// Inspection goes first, because it may free several connections. The slot stays reserved for a tick if a request
// runs, which may be blocked, and for as long as a client awaits inspection.
type turnSlot struct {
	slots   int       // the node's slots, including this one; 0 if it has no such slot
	opensAt time.Time // from when clients may use it
	open    bool
}

// newTurnSlot returns the state after the fleet has raised the node's slots.
func newTurnSlot(s *state, e Entitle) turnSlot {
	if !e.LastSlot || !s.settings.BackgroundSlot || s.queue.waiting == 0 {
		return turnSlot{}
	}
	t := turnSlot{slots: s.slots(), opensAt: s.now}
	if s.runsClientRequest() {
		t.opensAt = s.now.Add(tickInterval)
	}
	t.review(s)
	return t
}

// review opens or closes the slot. It becomes an ordinary background slot once another connection turns over.
func (t *turnSlot) review(s *state) {
	if t.slots == 0 {
		return
	}
	held := 0
	for _, l := range s.conns.leases {
		if !l.background && l.heldLong(s.now) {
			held++
		}
	}
	if t.slots != s.slots() || held < t.slots-1 {
		*t = turnSlot{}
		return
	}
	switch {
	case s.backgroundNeed.awaited:
		t.open = false
	case !t.open && !s.now.Before(t.opensAt) && s.queue.waiting > 0:
		t.open, t.opensAt = true, s.now
	}
}

// awaitsFirstRequest reports whether the slot has just opened, and has served nobody yet. The node retains it meanwhile,
// because it may first have to replace the connection with the bucket's login.
func (t *turnSlot) awaitsFirstRequest(s *state) bool {
	const longest = 3 * time.Second
	return t.isOpen(s.slots()) && s.turnover.servedAt.Before(t.opensAt) && s.now.Sub(t.opensAt) < longest
}

// isOpen reports whether clients may use all of the node's slots.
func (t *turnSlot) isOpen(slots int) bool { return t.open && t.slots == slots }
