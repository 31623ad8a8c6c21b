package bucket

import (
	"time"

	"sluice.internal/sluice.git/limits/leasetime"
)

// Usage is a governor's report to the actor that assigns its slots (the keeper),
// as of the end of a turn.
//
// A report with a new Version acknowledges the Entitle with that version. Until
// the next Entitle, Open never exceeds the larger of Slots and this report's Open.
// While Open is above Slots it only falls, and each decrease is reported.
type Usage struct {
	Bucket  string
	Version uint64 // version of the latest Entitle
	Slots   int    // slots that the bucket may use: those of the Entitle, or more while it retains some
	Open    int    // connections at the server that has the most, including those dialing or closing
	InUse   int    // leases, and slots that are being prepared for a request; includes the background slot and the last reserved one if there are any
	Kept    int    // the part of InUse that will not serve a waiter soon: long leases, and those two slots
	Fixed   int    // the part of InUse and Waiting that can serve no waiter: leases that outlast the usual ones, and all reserved slots
	Idle    int
	Waiting int // additional slots wanted; 0 while paused, or while the node's connections may suffice
	// Oldest is when the request that has waited longest arrived; zero if none waits.
	Oldest    time.Time
	Stalled   time.Time          // the later of Oldest and the end of the last client's lease; zero if no request waits
	Unserved  time.Time          // since when no waiter has been served; zero if none waits, or a further slot would serve none
	LeaseTime leasetime.Estimate // how long leases last while requests wait
	Acquired  uint64             // grants so far
	Tenants   int                // total weight of recently active tenants; 0 without fair queuing
	Keys      int                // pool keys in regular use, each of which needs a connection; 0 while paused
	Rate      int                // clients' grants per second with those keys; 0 while paused
	// ReserveFree means that the last reserved connection is unused, and counted in Kept.
	ReserveFree bool
	// LacksReserve means that a client process that holds a connection is stalled, and needs a slot for another.
	LacksReserve bool
	// RetainsInspection means that the node has a background slot, and would retain it if its slots were lowered.
	RetainsInspection bool
	// LacksInspection means that a client awaits inspection, and the node has no background slot.
	LacksInspection bool
}

// usage returns the current Usage, without the bucket's name.
func (s *state) usage() Usage {
	idle := s.conns.idle.len() + len(s.conns.spares) + int(s.conns.rests.restingCount.Load())
	u := Usage{
		Version: s.entitlement.version, Slots: s.slots(), Open: s.slotsInUse(), Idle: idle, Waiting: s.demand(), Acquired: s.conns.granted, Tenants: s.accounts.activeWeight,
		InUse: s.conns.open - idle - len(s.conns.cleanings) - s.conns.closing - s.conns.unclaimedDials,
	}
	if u.InUse > 0 && s.backgroundSlotFree() && !s.lacksBackgroundSlot() { // so that the node does not lend the background slot to a peer
		u.InUse++
		u.Kept++
	}
	u.ReserveFree, u.LacksReserve = u.InUse > 0 && s.lastReservedFree(), s.lacksReserve()
	if u.ReserveFree {
		u.InUse++
		u.Kept++
	}
	u.Fixed = u.Kept + min(s.reservedDemand(), max(u.Waiting-1, 0))
	u.LeaseTime = s.turnover.leaseTime
	withheld := s.hasBackgroundSlot() && s.clientConns() > 0
	u.RetainsInspection = withheld && s.backgroundNeed.exists()
	u.LacksInspection = s.backgroundNeed.awaited && s.lacksBackgroundSlot()
	for _, l := range s.conns.leases {
		inBackgroundSlot := withheld && l.background && s.conns.backgroundLeases == 1
		if !l.heldLong(s.now) && !inBackgroundSlot {
			continue
		}
		u.Kept++
		if inBackgroundSlot || s.turnover.isFixed(l, s.now) {
			u.Fixed++
		}
	}
	if !s.paused && !s.closed {
		u.Keys, u.Rate = s.keyUsage.active, s.keyUsage.rate
	}
	if r := s.queue.head; r != nil && (!s.paused || s.waitingTest() != nil) {
		u.Oldest = r.arrived
		u.Stalled = later(r.arrived, s.stall.completedAt)
		u.Unserved = s.unservedSince(r.arrived, u.InUse)
	}
	return u
}

// reportDue reports whether a usage report must be sent after the message that was
// just handled. At a tick, any change is reported. Between ticks, a grant is not
// reported if it stays within the slots and no request waits.
func (s *state) reportDue(tick bool) bool {
	t, open := &s.entitlement.reported, s.slotsInUse()
	switch {
	case !s.entitlement.acked, s.entitlement.governed && s.slots() < t.Slots, (s.demand() > 0) != (t.Waiting > 0):
		return true
	case open != t.Open && (s.queue.waiting > 0 || s.closed || max(open, t.Open) > s.slots()):
		return true
	}
	return tick && s.usage() != *t
}

// report returns the current usage and records it as reported.
func (s *state) report() Usage {
	s.entitlement.acked, s.entitlement.reported = true, s.usage()
	return s.entitlement.reported
}

// endTurn publishes the gauges and, if due, reports the usage.
func (g *governor) endTurn(ticked bool) {
	g.updateCensusLimit() // must come first: the report may let another node take a slot
	g.publish()
	g.announceWaiting()
	if g.cfg.Report != nil && g.state.reportDue(ticked) {
		u := g.state.report()
		u.Bucket = g.cfg.ID
		g.cfg.Report(u)
	}
}
