package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"time"

	"sluice.internal/sluice.git/scripts/internal/fetch"
	"sluice.internal/sluice.git/scripts/internal/loop"
	"sluice.internal/sluice.git/scripts/rig"
)

// healthTimeout is how long a health check waits for an answer.
const healthTimeout = 10 * time.Second

// A trial is the run of one binary with one bottleneck.
type trial struct {
	binary
	fleet      fleet
	driver     *driver
	calls      *pool
	bystanders *pool // connected clients during a storm of logins; otherwise nil

	capacity            float64 // calls per second; all loads and targets refer to it
	fences, disconnects int
	peakSessions        int   // at the server
	unserved            error // why a client failed after the load; see options.checkRecovery
	slowestHealth       [nodes]time.Duration
	cpu                 []cpuReading
}

// A cpuReading is the CPU time that a fleet's nodes had used at some time.
type cpuReading struct {
	at   time.Time
	used time.Duration
	idle time.Duration // of the machine's cores together
}

// A comparison is the trials of one bottleneck. They run at the same time, so that noise on the machine
// affects them alike.
type comparison struct {
	bottleneck
	options options
	trials  []*trial // the baseline comes first
	windows []window // by step
}

func compare(ctx context.Context, o options, b bottleneck, binaries []binary, dir string) (c comparison, err error) {
	c = comparison{bottleneck: b, options: o}
	progress := func(text string) {
		fmt.Fprintf(os.Stderr, "%s %s: %s\n", time.Now().Format(time.TimeOnly), b.name, text)
	}
	each := func(do func(*trial) error) error {
		return errors.Join(loop.All(c.trials, func(_ int, t *trial) error { return do(t) }), ctx.Err())
	}
	defer func() { err = errors.Join(err, each((*trial).stop)) }()

	progress("starting the nodes and clients")
	var processes []*rig.Process
	ports := rig.NewPortPicker()
	for _, program := range binaries {
		t := &trial{binary: program}
		c.trials = append(c.trials, t)
		if err := t.fleet.start(ctx, o, b, t.path, filepath.Join(dir, b.name+"-"+t.name), ports); err != nil {
			return c, err
		}
		processes = append(processes, t.fleet.nodes...)
	}
	if err := each(func(t *trial) error { return t.warmUp(ctx, o, b) }); err != nil {
		return c, fmt.Errorf("warm-up: %w", err)
	}

	var throttling sync.WaitGroup
	throttled, release := context.WithCancel(ctx)
	throttling.Go(func() { throttle(throttled, processes, b.cores) })
	defer throttling.Wait()
	defer release()

	// On a fast machine, transactions are made longer until there are enough clients.
	for round := 1; ; round++ {
		progress("measuring the capacity")
		if err := each(func(t *trial) error { return t.measureCapacity(ctx, o, c.bottleneck) }); err != nil {
			return c, err
		}
		excess := 0.0
		for _, t := range c.trials {
			progress(fmt.Sprintf("%s completes %.0f calls per second", t.name, t.capacity))
			excess = max(excess, t.capacity/o.highestCapacity())
		}
		if c.statements == 0 || excess <= 1 || round == o.calibrations {
			break
		}
		c.statements = int(1.5 * excess * float64(c.statements)) // the margin allows for a call's fixed cost
	}
	progress("offering the load")
	start := time.Now()
	c.windows = windows(start, b.steps)
	if stall, ok := c.stall(); ok {
		for _, t := range c.trials {
			t.fleet.engine.stall.Store(&stall)
		}
	}
	if err := each(func(t *trial) error { t.offer(ctx, start, b.steps); return nil }); err != nil {
		return c, err
	}
	release()
	return c, each(func(t *trial) error {
		if o.checkRecovery {
			t.fleet.engine.queryTime.Store(0)
			t.unserved = t.calls.callAll(ctx)
		}
		return t.count(ctx)
	})
}

func (t *trial) warmUp(ctx context.Context, o options, b bottleneck) (err error) {
	t.driver = newDriver(o, t.fleet.addresses(), b.logins)
	t.calls = newPool(t.driver, o.clients, b.buckets, !b.logins)
	connected := t.calls
	if b.logins {
		t.bystanders = newPool(t.driver, nodes*b.buckets, b.buckets, true)
		connected = t.bystanders
	}
	if err := connected.callAll(ctx); err != nil {
		return err
	}
	t.fleet.engine.queryTime.Store(int64(b.queryTime))
	t.fences, err = t.fleet.fences(ctx)
	return err
}

func (t *trial) measureCapacity(ctx context.Context, o options, b bottleneck) error {
	t.driver.statements = b.statements
	if t.capacity = t.calls.saturate(ctx, b.saturating, o.timeout); t.capacity == 0 {
		return fmt.Errorf("%s completed no call while its capacity was measured", t.name)
	}
	return nil
}

// offer runs the steps, and meanwhile checks the nodes' health and reads their CPU time.
func (t *trial) offer(ctx context.Context, start time.Time, steps []step) {
	var others sync.WaitGroup
	defer others.Wait()
	watching, stop := context.WithCancel(ctx)
	defer stop()
	for i := range nodes {
		others.Go(func() { t.checkHealth(watching, i) })
	}
	others.Go(func() {
		for next := start; loop.Sleep(watching, time.Until(next)); next = next.Add(cpuInterval) {
			t.cpu = append(t.cpu, cpuReading{time.Now(), t.fleet.cpuTime(), idleTime()})
		}
	})
	if t.bystanders != nil {
		others.Go(func() { t.bystanders.offer(ctx, start, steps, func(step) float64 { return bystanderRate }) })
	}
	t.calls.offer(ctx, start, steps, func(s step) float64 { return s.load * t.capacity })
}

// checkHealth times a node's readiness check once per second. Any status counts as an answer.
func (t *trial) checkHealth(ctx context.Context, node int) {
	l := t.fleet.launchers[node]
	client := &http.Client{Timeout: healthTimeout, Transport: &http.Transport{DisableKeepAlives: true}}
	for loop.Sleep(ctx, time.Second) {
		began := time.Now()
		_, _, err := fetch.Get(ctx, client, "http://"+l.Addr(l.Ports.Health)+"/health/ready")
		took := time.Since(began)
		if err != nil && ctx.Err() == nil {
			took = healthTimeout
		}
		t.slowestHealth[node] = max(t.slowestHealth[node], took)
	}
}

// count counts the fences since the warm-up, the clients that were disconnected, and the server sessions.
func (t *trial) count(ctx context.Context) error {
	fences, err := t.fleet.fences(ctx)
	t.calls.finish()
	t.bystanders.finish()
	t.peakSessions = t.fleet.server.Stats().PeakSessions
	t.fences, t.disconnects = fences-t.fences, int(t.driver.disconnects.Load())
	return err
}

func (t *trial) stop() error {
	t.calls.finish()
	t.bystanders.finish()
	return t.fleet.stop()
}
