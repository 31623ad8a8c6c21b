package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"sluice.internal/sluice.git/scripts/rig"
)

// This file checks for leaks after the load has ended.

// measureIdle records the nodes' goroutine count before any client connects.
func (r *trial) measureIdle(ctx context.Context) error {
	const within = 10 * time.Second
	for _, n := range r.cluster.Nodes[:r.schedule.Nodes] {
		var m rig.Metrics
		var err error
		if !rig.Eventually(ctx, within, func() bool { m, err = r.cluster.Probe.Metrics(ctx, n); return err == nil }) {
			return fmt.Errorf("%s: %w", n.Name, err)
		}
		r.idleGoroutines = max(r.idleGoroutines, m[goroutines])
	}
	return nil
}

// Metrics of nodes.
const (
	goroutines       = "go_goroutines"
	sessionActors    = `proxy_actors{kind="session"}`
	clientsConnected = "proxy_clients_connected"
	slotsOwned       = "proxy_slots_owned"
	slotsBorrowed    = "proxy_slots_borrowed"
	slotsLent        = "proxy_slots_lent"
)

// After the load, a node may have more goroutines than before it. The leak check allows
// goroutinesPerBackend for each open server connection, plus goroutinesTransient for short-lived
// work.
const (
	goroutinesPerBackend = 3
	goroutinesTransient  = 20
)

// checkIdleFleet checks that an idle fleet has no connection in use, and that the nodes' open
// connections match the servers' counts.
func (r *trial) checkIdleFleet(ctx context.Context) {
	const within = 8 * time.Second
	var wrong error
	if !rig.Eventually(ctx, within, func() bool { wrong = r.leaks(ctx); return wrong == nil }) && ctx.Err() == nil {
		r.res.violate("without clients: %v", wrong)
	}
}

var errLeak = errors.New("leak")

// bucketTotals are the sums of the nodes' counts for one bucket.
type bucketTotals struct{ open, owned, borrowed, lent int }

func (r *trial) leaks(ctx context.Context) error {
	all := make([]bucketTotals, len(r.cluster.Servers))
	for _, n := range r.cluster.Nodes {
		if !n.Running() {
			continue
		}
		if err := r.leaksOf(ctx, n, all); err != nil {
			return fmt.Errorf("%w: %s: %w", errLeak, n.Name, err)
		}
	}
	for i, b := range all {
		connections, sessions := 0, 0
		for _, s := range r.cluster.ServersOf(i) {
			seen := s.Stats()
			connections, sessions = connections+seen.Connections, sessions+seen.Sessions
		}
		switch {
		case connections != b.open || sessions != b.open:
			return fmt.Errorf("%w: %s: the nodes say %d open, the servers see %d connections and %d sessions", errLeak, rig.BucketName(i), b.open, connections, sessions)
		case b.owned > r.schedule.Limit:
			return fmt.Errorf("%w: %s: the nodes say they own %d slots of %d", errLeak, rig.BucketName(i), b.owned, r.schedule.Limit)
		case b.borrowed != b.lent:
			return fmt.Errorf("%w: %s: %d slots are borrowed and %d lent", errLeak, rig.BucketName(i), b.borrowed, b.lent)
		}
	}
	return nil
}

// leaksOf checks one node for leaks, and adds its counts to all.
func (r *trial) leaksOf(ctx context.Context, n *rig.Node, all []bucketTotals) error {
	h, err := r.cluster.Probe.Health(ctx, n)
	if err != nil {
		return err
	}
	m, err := r.cluster.Probe.Metrics(ctx, n)
	if err != nil {
		return err
	}
	open := 0
	for i, b := range h.Buckets {
		if b.InUse != 0 || b.Waiting != 0 || b.Open != b.Idle {
			return fmt.Errorf("%s: open %d, idle %d, in use %d, waiting %d", b.ID, b.Open, b.Idle, b.InUse, b.Waiting)
		}
		open += b.Open
		if i < len(all) {
			all[i].open += b.Open
			all[i].owned += int(m.Bucket(slotsOwned, b.ID))
			all[i].borrowed += int(m.Bucket(slotsBorrowed, b.ID))
			all[i].lent += int(m.Bucket(slotsLent, b.ID))
		}
	}
	if m[clientsConnected] != 0 || m[sessionActors] != 0 {
		return fmt.Errorf("%.0f clients, %.0f sessions", m[clientsConnected], m[sessionActors])
	}
	if most := r.idleGoroutines + float64(goroutinesPerBackend*open+goroutinesTransient); m[goroutines] > most {
		return fmt.Errorf("%.0f goroutines with %d connections open, before there were clients at most %.0f", m[goroutines], open, r.idleGoroutines)
	}
	return nil
}

// stopAndCheck stops the nodes, and checks that they leave nothing behind.
func (r *trial) stopAndCheck(ctx context.Context) {
	if err := r.cluster.StopNodes(); err != nil {
		r.res.violate("stopping the nodes: %v", err)
	}
	for _, s := range r.servers() {
		if !rig.Eventually(ctx, 5*time.Second, func() bool { return s.Stats().Connections == 0 }) && ctx.Err() == nil {
			r.res.violate("%s: %d connections are open although all nodes have ended", s.Name, s.Stats().Connections)
		}
	}
}
