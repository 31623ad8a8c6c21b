package bucket

import (
	"time"

	"sluice.internal/sluice.git/backend"
)

// A bucket may have several servers, such as failover partners, and the limit protects each one
// separately. A node with 10 slots may have 10 connections to each server. backend.Census checks
// that at every dial.
//
// Normally the node also keeps its total within 10. Two kinds of connections are exempt from that
// total: those to an unresponsive server, and those to a server that an operator has replaced.

// serverCounts is the governor's state for counting connections by server.
type serverCounts struct {
	census     backend.Census
	limit      int       // the limit last passed to census.SetLimit
	addresses  []string  // the target's addresses
	granted    uint64    // number of leases granted as of the last call of detectUnresponsiveServers
	progressAt time.Time // when detectUnresponsiveServers last found the bucket idle or making progress

	endings map[*backend.Ending]struct{} // the closes that servers have not acknowledged
}

// exemptConns counts the connections to unresponsive or replaced servers that do not count toward
// the bucket's limit. The closed field says how many of them the node has already closed on its
// side.
type exemptConns struct {
	all, closed int
	// maxAtOneServer returns the connection count of the server that has the most. The field is set
	// when the first connection becomes exempt. It is cleared when no connection is exempt and the
	// bucket has no more connections than slots.
	maxAtOneServer func() int
}

// updateCensusLimit sets the census's limit per server, normally to the node's number of slots.
// After the node loses slots, that limit falls only as connections close, so that dials in progress
// can finish. This is safe only while slotsInUse reports every open connection. So with exempt
// connections, the limit falls at once.
func (g *governor) updateCensusLimit() {
	t, s := &g.counts, g.state
	limit := s.slots()
	if s.conns.exempt.maxAtOneServer == nil {
		limit = max(limit, min(t.limit, s.conns.open))
	}
	if t.limit != limit {
		t.limit = limit
		t.census.SetLimit(limit)
	}
}

// retargetCensus stores the addresses of a new target, and recounts the connections that are exempt
// from the limit. It publishes the governor's census for metrics, and returns it. All targets share
// that one census, because connections to an earlier target may still be open.
func (g *governor) retargetCensus(t *backend.Target) *backend.Census {
	g.counts.addresses = t.Addresses()
	g.cfg.Metrics.Gauges.Census.Store(&g.counts.census)
	g.recountExemptConnections()
	return &g.counts.census
}

// recountExemptConnections updates the number of connections that are exempt from the limit. It runs at the
// start of each turn, because a connection leaves the census before the governor is notified.
func (g *governor) recountExemptConnections() {
	s, e := g.state, &g.state.conns.exempt
	switch e.all, e.closed = g.counts.census.Excused(g.counts.addresses); {
	case e.all > 0 && e.maxAtOneServer == nil:
		e.maxAtOneServer = g.counts.census.Heaviest
	case e.all == 0 && s.conns.open <= s.slots():
		e.maxAtOneServer = nil
	}
}

// detectUnresponsiveServers makes the census check which servers have stopped responding. It logs those
// servers, and recounts the exempt connections. Detection is off without a DeadServerTimeout. A bucket
// with one address only checks whether DNS has moved its host name.
func (g *governor) detectUnresponsiveServers(now time.Time) {
	g.detectStuckIPs(now)
	t, timeout := &g.counts, g.cfg.Target.SuspectAfter()
	if len(t.addresses) < 2 || timeout <= 0 {
		t.census.ForgetStates()
		return
	}
	if cs := &g.state.conns; t.granted != cs.granted || !cs.mostlyAwaitServer() {
		t.granted, t.progressAt = cs.granted, now
	}
	// A request for a dedicated connection does not count as stalled, because it
	// cannot wait for a server to have capacity.
	first := g.state.queue.head
	stalled := first != nil && !first.Dedicated && now.Sub(t.progressAt) >= timeout
	for _, address := range t.census.Review(stalled, timeout, now) {
		g.cfg.Log.Warn("server is not responding; looking for a primary among the other hosts", "bucket", g.cfg.ID, "server", address)
	}
	g.recountExemptConnections()
}

// mostlyAwaitServer reports whether no connection is idle and at least half of the leased
// connections wait for a response. Half is enough, because pinned clients and idle transactions
// hold connections without running a request.
func (cs *connections) mostlyAwaitServer() bool {
	busy := 0
	for _, l := range cs.leases {
		if u, ok := l.user.Load().(User); ok && u.Busy() {
			busy++
		}
	}
	return cs.idle.len() == 0 && busy > 0 && 2*busy >= len(cs.leases)
}

// slotsInUse returns how many slots the node must keep from other nodes, so that no server exceeds
// the limit. Normally that is one for each open connection.
//
// Exempt connections can raise the total above the node's slots. Then only the server with the most
// connections counts. The node still keeps all its slots, because dials in progress may use them at
// any server.
func (s *state) slotsInUse() int {
	if heaviest := s.conns.exempt.maxAtOneServer; heaviest != nil && s.conns.open > s.slots() {
		return min(s.conns.open, max(s.slots(), heaviest()))
	}
	return s.conns.open
}
