package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"sluice.internal/sluice.git/scripts/rig"
)

// A phase is the measurements of one step of the run.
type phase struct {
	name     string
	duration time.Duration
	sample
	logins        int // logins counted at the servers
	before, after [nodes]usage
	load          string // the machine's load average at the end of the phase
}

type result struct {
	evidence
	violations violations
	phases     []phase
	// directoryLoad is the duration of RELOAD with a changed directory, on a node without clients.
	directoryLoad time.Duration
	restart       time.Duration
}

// scenario is a run in progress.
type scenario struct {
	result
	o        options
	servers  *servers
	fleet    *fleet
	workers  workers
	mapping  []int // each tenant's bucket, as in the directory file
	progress io.Writer
}

func run(ctx context.Context, o options, dir string, progress io.Writer) (r result, err error) {
	dir = filepath.Join(dir, "run")
	if err := rig.RunDir(dir); err != nil {
		return r, err
	}
	s := &scenario{o: o, progress: progress}
	s.plan, s.limit, s.restarted = newPlan(o), o.connections, restartedNode
	s.mapping = slices.Clone(s.home)
	if s.servers, err = startServers(o.buckets); err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, s.servers.close()) }()
	if s.fleet, err = newFleet(ctx, o, dir, s.servers.addresses()); err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, s.fleet.Close()) }()
	if s.workers, err = startWorkers(dir); err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, s.workers.close()) }()

	err = s.runPhases(ctx)
	for _, death := range s.fleet.Deaths() {
		err = errors.Join(err, errors.New(death))
	}
	return s.result, err
}

const (
	phaseConnect = "Connect"
	phaseSteady  = "Steady load"
)

func (s *scenario) runPhases(ctx context.Context) error {
	if err := s.startFleet(ctx); err != nil {
		return err
	}
	round := func(ctx context.Context) error { return s.workers.do(ctx, command{Op: opRound}) }
	for _, step := range []struct {
		name string
		do   func(context.Context) error
	}{
		{phaseConnect, s.connect},
		{"First write of each client", func(ctx context.Context) error {
			return errors.Join(s.workers.do(ctx, command{Op: opStart}), round(ctx))
		}},
		{phaseSteady, func(ctx context.Context) error { rig.Sleep(ctx, s.o.steady); return ctx.Err() }},
		{"Moves and restart", s.moveAll},
		{"Last write of each client", round},
	} {
		if err := s.measure(ctx, step.name, step.do); err != nil {
			return fmt.Errorf("%s: %w", step.name, err)
		}
	}
	replies, err := s.workers.broadcast(ctx, command{Op: opStop})
	if err != nil {
		return err
	}
	s.reports = make([]clientReport, len(s.clients))
	for _, r := range replies {
		for _, report := range r.Reports {
			s.reports[report.ID] = report
		}
	}
	s.events = s.servers.journal.snapshot()
	s.peaks, _ = s.servers.counts()
	s.violations = judge(s.evidence)
	return nil
}

// startFleet starts the nodes without the directory's last entry, and times the reload that adds it.
func (s *scenario) startFleet(ctx context.Context) (err error) {
	if err := s.fleet.writeDirectory(s.mapping[:len(s.mapping)-1]); err != nil {
		return err
	}
	if err := s.fleet.start(ctx); err != nil {
		return err
	}
	if err := s.fleet.writeDirectory(s.mapping); err != nil {
		return err
	}
	rig.Sleep(ctx, time.Second) // a node waits for a new file to settle, which is not load time
	for node := range nodes {
		took, err := s.timeCommand(ctx, node, "RELOAD")
		if err != nil {
			return err
		}
		s.directoryLoad = max(s.directoryLoad, took)
	}
	return nil
}

func (s *scenario) connect(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, s.o.waitTimeout)
	defer cancel()
	_, err := s.workers.each(ctx, func(node int) command {
		n := s.fleet.Nodes[node]
		clients := slices.DeleteFunc(slices.Clone(s.clients), func(c clientSpec) bool { return c.Node != node })
		return command{Op: opConnect, Setup: workerSetup{n.Addr(n.Ports.TDS), s.o.interval, s.o.waitTimeout, clients}}
	})
	return err
}

// measure runs a step as a phase. It begins where the previous phase ended.
func (s *scenario) measure(ctx context.Context, name string, step func(context.Context) error) (err error) {
	p := phase{name: name, sample: sample{Errors: map[string]int{}}}
	began := time.Now()
	_, loginsBefore := s.servers.counts()
	if len(s.phases) > 0 {
		p.before = s.phases[len(s.phases)-1].after
	} else if p.before, err = s.fleet.usage(ctx); err != nil {
		return err
	}
	if err := step(ctx); err != nil {
		return err
	}
	if p.after, err = s.fleet.usage(ctx); err != nil {
		return err
	}
	p.duration = time.Since(began)
	replies, err := s.workers.broadcast(ctx, command{Op: opSample})
	if err != nil {
		return err
	}
	for _, r := range replies {
		p.Writes, p.Latencies = p.Writes+r.Sample.Writes, append(p.Latencies, r.Sample.Latencies...)
		for kind, n := range r.Sample.Errors {
			p.Errors[kind] += n
		}
	}
	slices.Sort(p.Latencies)
	_, logins := s.servers.counts()
	loadavg, _ := os.ReadFile("/proc/loadavg") // Linux only
	p.logins = logins - loginsBefore
	p.load, _, _ = strings.Cut(string(loadavg), " ")
	s.phases = append(s.phases, p)
	fmt.Fprintf(s.progress, "%s: %.1f s, %d writes, %d server logins, errors %v\n", name, p.duration.Seconds(), p.Writes, p.logins, p.Errors)
	return nil
}

func (s *scenario) timeCommand(ctx context.Context, node int, command string) (time.Duration, error) {
	began := time.Now()
	_, err := s.fleet.console(ctx, node, command)
	return time.Since(began), err
}
