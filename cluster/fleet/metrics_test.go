package fleet

import (
	"testing"

	"sluice.internal/sluice.git/gossip"
)

// The totals never decrease, even if a peer's counters restart.
func TestPeerTotals(t *testing.T) {
	peer := func(id string, n uint64) gossip.PeerStats {
		return gossip.PeerStats{ID: id, Connected: true, Sent: n, Received: n, Dropped: n, BytesSent: 10 * n, BytesReceived: 10 * n}
	}
	var p peerTotals
	steps := []struct {
		now       []gossip.PeerStats
		sum       uint64
		connected int
	}{
		{[]gossip.PeerStats{peer("a", 5), peer("b", 1)}, 6, 2},
		{[]gossip.PeerStats{peer("a", 7)}, 8, 1},
		{nil, 8, 0},
		{[]gossip.PeerStats{peer("a", 2)}, 10, 1}, // the peer reconnected
		{[]gossip.PeerStats{peer("a", 1)}, 11, 1}, // it reconnected again, between two samples
	}
	for i, s := range steps {
		sum, connected := p.add(s.now)
		if sum.Sent != s.sum || sum.Dropped != s.sum || sum.BytesReceived != 10*s.sum || connected != s.connected {
			t.Errorf("step %d: %+v, %d connected", i, sum, connected)
		}
	}
}
