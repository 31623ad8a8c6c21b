package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/scripts/internal/loop"
	"sluice.internal/sluice.git/scripts/rig"
)

const (
	parallelLogins = 16
	// The first busyClients call every busyInterval, so that an upgrade finds some in mid-request.
	busyClients  = 12
	busyInterval = 50 * time.Millisecond
)

// A phase has the calls that ended during one step of the run, and the node's processes afterwards.
type phase struct {
	name              string
	duration, command time.Duration   // command is the duration of `sluice upgrade`
	latencies         []time.Duration // sorted
	failures          int
	firstFailure      error
	processes         []process
}

type process struct {
	rig.Usage
	proportional int // PSS in bytes
}

type result struct {
	phases []phase // the warm-up, the baseline, each upgrade, and the time afterwards
	peak   int     // connections at the server
}

// recorder collects the calls of the current phase. It is safe for concurrent use.
type recorder struct {
	mu      sync.Mutex
	current phase
}

// call makes and records a client's next call. A failure ends the client.
func (r *recorder) call(c *client) {
	began := time.Now()
	err := c.call()
	took := time.Since(began)
	r.mu.Lock()
	defer r.mu.Unlock()
	if err == nil {
		r.current.latencies = append(r.current.latencies, took)
		return
	}
	c.close()
	r.current.failures++
	r.current.firstFailure = cmp.Or(r.current.firstFailure, fmt.Errorf("client %d (TLS: %v, autocommit: %v): %w", c.id, c.usesTLS(), c.autocommit(), err))
}

func (r *recorder) endPhase(name string, began time.Time, n *rig.Node) phase {
	r.mu.Lock()
	p := r.current
	r.current = phase{}
	r.mu.Unlock()
	p.name = name
	p.duration = time.Since(began)
	slices.Sort(p.latencies)
	for _, k := range n.Processes() {
		p.processes = append(p.processes, process{rig.UsageOf(k.PID), rig.ProportionalMemory(k.PID)})
	}
	return p
}

// newCluster prepares a fleet of one node. It restores the default values of the timeouts that package rig
// shortens.
func newCluster(ctx context.Context, o options, dir string) (*rig.Cluster, error) {
	knows, err := rig.AskCapabilities(o.sluice)
	if err = errors.Join(err, rig.RunDir(dir)); err != nil {
		return nil, err
	}
	return rig.NewCluster(ctx, rig.Options{
		Dir: dir, Sluice: o.sluice, Knows: knows, Network: rig.NewLoopback(), Name: "upgrades", LogLevel: "info",
		Nodes: 1, Witnesses: 1, Bootstrap: true, Buckets: 1, Limit: o.connections, Persistence: rig.PersistNone,
		Hold: 45 * time.Second, Loan: 10 * time.Second, Heartbeat: 3 * time.Second, QueueTimeout: 30 * time.Second,
		DrainTime: 30 * time.Second, ServerKeepAlive: 40 * time.Second,
		Set: []string{
			"proxy.pooling=transaction", "tls.mode=optional", "proxy.idle_timeout=1m", "proxy.health_check_interval=15s",
			"pool.clean_timeout=5s", "redis.dial_timeout=5s", "redis.read_timeout=3s", "redis.write_timeout=3s",
		},
	})
}

func run(ctx context.Context, o options, dir string, progress io.Writer) (r result, err error) {
	cluster, err := newCluster(ctx, o, filepath.Join(dir, "run"))
	if err != nil {
		return r, err
	}
	clients := make([]client, o.clients)
	defer func() {
		for i := range clients {
			clients[i].close()
		}
		err = errors.Join(err, cluster.Close())
	}()
	if err := cluster.Start(ctx); err != nil {
		return r, err
	}
	node := cluster.Nodes[0]
	fmt.Fprintf(progress, "connecting %d clients; the health port is %s\n", o.clients, node.Addr(node.Ports.Health))
	if err := connectAll(ctx, clients, node.Addr(node.Ports.TDS)); err != nil {
		return r, err
	}
	r.phases, err = runPhases(ctx, o, node, clients, progress)
	r.peak = cluster.Servers[0].Stats().PeakConnections
	return r, err
}

func connectAll(ctx context.Context, clients []client, address string) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	_ = loop.Each(ctx, len(clients), parallelLogins, func(i int) error {
		clients[i].id = i
		if err := clients[i].connect(address); err != nil {
			fail(fmt.Errorf("connecting client %d: %w", i, err))
		}
		return nil
	})
	return context.Cause(ctx)
}

func runPhases(ctx context.Context, o options, node *rig.Node, clients []client, progress io.Writer) (phases []phase, _ error) {
	var calls recorder
	load := startLoad(ctx, o.interval, clients, &calls)
	defer load.finish()
	steps := []string{"Warm-up", "Before"}
	for i := range o.upgrades {
		steps = append(steps, fmt.Sprint("Upgrade ", i+1))
	}
	for i, name := range append(steps, "After") {
		began := time.Now()
		var command time.Duration
		if i > baselinePhase && i < len(steps) {
			if err := node.UpgradeWith(ctx, "--watch", "0"); err != nil {
				load.Stop()
				return nil, fmt.Errorf("%s: %w", name, err)
			}
			command = time.Since(began)
		}
		if i < len(steps) {
			loop.Sleep(ctx, o.interval)
		} else {
			awaitLastPass(ctx, node)
			load.finish()
		}
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		p := calls.endPhase(name, began, node)
		p.command = command
		phases = append(phases, p)
		fmt.Fprint(progress, p.row())
	}
	return phases, nil
}

// awaitLastPass waits until the previous process has passed its clients and ended. If that takes too long,
// its memory counts in the result.
func awaitLastPass(ctx context.Context, node *rig.Node) {
	const lasting = 3 // the main process, the serving process and its watchdog
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for ctx.Err() == nil && len(node.Processes()) > lasting {
		loop.Sleep(ctx, 100*time.Millisecond)
	}
}

// steadyLoad makes each client call on a fixed schedule.
type steadyLoad struct {
	*loop.Load
	lastRound atomic.Bool
}

func startLoad(ctx context.Context, interval time.Duration, clients []client, calls *recorder) *steadyLoad {
	l := &steadyLoad{}
	l.Load = loop.Start(ctx, loop.Config{Clients: len(clients), RampUp: interval}, func(i int, due time.Time) loop.Client {
		c, pause, done := &clients[i], interval, false
		if i < busyClients {
			pause = min(pause, busyInterval)
		}
		return loop.Client{
			Wait: func(ctx context.Context) bool { return !done && c.conn != nil && loop.Sleep(ctx, time.Until(due)) },
			Do: func(context.Context) error {
				done = l.lastRound.Load()
				due = due.Add(pause)
				calls.call(c)
				return nil
			},
		}
	})
	return l
}

// finish waits until every client has made one more call, so that no disconnect goes unnoticed.
func (l *steadyLoad) finish() {
	l.lastRound.Store(true)
	_, _ = l.Wait() // the recorder has the errors
}
