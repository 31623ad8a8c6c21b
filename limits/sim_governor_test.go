package limits

import (
	"slices"
	"time"

	"sluice.internal/sluice.git/limits/leasetime"
)

// gov is a simulated governor. It opens connections for waiting clients, keeps them
// idle afterwards, and closes them when it has too few slots.
type gov struct {
	p      *proc
	bucket string

	inbox, outbox time.Duration // delivery time of the latest message in each direction
	version       uint64
	slots         int
	open          int     // open connections, including idle ones and those whose close is unacknowledged
	conns         []*conn // the open connections that are not being closed
	inUse         int
	closing       int
	lastServedAt  time.Duration // when a client last got a connection or began to wait
	waits         bool          // a client has been waiting since lastServedAt
	lastReported  Usage
	reportedAt    time.Duration
	gone          bool
	reserve       ReserveState
	retained      int // the limit that includes the unused slot of the reserve, or the inspection slot
	inspection    inspection
	leaseTime     leasetime.Estimate
	keys          int     // pool keys in regular use
	queries       []query // the requests in progress, in a world that calls runQueries
}

// want is how many connections clients would use.
func (g *gov) want() int { return g.p.h.want[g.bucket] }

func (g *gov) entitle(e Entitle) {
	if g.gone {
		return
	}
	if g.inspection != noInspection {
		g.retained = g.limit()
	}
	g.version, g.slots = e.Version, e.Slots
	if e.Force || e.LendReserve && e.Slots < g.retained {
		g.reserve, g.retained = ReserveNone, 0
	}
	g.shrink(e.Force)
	g.serve()
	g.report(true)
}

// shrink closes idle connections that exceed the governor's slots. If force is set, it
// also closes connections in use.
func (g *gov) shrink(force bool) {
	g.trimRetained()
	for g.open-g.closing > max(g.slots, g.retained) && (g.open-g.closing > g.inUse || force) {
		if g.open-g.closing == g.inUse {
			g.inUse--
			g.p.h.w.aborted++
		}
		g.close(force)
	}
}

func (g *gov) close(force bool) {
	d := g.p.h.w.p.Closing
	if force {
		d = 100 * time.Millisecond
	}
	last := len(g.conns) - 1
	c := g.conns[last]
	g.conns = g.conns[:last]
	g.closing++
	g.p.later(g.p.h.w.upTo(d), func() { g.end(c) })
}

// end closes a connection's socket. The slot becomes free when the server acknowledges the close
// or, if the server is unreachable, after its keep-alive timeout.
func (g *gov) end(c *conn) {
	w := g.p.h.w
	free := func() {
		if c.onDrop == nil {
			return
		}
		c.onDrop = nil
		g.closing--
		g.open--
		g.serve()
		g.report(g.open >= g.slots)
	}
	c.onDrop = func() { g.p.later(0, free) }
	c.end()
	wait := w.keepAlive
	if w.disabledRules.has(RuleKeepAlive) {
		wait /= 4
	}
	var look func()
	look = func() {
		if w.slotMustWait(c.fin && !c.gone) { // the server is reachable but slow
			g.p.later(100*time.Millisecond, look)
			return
		}
		free()
	}
	if !w.slotMustWait(true) {
		wait = 0
	}
	g.p.later(wait, look)
}

// slotMustWait reports whether a slot must stay taken because the server may still have its
// connection (R2).
func (w *world) slotMustWait(mayHave bool) bool {
	return mayHave && !w.disabledRules.has(RuleServerEnd)
}

// detectClosed detects the connections that the server has closed.
func (g *gov) detectClosed() {
	for _, c := range slices.Clone(g.conns) {
		if !c.gone {
			continue
		}
		g.conns = slices.DeleteFunc(g.conns, func(x *conn) bool { return x == c })
		g.open--
		g.inUse = min(g.inUse, len(g.conns))
	}
	g.serve()
	g.report(false)
}

// lostLogin dials a server that accepts the connection and is then partitioned. The node times out
// without knowing of the connection.
func (g *gov) lostLogin(d time.Duration) {
	s := g.p.h.w.servers[g.bucket]
	if !g.mayOpen() {
		return
	}
	g.open++
	g.closing++
	c := s.open(g.p)
	s.silence(g.p.h, d)
	g.p.later(500*time.Millisecond, func() { g.end(c) })
}

