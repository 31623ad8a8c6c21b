package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"runtime"
	"time"

	"sluice.internal/sluice.git/scripts/stats"
)

func (run *tripsRun) measureScenarios(ctx context.Context, d *driverProcess, scenarios []scenario) error {
	l, err := newTripsLab(ctx, run.lab, run.tripsSizes, scenarios[0].databases)
	if err != nil {
		return err
	}
	defer l.close()
	for _, t := range l.targets {
		if err := run.warmUp(d, t, l.databases); err != nil {
			return fmt.Errorf("%s: %w", t.name, err)
		}
	}
	speed, err := run.calibrate(ctx, l, d)
	if err != nil {
		return err
	}
	for _, s := range scenarios {
		fmt.Fprintf(os.Stderr, "%s, %s ...\n", d.name, s.title)
		if err := run.measureScenario(ctx, l, d, s, speed); err != nil {
			return fmt.Errorf("%s: %w", s.title, err)
		}
	}
	for _, t := range l.targets {
		if err := d.close(t.address); err != nil {
			return err
		}
	}
	return nil
}

func (run *tripsRun) warmUp(d *driverProcess, t target, databases []string) error {
	if err := d.open(t.address, run.clients, databases); err != nil {
		return err
	}
	p := unpacedPlan(rand.New(rand.NewPCG(0, 0)), run.clients, run.clients)
	if d.keepsHandles {
		p = preparingPlan(run.clients)
	}
	o, err := d.run(t.address, p)
	if err == nil && o.failed > 0 {
		err = errors.New("the warm-up failed")
	}
	return err
}

// pace is the load of the paced scenarios, in operations per second.
type pace struct {
	halfLoadRate  float64 // the rate that keeps half of the backends busy
	cpuBudgetRate float64 // the rate that uses the CPU budget on a direct connection
}

// defaultCPUBudget is the share of the machine that driver, link and server may use. The rest is for
// the proxy, and keeps requests from waiting for a CPU.
const defaultCPUBudget = 0.35

func (p pace) rate() float64 { return min(p.halfLoadRate, p.cpuBudgetRate) }

// load is the share of the time that the backends of an ideal pool are busy.
func (p pace) load() float64 { return ratio(p.rate(), 2*p.halfLoadRate) }

// paceOf computes the rates for the paced scenarios from calibration blocks. In those blocks, half
// as many clients as backends ran on direct connections without pausing.
//
// Each rate is the highest of any block, because compilers and other processes can only slow a
// block down.
func paceOf(blocks []tripsBlock, cores int, cpuBudget float64) (p pace) {
	for _, b := range blocks {
		affordable := math.Inf(1)
		if used := b.cpu.driver + b.cpu.link + b.cpu.server; used > 0 {
			affordable = cpuBudget * float64(cores*len(b.latencies)) / used.Seconds()
		}
		p = pace{max(p.halfLoadRate, b.rate()), max(p.cpuBudgetRate, affordable)}
	}
	return p
}

func (run *tripsRun) calibrate(ctx context.Context, l *tripsLab, d *driverProcess) (pace, error) {
	clients, random := run.backends/2, rand.New(rand.NewPCG(1, 0))
	blocks := make([]tripsBlock, run.rounds)
	for i := range blocks {
		var err error
		if blocks[i], err = l.runBlock(ctx, d, 0, unpacedPlan(random, clients, 2*run.clients)); err != nil {
			return pace{}, err
		}
		if blocks[i].failed > 0 {
			return pace{}, errors.New("operations failed on a direct connection")
		}
	}
	return paceOf(blocks, runtime.NumCPU(), run.cpuBudget), nil
}

func (run *tripsRun) measureScenario(ctx context.Context, l *tripsLab, d *driverProcess, s scenario, speed pace) error {
	result := tripsResult{driver: d.name, scenario: s, load: speed.load(), targets: make([]targetResult, len(l.targets))}
	random := rand.New(rand.NewPCG(2, 0))
	for round := range run.rounds {
		p := unpacedPlan(random, run.clients, 3*run.clients)
		if s.paced {
			p = pacedPlan(random, run.clients, speed.rate(), run.length)
		}
		for turn := range l.targets {
			i := (round + turn) % len(l.targets)
			t, k := l.targets[i], l.links[i]
			if t.name == targetHAProxy && !s.paced {
				continue // HAProxy has a connection for each client, so it is never saturated
			}
			if round == 0 && run.trace != nil && t.name != targetHAProxy {
				k.trace.Store(&tracer{out: run.trace, label: d.name + "\t" + s.name + "\t" + t.name, start: time.Now()})
			}
			b, err := l.runBlock(ctx, d, i, p)
			k.trace.Store(nil)
			if err != nil {
				return fmt.Errorf("%s: %w", t.name, err)
			}
			result.targets[i] = targetResult{t.name, t.node != nil, append(result.targets[i].blocks, b)}
		}
	}
	run.results = append(run.results, result)
	return nil
}

// runBlock runs a plan on the lab's target i.
func (l *tripsLab) runBlock(ctx context.Context, d *driverProcess, i int, p plan) (b tripsBlock, err error) {
	t, k := l.targets[i], l.links[i]
	before, err := countTrips(ctx, t, k)
	if err != nil {
		return b, err
	}
	k.takeDelays()
	cpuBefore, err := readCPUUse(d.process.PID(), t.pid, l.server.PID())
	if err != nil {
		return b, err
	}
	if b.outcome, err = d.run(t.address, p); err != nil {
		return b, err
	}
	cpuAfter, err := readCPUUse(d.process.PID(), t.pid, l.server.PID())
	if err != nil {
		return b, err
	}
	after, err := countTrips(ctx, t, k)
	b.counts, b.lastDue, b.linkDelay = after.plus(-1, before), p[len(p)-1].due, stats.Median(k.takeDelays())
	b.cpu = cpuAfter.minus(cpuBefore)
	return b, err
}
