package main

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"time"

	"sluice.internal/sluice.git/scripts/rig"
)

// Server logins in the first 1/warmUpDivisor of the load fill the pool, and are counted separately.
const warmUpDivisor = 10

// runDir makes the directory of one run.
func runDir(o options, parent, name string) (dir string, cleanUp func(), err error) {
	dir = filepath.Join(parent, name)
	return dir, func() {
		if o.keep == "" {
			_ = os.RemoveAll(dir) // best effort: the directory is temporary
		}
	}, rig.RunDir(dir)
}

// run measures one workload on a new server and new nodes, whose files are below dir.
func run(ctx context.Context, o options, w workload, dir string) (r result, err error) {
	warmUp := min(o.warmUp, o.duration)
	o.warmUp = 0
	dir, cleanUp, err := runDir(o, dir, w.name)
	if err != nil {
		return r, err
	}
	defer cleanUp()
	s, err := startServer(ctx, o, w.layout)
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	f, err := startFleet(ctx, o, w.layout, dir, s.Server)
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, f.stop()) }()

	var out outcomes
	tenants := connectAll(ctx, o, w, f.addresses(), o.tenants, &out)
	defer closeAll(tenants)
	if w.layout.halfLoad && warmUp > 0 {
		// Catalog queries are as slow as the tenants' here, so a cold start would dominate the p99.
		unmeasured := o
		unmeasured.duration, unmeasured.grace = warmUp, connectTimeout
		load{unmeasured, w, tenants, &out, time.Now()}.offer(ctx)
		out.samples = nil
	}
	warm := make(chan counts, 1)
	time.AfterFunc(o.duration/warmUpDivisor, func() { warm <- counts{s.Stats().TotalLogins, s.engine.observations().requests} })
	load{o, w, tenants, &out, time.Now()}.offer(ctx)
	held, err := f.heldConnections(ctx)
	if err != nil {
		return r, err
	}

	stats := s.Stats()
	var first counts
	select {
	case first = <-warm:
	case <-ctx.Done():
		return r, ctx.Err()
	}
	r = result{
		workload: w, offered: o.calls(), latencies: out.latencies(func(s sample) bool { return s.served }),
		elapsed: max(o.duration, out.lastServed()), errors: out.errors,
		limit: o.connections, peak: stats.PeakConnections, first: first, logins: stats.TotalLogins, held: held, server: s.engine.observations(),
	}
	for _, t := range tenants {
		r.lostUpdates += max(0, t.committed-r.server.committed[t.id])
	}
	return r, nil
}
