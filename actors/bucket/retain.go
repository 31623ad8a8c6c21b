package bucket

// The fleet moves free slots first, and both the background slot and the last reserved connection are free slots. So
// while its clients may need them, a governor retains them when its slots are lowered. It gives up the next slot that a
// client releases instead.

// backgroundNeed records whether clients may need the background slot to release their connections. They do while one
// runs a request or awaits inspection. A client is briefly in neither state between the two, so the need ends only when
// two samples in a row find none.
type backgroundNeed struct {
	awaited  bool // the last result of Config.AwaitsInspection
	current  bool // a sample since the last tick, including that tick's, has found a need
	previous bool // the value of current before the last tick
}

func (n *backgroundNeed) tick() {
	n.previous = n.current
	n.current = false
}

func (n *backgroundNeed) exists() bool { return n.current || n.previous }

// sampleInspection must precede state.tick and state.entitle.
func (g *governor) sampleInspection() {
	g.state.backgroundNeed.awaited = g.cfg.AwaitsInspection != nil && g.cfg.AwaitsInspection()
}

func (s *state) sampleBackgroundNeed() {
	if s.settings.BackgroundSlot && (s.backgroundNeed.awaited || s.runsClientRequest()) {
		s.backgroundNeed.current = true
	}
}

// runsClientRequest reports whether a client has a request in progress on a connection, or is about to.
func (s *state) runsClientRequest() bool {
	leases := 0
	for _, l := range s.conns.leases {
		if l.background {
			continue
		}
		if user, known := l.user.Load().(User); known && user.Busy() || !known && !l.heldLong(s.now) {
			return true
		}
		leases++
	}
	return s.clientConns() > leases
}

// slotsToRetain returns the number of slots for the clients' connections and for the free slots that they may need. It
// is 0 if they need no free slot.
func (s *state) slotsToRetain() int {
	switch clients := s.clientConns(); {
	case clients == 0:
	case s.entitlement.retainsReserve && s.settings.Reserve > 0:
		return clients + s.backgroundSlots() + 1
	case s.backgroundSlots() > 0 && s.backgroundNeed.exists():
		return clients + 1
	case s.turnSlot.awaitsFirstRequest(s):
		return s.turnSlot.slots
	}
	return 0
}

// trimRetained gives up the retained slots that are no longer needed. It reports whether the limit fell.
func (s *state) trimRetained() bool {
	e := &s.entitlement
	if e.retained == 0 {
		return false
	}
	before := s.slots()
	e.retained = min(e.retained, s.slotsToRetain())
	if e.retained <= e.slots {
		e.retained = 0
		e.retainsReserve = false
	}
	return s.slots() < before
}

// owesSlot reports whether the fleet, or a lowered limit, waits for a client to release a connection.
func (s *state) owesSlot() bool { return s.entitlement.retained > 0 || s.conns.surplus(s.limit()) > 0 }
