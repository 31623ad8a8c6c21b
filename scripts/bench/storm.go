package main

import (
	"context"
	"flag"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/scripts/internal/loop"
)

const (
	measureStorm     = "prepared statements, runs of statements"
	measureStormPins = "in all of these"

	stormTexts = 20 // number of distinct statements
	stormUses  = 10 // consecutive executions of a statement
)

// Ways to run statements.
const (
	methodBatch       = "batch"
	methodExecuteSQL  = "sp_executesql"
	methodKeptHandles = "sp_execute, handles kept"
	methodPrepExec    = "sp_prepexec, sp_execute, sp_unprepare"
	methodPrepare     = "sp_prepare, sp_execute, sp_unprepare"
	methodProcedure   = "stored procedure"
)

var stormMethods = []string{methodBatch, methodExecuteSQL, methodKeptHandles, methodPrepExec, methodPrepare, methodProcedure}

type stormSizes struct {
	clients, backends int
	uses              int // executions per handle
	rounds            int
	length            time.Duration
}

// runStorm is the command "storm". It compares prepared and unprepared statements, with many
// clients on few backends.
func runStorm(ctx context.Context, args []string) error {
	o := options{}
	s := stormSizes{rounds: 7, length: time.Second}
	fs := flag.NewFlagSet("bench storm", flag.ContinueOnError)
	o.flags(fs, "storm")
	o.baselineFlag(fs)
	fs.IntVar(&s.clients, "clients", 200, "clients of the node")
	fs.IntVar(&s.backends, "backends", 10, "max_connections of the bucket, and direct connections")
	fs.IntVar(&s.uses, "uses", stormUses, "how often a statement is run before its handle is dropped")
	cpu := fs.String("profile", "", "file for a processor profile of the node")
	way := fs.String("profile-way", methodPrepExec, "what is run meanwhile")
	return o.run(ctx, fs, args, func(ctx context.Context) (*report, error) {
		if o.sluice == "" {
			return nil, errNoNode
		}
		if o.short {
			s.rounds, s.length = 3, 500*time.Millisecond
		}
		l, err := buildLab(ctx, o, func(l *lab, direct target) error {
			if err := l.startHAProxy(ctx, targetHAProxy, "", direct); err != nil {
				return err
			}
			set := nodeSettings{limit: s.backends, pooling: poolingTransaction}
			if err := l.addSluice(ctx, targetTransaction, o.sluice, set, direct); err != nil || o.baseline == "" {
				return err
			}
			return l.addSluice(ctx, "baseline", o.baseline, set, direct)
		})
		if err != nil {
			return nil, err
		}
		defer l.close()
		return l.storm(ctx, s, *cpu, *way)
	})
}

