package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"sluice.internal/sluice.git/scripts/internal/loop"
	"sluice.internal/sluice.git/scripts/rig"
)

// program is a driver whose client program has been built.
type program struct {
	driver
	command []string
}

// bench runs trials.
type bench struct {
	sluice      string
	programs    []program
	dir         string
	mirrorPort  int
	idleTimeout time.Duration
	// starting is held from a round's start until a second after its failover. Starting the drivers' language
	// runtimes takes much CPU time, which would distort the times of another round.
	starting sync.Mutex
}

// outageDuration returns how long neither server is the primary in the given round. Each round has
// a different duration, so that a driver's retry interval cannot happen to match the outage every
// time.
func outageDuration(round int) time.Duration {
	return time.Second + time.Duration(round)*770*time.Millisecond
}

// measure runs the given number of rounds for each kind of planned failover, and one
// round for each other kind, with limited parallelism.
func (b *bench) measure(ctx context.Context, kinds []kind, planned, parallel int) (r report, err error) {
	type job struct {
		rows  []comparison
		round int
	}
	var jobs []job
	r.comparisons = make([]comparison, 0, len(kinds)*len(b.programs)) // must not be reallocated: jobs hold subslices
	for _, k := range kinds {
		count, from := 1, len(r.comparisons)
		if k.planned {
			count = planned
		}
		for _, p := range b.programs {
			r.comparisons = append(r.comparisons, comparison{k, p.name, make(rounds, count), make(rounds, count)})
		}
		for round := range count {
			jobs = append(jobs, job{r.comparisons[from:], round})
		}
	}
	slices.SortStableFunc(jobs, func(a, b job) int { return cmp.Compare(b.rows[0].kind.recoveryTimeout, a.rows[0].kind.recoveryTimeout) })
	err = loop.Each(ctx, len(jobs), parallel, func(i int) error { return b.round(ctx, jobs[i].rows, jobs[i].round) })
	return r, cmp.Or(ctx.Err(), err)
}

// round runs two failover trials per driver, one with a direct connection and one through Sluice.
// All trials run concurrently. The outcomes for b.programs[i] are stored in rows[i].
func (b *bench) round(ctx context.Context, rows []comparison, round int) (err error) {
	var trials []*trial
	var results []*outcome
	for i, p := range b.programs {
		for path, sluice := range map[string]string{"direct": "", "sluice": b.sluice} {
			trials = append(trials, &trial{
				kind: rows[i].kind, driver: p.driver, command: p.command, sluice: sluice,
				gap: outageDuration(round), mirrorPort: b.mirrorPort, idleTimeout: b.idleTimeout,
				dir: filepath.Join(b.dir, fmt.Sprintf("%s-%d-%s-%s", rows[i].kind.name, round+1, p.name, path)),
			})
			if sluice == "" {
				results = append(results, &rows[i].direct[round])
			} else {
				results = append(results, &rows[i].sluice[round])
			}
		}
	}
	defer func() { err = errors.Join(err, forEachTrial(trials, func(_ int, t *trial) error { return t.close() })) }()
	b.starting.Lock()
	err = forEachTrial(trials, func(_ int, t *trial) error { return t.start(ctx) })
	rig.Sleep(ctx, time.Second) // pools fill in the background
	if err != nil {
		b.starting.Unlock()
		return err
	}
	time.AfterFunc(warmUp+outageDuration(round)+time.Second, b.starting.Unlock)
	return forEachTrial(trials, func(i int, t *trial) (err error) {
		if *results[i], err = t.run(ctx); err == nil {
			logOutcome(filepath.Base(t.dir), *results[i])
		}
		return err
	})
}

// forEachTrial calls do for all trials concurrently.
func forEachTrial(trials []*trial, do func(int, *trial) error) error {
	return loop.All(trials, func(i int, t *trial) error {
		if err := do(i, t); err != nil {
			return fmt.Errorf("%s: %w", filepath.Base(t.dir), err)
		}
		return nil
	})
}

// logOutcome prints a trial's times, and the first error of each label in full.
func logOutcome(name string, o outcome) {
	show := func(d time.Duration) string {
		if d == never {
			return "never"
		}
		return d.Round(time.Millisecond).String()
	}
	text := fmt.Sprintf("%s: first write %s, all clients %s, errors: %d busy, %d idle\n", name, show(o.first), show(o.all), len(o.busy), len(o.idle))
	seen := map[string]bool{}
	for i, e := range slices.Concat(o.busy, o.idle) {
		who := "busy"
		if i >= len(o.busy) {
			who = "idle"
		}
		if key := who + errorLabels([]string{e}); !seen[key] {
			seen[key] = true
			text += fmt.Sprintf("    %s: %.200s\n", who, e)
		}
	}
	fmt.Fprint(os.Stderr, text)
}
