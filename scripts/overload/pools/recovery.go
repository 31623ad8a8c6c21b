package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/scripts/internal/loop"
)

const (
	// recoveryTarget is the number of writes that a pooled connection may lose after an overload has ended.
	recoveryTarget = 4
	// writesAfterwards is the number of writes that each connection attempts then.
	writesAfterwards = 30
)

// busyPools has one thread for each pool, so that each pool's results are those of one connection. No connection is
// ever idle for long enough that its next write counts as new work.
var busyPools = overload{name: "recovery", pools: 8, think: 50 * time.Millisecond, stall: 5 * time.Second}

// The writes differ in more than their values, like those of an application's unrelated calls.
var mixedWrites = []string{
	"INSERT entries VALUES (@id, 1)",
	"INSERT entries (id) VALUES (@id)",
	"INSERT entries (amount, id) VALUES (1, @id)",
	"INSERT entries (id) SELECT @id",
	"INSERT entries SELECT @id, 1",
	"INSERT entries (amount, id) SELECT 1, @id",
}

const mixedRead = "SELECT COUNT(*) FROM entries WHERE id = @id"

// A recovery is a trial with one stall. It counts the writes that fail although they begin after the stall.
type recovery struct {
	*trial
	ended atomic.Bool
	lost  []int // by pool
}

func newRecovery(m mode, a *application, s *site) *recovery {
	return &recovery{trial: newTrial(busyPools, m, a, s), lost: make([]int, busyPools.pools)}
}

func (r *recovery) run(ctx context.Context) error {
	names := slices.Repeat([]string{reportPool}, connections)
	for pool := range r.pools {
		names = append(names, fmt.Sprint("pool", pool))
	}
	if err := loop.All(names, func(_ int, name string) error { return r.connect(ctx, name) }); err != nil {
		return err
	}
	threads := []func() error{func() error {
		defer r.ended.Store(true)
		loop.Sleep(ctx, time.Second)
		return r.runReports(ctx)
	}}
	for pool := range r.pools {
		threads = append(threads, func() error { return r.work(ctx, pool) })
	}
	return errors.Join(loop.All(threads, func(_ int, thread func() error) error { return thread() }), r.audit())
}

// work reads and writes at random. After the stall, calls have no timeout, so that a busy machine causes no further overload.
func (r *recovery) work(ctx context.Context, pool int) error {
	random := rand.New(rand.NewPCG(uint64(pool), 0))
	// The timeouts differ, because Django closes a connection only if its test after an error times out too.
	timeout := time.Duration(1+pool%4) * time.Second
	for writes := 0; writes < writesAfterwards; {
		loop.Sleep(ctx, time.Duration(2*random.Float64()*float64(r.think)))
		c, afterwards := call{r.connection(fmt.Sprint("pool", pool)), r.mode, timeout, []string{mixedRead}}, r.ended.Load()
		if afterwards {
			c.timeout = 0
		}
		if random.IntN(2) == 0 {
			if err := r.read(ctx, c); err != nil {
				return err
			}
			continue
		}
		c.statements = nil
		for range r.statements() {
			c.statements = append(c.statements, mixedWrites[random.IntN(len(mixedWrites))])
		}
		result, err := r.record(ctx, c)
		if err != nil {
			return err
		}
		if afterwards {
			writes++
			if result != succeeded {
				r.lost[pool]++
			}
		}
	}
	return nil
}

// read makes a call that stores nothing, and counts only its failure.
func (r *recovery) read(ctx context.Context, c call) error {
	_, result, err := r.application.do(ctx, c)
	if err == nil && result != succeeded {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.counts[result]++
	}
	return err
}

func (r *recovery) verdict() string {
	switch _, skipped := r.count(); {
	case slices.Max(r.lost) > recoveryTarget:
		return "**too many lost writes**"
	case skipped == 0:
		return passUnaffected
	}
	return pass
}

// A recoveryPair is the same recovery with both binaries.
type recoveryPair struct{ baseline, current *recovery }

// writeRecoveries writes a Markdown table, and reports whether all of its rows have passed.
func writeRecoveries(w io.Writer, all []recoveryPair) (passed bool) {
	fmt.Fprintf(w, "| Driver and mode | Lost of %d writes, by connection, baseline | Lost | All failures | Result |\n", writesAfterwards)
	fmt.Fprintln(w, "|---|---|---|---|---|")
	for _, p := range all {
		r := p.current
		fmt.Fprintf(w, "| %s, %s | %v | %v | %s | %s |\n", r.application.name, r.mode, p.baseline.lost, r.lost, r.failures(), r.verdict())
	}
	return !slices.ContainsFunc(all, func(p recoveryPair) bool { return !strings.HasPrefix(p.current.verdict(), pass) })
}
