package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"runtime"
	"time"

	"sluice.internal/sluice.git/scripts/rig"
)

// scenario is a kind of load for the command "trips".
type scenario struct {
	name, title string
	databases   int
	paced       bool // if false, the clients never pause
}

var tripsScenarios = []scenario{
	{"half", "half load", 1, true},
	{"saturated", "saturated", 1, false},
	{"databases", "20 databases", 20, true},
}

type tripsSizes struct {
	clients, backends int
	rtt               time.Duration
	rounds            int
	length            time.Duration // duration of a paced block
}

// tripsRun is one run of the command "trips".
type tripsRun struct {
	tripsSizes
	lab       *lab // owns the drivers' processes
	scenarios []scenario
	cpuBudget float64
	trace     io.Writer // receives the output of --trace; nil without that flag
	results   []tripsResult
}

// runTrips is the command "trips": the server round trips that a node adds to the traffic of real
// drivers, and their effect on latency over a slow link.
func runTrips(ctx context.Context, args []string) error {
	o := options{timeout: 20 * time.Minute} // a first run also builds the drivers
	run := tripsRun{tripsSizes: tripsSizes{clients: 200, backends: 10, rounds: 5, length: 700 * time.Millisecond}}
	fs := flag.NewFlagSet("bench trips", flag.ContinueOnError)
	o.flags(fs, "trips")
	o.baselineFlag(fs)
	fs.DurationVar(&run.rtt, "rtt", time.Millisecond, "round-trip time of the link to the server")
	fs.Float64Var(&run.cpuBudget, "cpu-budget", defaultCPUBudget, "share of the CPUs that driver, link and server may use in paced scenarios")
	driverNames := fs.String("drivers", "", "drivers to run, separated by commas: efcore, jdbc, pyodbc, tedious (default all)")
	scenarioNames := fs.String("scenarios", "", "scenarios to run, separated by commas: half, saturated, databases (default all)")
	tracePath := fs.String("trace", "", "file for the requests that cross the link in the first round")
	return o.run(ctx, fs, args, func(ctx context.Context) (*report, error) {
		drivers, err := rig.Choose(tripsDrivers(), *driverNames, func(d driver) string { return d.name })
		if err != nil {
			return nil, fmt.Errorf("--drivers: %w", err)
		}
		run.scenarios, err = rig.Choose(tripsScenarios, *scenarioNames, func(s scenario) string { return s.name })
		switch {
		case err != nil:
			return nil, fmt.Errorf("--scenarios: %w", err)
		case o.sluice == "":
			return nil, errNoNode
		case o.backend != backendSandbox:
			return nil, fmt.Errorf("real drivers need --backend %s", backendSandbox)
		case run.rtt <= 0 || run.rtt > 20*time.Millisecond:
			return nil, errors.New("--rtt must be above 0 and at most 20ms")
		case !(run.cpuBudget > 0 && run.cpuBudget <= 1):
			return nil, errors.New("--cpu-budget must be above 0 and at most 1")
		}
		if o.short {
			run.rounds, run.length = 2, 300*time.Millisecond
		}
		if *tracePath != "" {
			f, err := os.Create(*tracePath)
			if err != nil {
				return nil, err
			}
			defer f.Close()
			run.trace = f
		}
		return run.measure(ctx, o, drivers)
	})
}

func (run *tripsRun) measure(ctx context.Context, o options, drivers []driver) (_ *report, err error) {
	// The links run in this process. More threads would only spin, and take CPU time from the targets.
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	if run.lab, err = emptyLab(o, map[string]string{}); err != nil {
		return nil, err
	}
	defer run.lab.close()
	r, start := newReport(run.lab), time.Now()
	for _, d := range drivers {
		if err := run.measureDriver(ctx, d); errors.Is(err, errNotInstalled) {
			run.lab.skipped[d.name] = err.Error()
		} else if err != nil {
			return nil, fmt.Errorf("%s: %w", d.name, err)
		}
	}
	r.Took = time.Since(start).Round(time.Second).String()
	reportTrips(r, run.results)
	return r, nil
}

func (run *tripsRun) measureDriver(ctx context.Context, d driver) error {
	p, err := run.lab.startDriver(ctx, d)
	if err != nil {
		return err
	}
	defer p.process.stop()
	// Consecutive scenarios with the same databases share their processes and connections.
	for rest := run.scenarios; len(rest) > 0; {
		n := 1
		for n < len(rest) && rest[n].databases == rest[0].databases {
			n++
		}
		if err := run.measureScenarios(ctx, p, rest[:n]); err != nil {
			return err
		}
		rest = rest[n:]
	}
	return nil
}