func (g *gov) mayOpen() bool {
	return !g.gone && g.open+g.freeReserve() < g.slots && g.p.h.clock() < g.p.node.Until(g.bucket) && g.p.h.w.servers[g.bucket].isReachableFrom(g.p.h)
}

// serve gives connections to waiting clients, and takes back those that are no longer needed.
func (g *gov) serve() {
	if g.gone {
		return
	}
	for g.inUse > g.want() {
		g.inUse--
		if g.open-g.closing > g.slots {
			g.close(false)
		}
	}
	g.trimRetained()
	for g.inUse < g.want() {
		switch room := g.inspection == noInspection || g.inUse == 0 || g.inUse+1 < g.limit(); {
		case room && g.open-g.closing > g.inUse+g.freeReserve(): // reuse an idle connection
			g.inUse++
			g.lastServedAt = g.p.h.clock()
		case room && g.mayOpen():
			g.open++
			g.inUse++
			g.lastServedAt = g.p.h.clock()
			g.conns = append(g.conns, g.p.h.w.servers[g.bucket].open(g.p))
		default:
			if !g.waits {
				g.waits, g.lastServedAt = true, g.p.h.clock()
			}
			return
		}
	}
	g.waits = false
}

// kept is how many of the connections in use are not released.
func (g *gov) kept() int { return min(g.p.h.kept[g.bucket], g.inUse) }

// fixed returns the number of fixed slots that the governor reports with u.
func (g *gov) fixed(u Usage) int {
	kept := u.Kept
	if g.inspection != noInspection && g.inspectionSlots() == 0 && u.Waiting > 1 {
		kept++
	}
	switch h := g.p.h; {
	case h.w.wrongFixed && !h.w.calm:
		return h.w.rnd.IntN(3*h.w.size) - h.w.size
	case !h.w.lacksTurns:
		return kept + g.queriesOlderThan(g.patience())
	case g.inspection == running: // the kept connections run blocked requests
		return kept - g.kept()
	default:
		return kept - min(h.busy, g.kept())
	}
}

// freeReserve returns 1 if the governor keeps a slot unused for its reserve, and otherwise 0.
func (g *gov) freeReserve() int {
	if g.inspection != noInspection {
		return 0
	}
	return min(g.retained, 1)
}

// releaseAtRandom is a release by world.turnover, which makes three per second. That rate gives the length of a lease.
func (g *gov) releaseAtRandom() {
	if turning := g.inUse - g.kept(); g.waits && turning > 0 {
		g.leaseTime.Add(time.Duration(turning) * time.Second / 3)
	}
	g.releaseOne()
}

// releaseOne releases one connection, which goes to the next client or is closed.
func (g *gov) releaseOne() {
	if g.gone || g.inUse == g.kept() {
		return
	}
	g.inUse--
	g.shrink(false)
	g.serve()
	g.report(false)
}

func (g *gov) report(always bool) {
	if g.gone {
		return
	}
	u := Usage{Bucket: g.bucket, Version: g.version, Open: g.open, InUse: g.inUse + g.freeReserve(), Waiting: max(g.want()-g.inUse, 0), Kept: g.kept() + g.freeReserve(), Slots: g.retained}
	if g.reserve == ReserveFree || u.Waiting > 0 {
		u.Reserve = g.reserve
	}
	g.reportInspection(&u)
	u.Keys, u.Rate = g.keys, g.keys*100
	u.Fixed = g.fixed(u)
	u.Kept += g.queriesOlderThan(time.Second)
	u.Patience = g.patience()
	if !always && u == g.lastReported && (u.Waiting == 0 || g.lastServedAt-g.reportedAt < time.Second) {
		return
	}
	g.lastReported, g.reportedAt = u, g.p.h.clock()
	if u.Waiting > 0 {
		u.Age = g.p.h.clock() - g.lastServedAt
		u.Stalled, u.Unserved = u.Age, max(u.Age, 1)
		if w := g.p.h.w; w.wrongFixed && !w.calm {
			u.Unserved, u.Patience = w.upTo(time.Minute), w.upTo(time.Minute)
		}
	}
	g.p.deliverInOrder(&g.outbox, func() { g.p.step(u) })
}

// setDemand sets how many connections to a bucket the clients of h need.
func (h *host) setDemand(bucket string, n int) {
	h.want[bucket] = n
	if p := h.proc; p != nil && p.alive {
		p.later(0, func() {
			g := p.govs[bucket]
			g.serve()
			g.report(false)
		})
	}
}
