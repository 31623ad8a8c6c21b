package gossip

import (
	"context"
	"time"
)

const (
	// sweepEvery is the interval at which expired state is removed.
	sweepEvery = time.Second
	// minChangeInterval is the minimum interval between calls of OnChange.
	minChangeInterval = 20 * time.Millisecond
)

// comparedKinds lists the kinds of problems that compare finds.
var comparedKinds = []Kind{NameTaken, OldVersion, OtherWitnesses, OtherConfig}

// maintain removes expired state, updates the problems and calls OnChange.
func (g *Gossip) maintain() {
	tick := time.NewTicker(sweepEvery)
	defer tick.Stop()
	for {
		woken, look := false, false
		select {
		case <-g.ctx.Done():
			return
		case <-tick.C:
			woken, look = g.sweep(time.Now()), true
		case <-g.wake:
			woken = true
		}
		if g.compareAgain.Swap(false) || look {
			now := time.Now()
			woken = g.problems.replace(comparedKinds, findMemberProblems(g.members.list(), g.cfg.CheckVersion, g.predecessorGrace, now), now) || woken
		}
		for _, p := range g.problems.takeUnlogged() {
			g.log.Warn("gossip: "+p.Text, "kind", string(p.Kind), "subject", p.Subject)
		}
		if !woken || g.cfg.OnChange == nil {
			continue
		}
		g.cfg.OnChange()
		if !await(g.ctx, time.After(minChangeInterval)) {
			return
		}
	}
}

func (g *Gossip) sweep(now time.Time) (changed bool) {
	gone := g.members.sweep(now)
	gone = append(gone, g.store.dropNonMembers(now.Add(-goneRetention), g.members.known)...)
	for _, id := range gone {
		g.store.drop(id)
		g.queue.drop(id)
	}
	return g.problems.sweep(now) || len(gone) > 0
}

// await waits for a value from c. It returns false if ctx ends first.
func await[T any](ctx context.Context, c <-chan T) bool {
	select {
	case <-ctx.Done():
		return false
	case <-c:
		return true
	}
}
