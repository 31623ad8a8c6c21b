package fleet

import (
	"context"
	"maps"
	"slices"
	"time"

	"sluice.internal/sluice.git/actors/keeper"
	"sluice.internal/sluice.git/gossip"
	"sluice.internal/sluice.git/limits"
)

// gossipedStatus is the gossiped status of a bucket on another node.
type gossipedStatus struct {
	version uint64
	status  keeper.Status
	age     time.Duration
	at      time.Time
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
	pause := time.NewTimer(0)
	defer pause.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-f.changed:
		}
		f.readGossip(ctx)
		pause.Reset(gossipReadInterval)
		select {
		case <-ctx.Done():
			return
		case <-pause.C:
		}
	}
}

func (f *Fleet) readGossip(ctx context.Context) {
	alive := f.livePeers()
	_ = f.slots.Deliver(keeper.Peers{Processes: alive})
	f.vacating.forget(alive)
	f.mu.Lock()
	defer f.mu.Unlock()
	fresh := map[limits.Process]bool{}
	now := time.Now()
	f.gossip.Load().Each(func(from, key string, version uint64, value []byte, age time.Duration) {
		p := limits.Process(from)
		if p == f.self || f.peerStatuses[p][key].version == version && version > 0 {
			return
		}
		if key == vacateKey {
			f.vacateFor(ctx, p, value)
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
		f.peerStatuses[p][key] = gossipedStatus{version, s, age, now}
		fresh[p] = true
	})
	for p := range f.peerStatuses {
		if !slices.Contains(alive, p) {
			delete(f.peerStatuses, p)
		}
	}
	for p := range fresh {
		if f.peerStatuses[p] == nil {
			continue
		}
		all := map[string]keeper.Status{}
		for b, h := range f.peerStatuses[p] {
			all[b] = h.status
		}
		_ = f.slots.Deliver(keeper.Hint{From: p, Status: all})
	}
}

// gossipedStatuses returns the gossiped status of other nodes.
func (f *Fleet) gossipedStatuses() map[limits.Process]map[string]gossipedStatus {
	f.mu.Lock()
	defer f.mu.Unlock()
	out := map[limits.Process]map[string]gossipedStatus{}
	for p, m := range f.peerStatuses {
		out[p] = maps.Clone(m)
	}
	return out
}
