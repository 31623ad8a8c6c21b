package main

import (
	"cmp"
	"context"
	"fmt"

	"sluice.internal/sluice.git/scripts/rig"
)

// A fleet is a set of nodes that share their limits through a Redis process.
type fleet struct {
	redis string
	first *rig.Launcher
}

// startFleet starts Redis for n nodes. It returns nil for a single node.
func (l *lab) startFleet(ctx context.Context, n int) (*fleet, error) {
	if n == 1 {
		return nil, nil
	}
	redis, err := l.ports.Take()
	if err != nil {
		return nil, err
	}
	p, err := l.start(ctx, "redis", "redis-server", "--port", fmt.Sprint(redis), "--bind", "127.0.0.1", "--save", "", "--appendonly", "no", "--dir", l.dir)
	if err != nil {
		return nil, err
	}
	return &fleet{redis: loopbackAddress(redis)}, p.waitListening(ctx, loopbackAddress(redis))
}

func (f *fleet) add(n *rig.Launcher) {
	f.first = cmp.Or(f.first, n)
	n.JoinFleet(f.redis, f.first)
	n.Settings.Add(rig.Settings{"gossip.preset": "local", "limits.guard": false})
}
