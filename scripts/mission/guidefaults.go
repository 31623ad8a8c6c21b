package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/scripts/internal/loop"
	"sluice.internal/sluice.git/scripts/rig"
)

// Times of the variant with faults, in steps. By default, a step is 5 s.
const (
	faultSteps    = 30 // the measured period
	failoverSteps = 12
	redisSteps    = 3
	mistakeSteps  = 1
)

func (o options) faultStep() time.Duration { return o.failoverTime / failoverSteps }

// injectFaults runs one fault after another during a load that begins at start. The failover comes first, because
// SHOW CLIENTS omits the clients that an upgrade leaves in the previous process.
func (r *legacyRun) injectFaults(ctx context.Context, start time.Time) error {
	if !r.hasFaults() {
		return nil
	}
	step := r.faultStep()
	for _, fault := range []struct {
		name     string
		earliest time.Duration
		run      func(context.Context) error
	}{
		{"failover", step, r.failOver},
		{"mistaken reload", 15 * step, func(ctx context.Context) error { return r.fleet.reloadWrongPort(ctx, mistakeSteps*step) }},
		{"upgrade", 17 * step, r.fleet.upgrade},
		{"outage of Redis", 25 * step, func(ctx context.Context) error { return r.fleet.interruptRedis(ctx, redisSteps*step) }},
	} {
		rig.Sleep(ctx, r.warmUp+fault.earliest-time.Since(start))
		if err := fault.run(ctx); err != nil {
			return fmt.Errorf("%s: %w", fault.name, err)
		}
	}
	return nil
}

// failOver makes the server vanish and return without its sessions, as a Multi-AZ failover does. Meanwhile it
// notes the programs that have work on the lost connections.
func (r *legacyRun) failOver(ctx context.Context) (err error) {
	const pollPause = 250 * time.Millisecond
	// transit allows for a request to reach a node, and for a node to notice a reset.
	const transit = time.Second
	address := r.server.Addr().String()
	if err := r.server.Vanish(); err != nil {
		return err
	}
	end := time.Now().Add(r.failoverTime)
	var lastPoll time.Time
	for err == nil && lastPoll.Before(end) {
		rig.Sleep(ctx, min(pollPause-time.Since(lastPoll), time.Until(end)))
		lastPoll = time.Now()
		err = loop.All(r.fleet.nodes, func(_ int, n *node) error { return n.noteExposed(ctx, r.watch) })
	}
	err = errors.Join(err, r.server.Restart(address))
	r.watch.setUnobserved(lastPoll.Add(-transit), time.Now().Add(transit))
	return err
}

// awaitOpenLedger waits until no node finds the ledger recovering or unreachable. If a previous process has ended
// during the outage of Redis, the ledger grants no slots for the sum of limits.hold_time, pool.server_keep_alive and
// limits.failover_lag. If it stays closed for longer, the check of the pool fails.
func (f *fleet) awaitOpenLedger(ctx context.Context) {
	const (
		open   = 1
		margin = 25 * time.Second // the guide's failover_lag, and the heartbeats that begin and end a recovery
	)
	defaults := configs.Defaults()
	rig.Eventually(ctx, defaults.Limits.HoldTime+defaults.Pool.ServerKeepAlive+margin, func() bool {
		return !slices.ContainsFunc(f.nodes, func(n *node) bool {
			page, err := n.Get(ctx, n.Ports.Metrics, "/metrics")
			return err != nil || rig.ParseMetrics(page)["proxy_ledger_state"] != open
		})
	})
}

// A clientRow is a row of SHOW CLIENTS.
type clientRow struct {
	Host, Phase, Pins, Why string
	SPID                   int
	InTransaction          bool `json:"in_transaction"`
}

func (n *node) clients(ctx context.Context) ([]clientRow, error) {
	return rig.ConsoleRows[clientRow](ctx, n.Addr(n.Ports.Health), adminToken, "SHOW CLIENTS LIMIT 10000")
}

// hasWorkOnServer reports whether the client has a running request, a pin, or a transaction that is not proved empty.
func (c clientRow) hasWorkOnServer() bool {
	return c.SPID != 0 && (c.Phase == "busy" || c.Pins != "" || strings.HasPrefix(c.Why, notReleasable))
}

func (n *node) noteExposed(ctx context.Context, w *disconnectWatch) error {
	clients, err := n.clients(ctx)
	for _, c := range clients {
		if c.hasWorkOnServer() {
			w.expose(c.Host)
		}
	}
	return err
}

// upgrade upgrades the nodes in place, one at a time.
func (f *fleet) upgrade(ctx context.Context) error {
	for _, n := range f.nodes {
		if err := n.Upgrade(ctx, "--keep-clients"); err != nil {
			return err
		}
	}
	return nil
}

// reloadWrongPort gives the bucket a port on which nothing listens, and corrects it after d. It confirms the port,
// because the guide sets confirm_new_hosts.
func (f *fleet) reloadWrongPort(ctx context.Context, d time.Duration) error {
	reload := func(port any) error {
		return loop.All(f.nodes, func(_ int, n *node) error {
			n.Buckets[0]["port"] = port
			return n.ReloadConfirming(ctx, fmt.Sprintf("%s=%s:%v", n.Buckets[0]["id"], n.Buckets[0]["host"], port))
		})
	}
	right := f.nodes[0].Buckets[0]["port"]
	wrong, err := f.ports.Take()
	if err != nil {
		return err
	}
	err = reload(wrong)
	rig.Sleep(ctx, d)
	return errors.Join(err, reload(right))
}
