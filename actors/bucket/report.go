package bucket

import "time"

// Usage is what a governor reports to the owner of its slots, as it is at the
// end of one of its turns.
//
// A report with a new Version acknowledges that Entitle. From then on, until a
// later one is seen, Open never exceeds the larger of Slots and the Open of
// this report; while it is above Slots it only falls, and each fall is reported.
type Usage struct {
	Bucket  string
	Version uint64 // of the last Entitle seen
	Slots   int    // that may be used
	Open    int    // connections, from before their dial until they are closed, at the server that has most
	InUse   int    // leases, and dials for requests with what they wait for
	Idle    int
	Waiting int // requests in the queue; 0 while the bucket is paused, or its own connections may do
	// Oldest is when the request that has waited longest arrived; zero if none waits.
	Oldest   time.Time
	Acquired uint64 // grants so far
	Tenants  int    // weights of those that had requests lately; 0: they are not told apart
}

// usage returns what is to be reported, but for the bucket's name.
func (s *state) usage() Usage {
	idle := s.conns.idle.len() + int(s.conns.rests.n.Load())
	u := Usage{
		Version: s.entitled.version, Slots: s.slots(), Open: s.slotsInUse(), Idle: idle, Waiting: s.wanting(), Acquired: s.conns.granted, Tenants: s.accounts.active,
		InUse: s.conns.open - idle - len(s.conns.busy) - s.conns.closing - s.conns.warmUps,
	}
	if r := s.queue.head; r != nil && !s.paused {
		u.Oldest = r.arrived
	}
	return u
}

// reportDue reports whether the owner of the slots must hear of a turn that has just ended.
// With tick, once a second, every change counts; else a grant within the slots, with nobody
// waiting, does not.
func (s *state) reportDue(tick bool) bool {
	t, open := &s.entitled.told, s.slotsInUse()
	switch {
	case !s.entitled.acked, (s.wanting() > 0) != (t.Waiting > 0):
		return true
	case open != t.Open && (s.queue.waiting > 0 || s.closed || max(open, t.Open) > s.slots()):
		return true
	}
	return tick && s.usage() != *t
}

// report returns the usage to report and notes that it is.
func (s *state) report() Usage {
	s.entitled.acked, s.entitled.told = true, s.usage()
	return s.entitled.told
}

// endTurn shows the state that a turn has left.
func (g *Governor) endTurn(ticked bool) {
	g.limitServers() // before the report gives a slot away
	g.publish()
	if g.cfg.Report != nil && g.state.reportDue(ticked) {
		u := g.state.report()
		u.Bucket = g.cfg.ID
		g.cfg.Report(u)
	}
}
