package fleet

import (
	"fmt"
	"io"
	"sync"

	"sluice.internal/sluice.git/gossip"
)

var ledgerStates = map[string]int{"unknown": 0, "open": 1, "recovering": 2, "unreachable": 3}

// WriteMetrics writes the fleet's metrics in Prometheus format.
func (f *Fleet) WriteMetrics(w io.Writer) {
	others := f.gossipedStatuses()
	v := f.currentView(others)
	one := func(name string, value any) { fmt.Fprintf(w, "%s %v\n", name, value) }
	for _, b := range v.Buckets {
		all := f.bucketReport(b, others, nil)
		each := func(name string, value int) { fmt.Fprintf(w, "%s{bucket_id=%q} %d\n", name, all.Bucket, value) }
		each("proxy_slots_owned", b.Owned)
		each("proxy_slots_borrowed", b.Borrowed)
		each("proxy_slots_lent", b.Lent)
		each("proxy_slots_owed", b.Owes)
		each("proxy_fleet_limit", b.Limit)
		each("proxy_fleet_slots_owned", all.Owned)
		each("proxy_fleet_connections_open", all.Open)
		each("proxy_fleet_connections_active", all.InUse)
		each("proxy_fleet_queue_length", all.Waiting)
	}
	fences, borrowed, lent, relayed := f.slots.Counts()
	one("proxy_slots_borrowed_total", borrowed)
	one("proxy_slots_lent_total", lent)
	one("proxy_ledger_relayed_total", relayed)
	one("proxy_fences_total", fences)
	one("proxy_ledger_state", ledgerStates[v.Ledger])
	one("proxy_ledger_valid_seconds", min(v.ValidFor, forever).Seconds())
	one("proxy_ledger_members", v.Members)
	inside := 0
	if v.Phase == "inside" {
		inside = 1
	}
	one("proxy_fleet_inside", inside)
	one("proxy_witnesses_heard", v.Witnesses)
	one("proxy_witnesses_quorum", v.Quorum)
	one("proxy_gossip_members", f.Members())
	conflicts, _ := f.conflictsAndFailures()
	one("proxy_fleet_conflicts", len(conflicts))
	one(fmt.Sprintf("proxy_instance_heartbeat{instance_id=%q}", f.self.Name()), max(v.HeardAgo.Seconds(), -1))
	one(`proxy_actor_mailbox_depth{kind="keeper"}`, f.keeper.Queued()+f.slots.Queued())
	if g := f.gossip.Load(); g != nil {
		s := g.Stats()
		one("proxy_gossip_bytes_total", s.BytesSent)
		one("proxy_gossip_packets_total", s.PacketsSent)
		one("proxy_gossip_malformed_total", s.Malformed)
		one("proxy_gossip_queue_length", s.Queued)
		one("proxy_gossip_health", s.Health)
		one(`proxy_fleet_rejected_total{port="gossip"}`, g.Rejected())
	}
	if l := f.links.Load(); l != nil {
		f.peers.write(w, l.Stats())
		one(`proxy_fleet_rejected_total{port="peer"}`, l.Rejected())
	}
}

// peerTotals accumulates the per-link counters, which restart at zero with each link, into
// monotonic totals. Counts since the last sample are lost when a link closes.
type peerTotals struct {
	mu   sync.Mutex
	last map[string]gossip.PeerStats
	sum  gossip.PeerStats
}

func (t *peerTotals) add(now []gossip.PeerStats) (sum gossip.PeerStats, connected int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	seen := map[string]gossip.PeerStats{}
	for _, p := range now {
		was := t.last[p.ID]
		if p.BytesSent < was.BytesSent || p.BytesReceived < was.BytesReceived || p.Dropped < was.Dropped || p.Sent < was.Sent || p.Received < was.Received {
			was = gossip.PeerStats{}
		}
		t.sum.BytesSent += p.BytesSent - was.BytesSent
		t.sum.BytesReceived += p.BytesReceived - was.BytesReceived
		t.sum.Sent += p.Sent - was.Sent
		t.sum.Received += p.Received - was.Received
		t.sum.Dropped += p.Dropped - was.Dropped
		seen[p.ID] = p
		if p.Connected {
			connected++
		}
	}
	t.last = seen
	return t.sum, connected
}

func (t *peerTotals) write(w io.Writer, now []gossip.PeerStats) {
	sum, connected := t.add(now)
	fmt.Fprintf(w, "proxy_peers_connected %d\n", connected)
	fmt.Fprintf(w, "proxy_peer_bytes_total{direction=\"in\"} %d\nproxy_peer_bytes_total{direction=\"out\"} %d\n", sum.BytesReceived, sum.BytesSent)
	fmt.Fprintf(w, "proxy_peer_messages_total{direction=\"in\"} %d\nproxy_peer_messages_total{direction=\"out\"} %d\n", sum.Received, sum.Sent)
	fmt.Fprintf(w, "proxy_peer_dropped_total %d\n", sum.Dropped)
}
