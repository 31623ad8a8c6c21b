package main

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"time"

	"sluice.internal/sluice.git/scripts/internal/loop"
	"sluice.internal/sluice.git/scripts/load"
	"sluice.internal/sluice.git/scripts/rig"
)

// steady: a constant load for a long time. A node's resource use must not grow.
func steady() scenario {
	return scenario{
		name: "steady", title: "100 clients that come and go, 500 operations a second, 30 minutes (short: 75 s)",
		defect: "forty clients a second connect, with TLS, and never leave",
		fleet:  fleet{nodes: 3, witnesses: 3, buckets: 2, limit: 20},
		run:    runSteady,
		judge:  judgeSteady,
	}
}

func runSteady(ctx context.Context, t *trial) error {
	c := load.Config{
		Clients: 100, Interval: 200 * time.Millisecond, ConnectionTime: 5 * time.Second, RampUp: 2 * time.Second,
		Mix: load.Mix{load.Simple: 65, load.Prepared: 15, load.Transaction: 15, load.Procedure: 5},
	}
	l, err := t.start(ctx, clientsName, c)
	if err != nil {
		return err
	}
	stop := func() error { return nil }
	if t.broken {
		if stop, err = t.leakClients(ctx); err != nil {
			return cmp.Or(err, l.end())
		}
	}
	// In the first seconds, pools and caches fill and the garbage collector settles.
	err = t.phase(ctx, steadyPhase, 15*time.Second, t.length(60*time.Second, 30*time.Minute))
	return cmp.Or(err, stop(), l.end())
}

// leakClients connects a growing number of idle clients, until stop closes them.
func (t *trial) leakClients(ctx context.Context) (stop func() error, err error) {
	target := t.target
	target.Params = map[string]string{"app name": appName, "encrypt": "true", "trustservercertificate": "true"}
	h, err := load.Open(target, rig.Database(0))
	if err != nil {
		return nil, err
	}
	const maxKept = 3000 // within HAProxy's connection limit
	var kept []*sql.Conn
	connecting := loop.Start(ctx, loop.Config{Clients: 1, Think: 25 * time.Millisecond}, func(int, time.Time) loop.Client {
		return loop.Client{Wait: func(context.Context) bool { return len(kept) < maxKept }, Do: func(ctx context.Context) error {
			if c, err := h.Conn(ctx); err == nil {
				kept = append(kept, c)
			}
			return nil
		}}
	})
	return func() error {
		connecting.Stop()
		_, err := connecting.Wait()
		for _, c := range kept {
			_ = c.Close() // the node may have closed it
		}
		return errors.Join(err, h.Close())
	}, nil
}

// Allowed growth over the whole measurement. The larger of the relative and the absolute limit applies.
const (
	growthFraction   = 0.10
	growthHeap       = 3 << 20
	growthRSS        = 8 << 20
	growthGoroutines = 20
)

func judgeSteady(r Record) []Check {
	l, p := r.load(clientsName), r.phase(steadyPhase)
	checks := append(r.commonChecks(), noErrors(l), allClientsServed(l),
		atLeast("operations a second", l.rate(p), 0.9*float64(r.Clients)/l.Result.Config.Interval.Seconds(), "%.0f"))
	seen := map[int]bool{}
	for _, s := range r.Nodes {
		seen[s.Node] = true
	}
	const mib = 1 << 20
	for node := 1; node <= len(seen); node++ {
		for _, what := range []struct {
			name   string
			value  func(NodeSample) float64
			least  float64
			unit   float64
			format string
		}{
			{"heap in use", func(s NodeSample) float64 { return s.Heap }, growthHeap, mib, "%.1f MiB"},
			{"resident memory", func(s NodeSample) float64 { return s.RSS }, growthRSS, mib, "%.1f MiB"},
			{"goroutines", func(s NodeSample) float64 { return s.Goroutines }, growthGoroutines, 1, "%.0f"},
		} {
			grown, start := r.growth(node, p, what.value)
			c := atMost(fmt.Sprintf("growth of %s of %s", what.name, rig.NodeName(node)), grown/what.unit, max(what.least, growthFraction*start)/what.unit, what.format)
			c.Got += fmt.Sprintf(" on "+what.format, start/what.unit)
			c.OK = c.OK && start > 0
			checks = append(checks, c)
		}
	}
	return append(checks, Check{"nodes measured", fmt.Sprint(len(seen)), "at least 1", len(seen) > 0})
}
