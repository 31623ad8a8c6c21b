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

// heard is the gossiped status of a bucket on another node.
type heard struct {
	version uint64
	status  keeper.Status
	age     time.Duration
	at      time.Time
}

// others returns the other nodes that gossip considers alive.
func (f *Fleet) others() []limits.Process {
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

// listenEvery is the minimum interval between reads of gossip updates.
const listenEvery = 200 * time.Millisecond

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
		f.hear(ctx)
		pause.Reset(listenEvery)
		select {
		case <-ctx.Done():
			return
		case <-pause.C:
		}
	}
}

func (f *Fleet) hear(ctx context.Context) {
	alive := f.others()
	_ = f.keeper.Tell(keeper.Peers{Processes: alive})
	f.vacating.forget(alive)
	f.mu.Lock()
	defer f.mu.Unlock()
	fresh := map[limits.Process]bool{}
	now := time.Now()
	f.gossip.Load().Each(func(from, key string, version uint64, value []byte, age time.Duration) {
		p := limits.Process(from)
		if p == f.self || f.heard[p][key].version == version && version > 0 {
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
		if f.heard[p] == nil {
			f.heard[p] = map[string]heard{}
		}
		f.heard[p][key] = heard{version, s, age, now}
		fresh[p] = true
	})
	for p := range f.heard {
		if !slices.Contains(alive, p) {
			delete(f.heard, p)
		}
	}
	for p := range fresh {
		if f.heard[p] == nil {
			continue
		}
		all := map[string]keeper.Status{}
		for b, h := range f.heard[p] {
			all[b] = h.status
		}
		_ = f.keeper.Tell(keeper.Hint{From: p, Status: all})
	}
}

// heardOf returns the gossiped status of other nodes.
func (f *Fleet) heardOf() map[limits.Process]map[string]heard {
	f.mu.Lock()
	defer f.mu.Unlock()
	out := map[limits.Process]map[string]heard{}
	for p, m := range f.heard {
		out[p] = maps.Clone(m)
	}
	return out
}