func (l *lab) storm(ctx context.Context, s stormSizes, cpu, way string) (*report, error) {
	r, start := newReport(l), time.Now()
	unknown := make([]atomic.Int64, len(l.targets))
	clients := make([][]*stormClient, len(l.targets))
	for i, t := range l.targets {
		count := s.backends
		if t.node != nil {
			count = s.clients
		}
		conns, err := dialClients(ctx, t, count)
		if err != nil {
			return nil, err
		}
		defer closeAll(conns)
		for k, c := range conns {
			clients[i] = append(clients[i], newStormClient(c, k, &unknown[i]))
		}
	}
	if err := clients[0][0].batch("CREATE OR ALTER PROCEDURE " + stormProcedure + " @p int AS SELECT @p + 1 AS v"); err != nil {
		return nil, err
	}
	use := func(i int, way string, length time.Duration) (float64, error) {
		for _, c := range clients[i] {
			c.conn.setTimeout(length + hangTimeout)
		}
		block, err := loop.Repeat(ctx, loop.Config{Clients: len(clients[i]), Duration: length}, func(client int) error {
			return clients[i][client].runNext(way, s.uses)
		})
		if err != nil {
			return 0, fmt.Errorf("%s, %s: %w", l.targets[i].name, way, err)
		}
		return block.Rate() * float64(s.uses), nil
	}
	rates := make([][][]float64, len(l.targets))
	for i := range rates {
		rates[i] = make([][]float64, len(stormMethods))
	}
	for round := range s.rounds + 1 {
		err := rounds(ctx, 1, len(l.targets)*len(stormMethods), func(k int) error {
			i, w := k%len(l.targets), (k/len(l.targets)+round)%len(stormMethods)
			rate, err := use(i, stormMethods[w], s.length)
			if round > 0 { // the first round opens backends and prepares the reused statements
				rates[i][w] = append(rates[i][w], rate)
			}
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	l.stormReport(r, rates)
	if err := l.stormPins(ctx, r, unknown); err != nil {
		return nil, err
	}
	if i := indexOf(l.targets, targetTransaction); cpu != "" && i >= 0 {
		wait := profile(ctx, l.targets[i].node, cpu, profileLength)
		if _, err := use(i, way, profileLength); err != nil {
			return nil, err
		}
		if err := wait(); err != nil {
			return nil, err
		}
	}
	r.Took = time.Since(start).Round(time.Second).String()
	return r, nil
}

// stormReport compares each target with HAProxy, and the execution methods with each other.
func (l *lab) stormReport(r *report, rates [][][]float64) {
	of := func(way string) int { return slices.Index(stormMethods, way) }
	haproxy := indexOf(l.targets, targetHAProxy)
	for w, way := range stormMethods {
		for i, t := range l.targets {
			r.add(measureStorm, way, t.name, "1/s", rates[i][w]...)
			if t.node != nil && haproxy >= 0 {
				r.add(measureStorm, way, t.name+", of "+targetHAProxy, "", pairwise(rates[i][w], rates[haproxy][w], ratio)...)
			}
			if i > 0 {
				r.add(measureStorm, way, t.name+", of direct", "", pairwise(rates[i][w], rates[0][w], ratio)...)
			}
			if t.name == targetHAProxy { // HAProxy treats all methods alike
				continue
			}
			r.add(measureStorm, way, t.name+", of "+methodExecuteSQL, "", pairwise(rates[i][w], rates[i][of(methodExecuteSQL)], ratio)...)
			r.add(measureStorm, way, t.name+", of "+methodBatch, "", pairwise(rates[i][w], rates[i][of(methodBatch)], ratio)...)
		}
	}
	const ofHAProxy = targetTransaction + ", of " + targetHAProxy
	r.addGoal(methodExecuteSQL+", relative to HAProxy", measureStorm, methodExecuteSQL, ofHAProxy, true, 0.8)
	for _, way := range []string{methodKeptHandles, methodPrepExec, methodPrepare} {
		r.addGoal(way+", relative to HAProxy", measureStorm, way, ofHAProxy, true, 0.75)
		r.addGoal(way+", over "+methodExecuteSQL, measureStorm, way, targetTransaction+", of "+methodExecuteSQL, true, 0.7)
	}
}

func (l *lab) stormPins(ctx context.Context, r *report, unknown []atomic.Int64) error {
	for i, t := range l.targets {
		if t.node == nil {
			continue
		}
		pins, err := t.node.pins(ctx)
		if err != nil {
			return err
		}
		errs, err := t.node.metricSum(ctx, "proxy_connection_errors_total", "")
		if err != nil {
			return err
		}
		r.add(measureStormPins, t.name, "pins", "", pins)
		r.add(measureStormPins, t.name, "errors 8179", "", float64(unknown[i].Load()))
		r.add(measureStormPins, t.name, "errors of the node", "", errs)
		r.addGoal("pins", measureStormPins, t.name, "pins", false, 1)
		r.addGoal("errors 8179", measureStormPins, t.name, "errors 8179", false, 1)
	}
	return nil
}
