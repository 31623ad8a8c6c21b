package bucket

import (
	"time"

	"sluice.internal/sluice.git/actors/backend"
)

// The limit protects a server, so a slot is the right to one connection at each of a bucket's
// servers. backend.Census enforces that at every dial. The bucket normally keeps its total within
// its slots too, and exceeds them only by the connections at servers that do not respond, or
// that an operator has replaced.

// serverCounts is the governor's state for counting connections by server.
type serverCounts struct {
	census     backend.Census
	limit      int       // the limit last passed to census.SetLimit
	addresses  []string  // the target's addresses
	granted    uint64    // number of leases granted as of the last call of detectUnresponsiveServers
	progressAt time.Time // when detectUnresponsiveServers last found the bucket idle or making progress
}

// exemptConns holds the number of connections that are exempt from the bucket's limit,
// because they count only toward an unresponsive server's.
type exemptConns struct {
	all, closed int
	// maxAtOneServer returns the most connections at any one server. It is set when a connection
	// becomes exempt, and is nil again once none is and the total fits the slots.
	maxAtOneServer func() int
}

// updateCensusLimit tells the census how many connections each server may have. When slots are
// taken away, a dial in progress keeps its slot, provided that slotsInUse still reports it.
func (g *Governor) updateCensusLimit() {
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

// retargetCensus returns the census for a new target. The census lives as long as the governor's
// connections.
func (g *Governor) retargetCensus(t *backend.Target) *backend.Census {
	g.counts.addresses = t.Addresses()
	g.cfg.Metrics.Gauges.Census.Store(&g.counts.census)
	g.recountExemptConnections()
	return &g.counts.census
}

// recountExemptConnections updates the number of connections that are exempt from the limit. It runs at the
// start of each turn, because a connection leaves the census before the governor is notified.
func (g *Governor) recountExemptConnections() {
	s, e := g.state, &g.state.conns.exempt
	switch e.all, e.closed = g.counts.census.Excused(g.counts.addresses); {
	case e.all > 0 && e.maxAtOneServer == nil:
		e.maxAtOneServer = g.counts.census.Heaviest
	case e.all == 0 && s.conns.open <= s.slots():
		e.maxAtOneServer = nil
	}
}

// detectUnresponsiveServers looks for servers that have stopped responding, if other servers could take their place.
func (g *Governor) detectUnresponsiveServers(now time.Time) {
	t, target := &g.counts, g.cfg.Target
	if len(t.addresses) < 2 || target.DeadServerTimeout <= 0 {
		t.census.ForgetStates()
		return
	}
	if cs := &g.state.conns; t.granted != cs.granted || !cs.mostlyAwaitServer() {
		t.granted, t.progressAt = cs.granted, now
	}
	// A request for a dedicated connection does not count as stalled, because it
	// cannot wait for a server to have capacity.
	first := g.state.queue.head
	stalled := first != nil && !first.Dedicated && now.Sub(t.progressAt) >= target.DeadServerTimeout
	for _, address := range t.census.Review(stalled, target.DeadServerTimeout, now) {
		g.cfg.Log.Warn("server is not responding; looking for a primary among the other hosts", "bucket", g.cfg.ID, "server", address)
	}
	g.recountExemptConnections()
}

// mostlyAwaitServer reports whether no connection is idle, and at least half of the leased ones await
// a response. The rest belong to clients that are pinned, or idle in a transaction.
func (cs *connections) mostlyAwaitServer() bool {
	busy := 0
	for _, l := range cs.leases {
		if u, ok := l.user.Load().(User); ok && u.Busy() {
			busy++
		}
	}
	return cs.idle.len() == 0 && busy > 0 && 2*busy >= len(cs.leases)
}

// slotsInUse is how many slots the node must keep, so that no server exceeds the
// limit when other nodes use the rest. A dial in progress may still raise any
// server's count up to the node's number of slots.
func (s *state) slotsInUse() int {
	if heaviest := s.conns.exempt.maxAtOneServer; heaviest != nil && s.conns.open > s.slots() {
		return min(s.conns.open, max(s.slots(), heaviest()))
	}
	return s.conns.open
}
