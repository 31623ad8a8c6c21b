package fleet

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"sluice.internal/sluice.git/actors/keeper"
	"sluice.internal/sluice.git/gossip"
	"sluice.internal/sluice.git/internal/sleep"
	"sluice.internal/sluice.git/limits"
)

// gossipedStatus is the gossiped status of a bucket on another node.
type gossipedStatus struct {
	status keeper.Status
	age    time.Duration
	at     time.Time
}

// longestPeerStall returns the longest time for which a peer's requests have waited without a released connection. name is
// the bucket's name in the slot protocol.
func (f *Fleet) longestPeerStall(name string) (longest time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, statuses := range f.peerStatuses {
		if s := statuses[name]; s.status.Waiting > 0 {
			longest = max(longest, time.Duration(s.status.StalledMS)*time.Millisecond+s.age+time.Since(s.at))
		}
	}
	return longest
}

// livePeers returns the other nodes that gossip considers alive.
func (f *Fleet) livePeers() []limits.Process {
	g := f.gossip.Load()
	if g == nil {
		return nil
	}
	var alive []limits.Process
	for _, m := range g.Members() {
		if !m.Self && m.State == gossip.Alive {
			alive = append(alive, limits.Process(m.ID))
		}
	}
	return alive
}

// gossipReadInterval is the minimum interval between reads of gossip updates.
const gossipReadInterval = 200 * time.Millisecond

// listen forwards the gossiped status of other nodes to the keeper.
func (f *Fleet) listen(ctx context.Context) {
	var alive []limits.Process
	for {
		select {
		case <-ctx.Done():
			return
		case <-f.changed:
		}
		before := alive
		alive = f.livePeers()
		f.readGossip(alive, !slices.Equal(alive, before))
		if !sleep.For(ctx, gossipReadInterval) {
			return
		}
	}
}

// readGossip handles the gossip values that have arrived since its last call. If the live peers have changed, it
// reads all values again, because it keeps only the values of live peers.
func (f *Fleet) readGossip(alive []limits.Process, peersChanged bool) {
	f.sendPeersToKeeper()
	f.mu.Lock()
	defer f.mu.Unlock()
	g, now := f.gossip.Load(), time.Now()
	each := g.EachNew
	if peersChanged {
		each = g.Each
		clear(f.peerStatuses)
		clear(f.previousOf)
	}
	fresh := map[limits.Process]map[string]keeper.Status{}
	each(func(from, key string, _ uint64, value []byte, age time.Duration) {
		p := limits.Process(from)
		if fresh[p] == nil && !slices.Contains(alive, p) {
			return
		}
		if i := slices.Index(previousKeys[:], key); i >= 0 {
			named := f.previousOf[p]
			named[i] = limits.Process(value)
			f.previousOf[p] = named
			return
		}
		if strings.HasPrefix(key, "/") { // not a bucket, but a value of another version
			return
		}
		s, err := keeper.DecodeStatus(value)
		if err != nil {
			f.log.Debug("failed to decode usage report from peer", "from", from, "bucket", key, "err", err)
			return
		}
		if f.peerStatuses[p] == nil {
			f.peerStatuses[p] = map[string]gossipedStatus{}
		}
		if fresh[p] == nil {
			fresh[p] = map[string]keeper.Status{}
		}
		f.peerStatuses[p][key], fresh[p][key] = gossipedStatus{s, age, now}, s
	})
	for p, statuses := range fresh {
		_ = f.slots.Deliver(keeper.Hint{From: p, Status: statuses, Partial: !peersChanged})
	}
}

// gossipedStatuses returns the gossiped status of other processes.
func (f *Fleet) gossipedStatuses() map[limits.Process]map[string]gossipedStatus {
	f.mu.Lock()
	defer f.mu.Unlock()
	out := map[limits.Process]map[string]gossipedStatus{}
	for p, m := range f.peerStatuses {
		out[p] = maps.Clone(m)
	}
	for _, from := range f.overlap.gossipSources() {
		state, now := from.lastGossipState(), time.Now()
		if state == nil {
			continue
		}
		for p, buckets := range state.Statuses {
			out[p] = map[string]gossipedStatus{}
			for name, s := range buckets {
				out[p][name] = gossipedStatus{status: s, at: now}
			}
		}
	}
	return out
}
