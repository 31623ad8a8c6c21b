package main

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/scripts/internal/driverbuild"
	"sluice.internal/sluice.git/scripts/rig"
)

func TestVerdict(t *testing.T) {
	with := func(completed, timeouts int) *trial {
		return &trial{counts: map[string]int{succeeded: completed, timedOut: timeouts, "error 50044": 7}}
	}
	for _, tt := range []struct {
		comparison
		want string
	}{
		{comparison{with(100, 1), with(95, 1)}, pass},
		{comparison{with(100, 1), with(94, 1)}, "**fewer writes**"},
		{comparison{with(100, 0), with(100, 0)}, passUnaffected},
		{comparison{with(0, 1), with(0, 1)}, "**no writes**"},
	} {
		if got := tt.verdict(); got != tt.want {
			t.Errorf("%v and %v: %s, want %s", tt.baseline.counts, tt.current.counts, got, tt.want)
		}
	}
}

func TestRecoveryVerdict(t *testing.T) {
	for _, tt := range []struct {
		lost     []int
		timeouts int
		want     string
	}{
		{[]int{4, 4}, 1, pass},
		{[]int{0, 5}, 1, "**too many lost writes**"},
		{[]int{0, 0}, 0, passUnaffected},
	} {
		r := recovery{trial: &trial{counts: map[string]int{timedOut: tt.timeouts}}, lost: tt.lost}
		if got := r.verdict(); got != tt.want {
			t.Errorf("%v lost writes after %d timeouts: %s, want %s", tt.lost, tt.timeouts, got, tt.want)
		}
	}
}

// An overload stores no call in part, and each driver's pool works again afterwards. SLUICE_TEST_BINARY selects another binary.
func TestProgramKeepsDriverPoolsWorking(t *testing.T) {
	binary := os.Getenv("SLUICE_TEST_BINARY")
	if binary == "" {
		var err error
		binary, err = rig.Build(t.Context(), t.TempDir(), false)
		must(t, err)
	}
	for _, d := range drivers {
		t.Run(d.name, func(t *testing.T) {
			dir := t.TempDir()
			a, err := startApplication(t.Context(), d, dir)
			if errors.Is(err, driverbuild.ErrNotInstalled) {
				t.Skip(err)
			}
			must(t, err)
			t.Cleanup(func() { must(t, a.close()) })
			for _, m := range d.modes {
				t.Run(string(m)+"-recovery", func(t *testing.T) {
					t.Parallel()
					s, err := startSite(t.Context(), binary, dir, string(m)+"-recovery", nil)
					must(t, err)
					t.Cleanup(func() { must(t, s.close()) })
					r := newRecovery(m, a, s)
					must(t, r.run(t.Context()))
					if verdict := r.verdict(); !strings.HasPrefix(verdict, pass) {
						t.Errorf("%s: %v, by connection; all failures: %s", verdict, r.lost, r.failures())
					}
				})
				for _, tt := range []struct {
					name                  string
					timeout, queueTimeout time.Duration
				}{{"timeouts", time.Second, time.Minute}, {"refusals", 0, time.Second}} {
					name := string(m) + "-" + tt.name
					t.Run(name, func(t *testing.T) {
						t.Parallel()
						s, err := startSite(t.Context(), binary, dir, name, rig.Settings{"proxy.queue_timeout": tt.queueTimeout.String()})
						must(t, err)
						t.Cleanup(func() { must(t, s.close()) })
						load := overload{name: tt.name, pools: 2, callTime: 250 * time.Millisecond, think: 10 * time.Millisecond, timeout: tt.timeout}
						overloadAndRecover(t, newTrial(load, m, a, s))
					})
				}
			}
		})
	}
}

func overloadAndRecover(t *testing.T, tr *trial) {
	ctx, cancel := context.WithTimeout(t.Context(), 3*testwait.Timeout)
	defer cancel()
	must(t, tr.warmUp(ctx))
	must(t, tr.load(ctx, func() bool {
		completed, skipped := tr.count()
		return completed < 5 || skipped < tr.pools*threadsPerPool
	}))
	must(t, ctx.Err())
	for pool := range tr.pools {
		// Each of the pool's connections may fail once, because its last write was skipped.
		var results []string
		for len(results) <= threadsPerPool && !slices.Contains(results, succeeded) {
			result, err := tr.write(ctx, pool, 0)
			must(t, err)
			if result != queueTimeout { // a busy machine can still cause one
				results = append(results, result)
			}
		}
		// SqlClient resets a connection before it lends it again, and a transaction is rolled back.
		marked := tr.mode == autocommit && tr.application.name != "SqlClient"
		if !slices.Contains(results, succeeded) || !marked && len(results) > 1 {
			t.Errorf("after the overload, the calls of a pool have the results %q", results)
		}
	}
	t.Log(tr.counts)
	must(t, tr.audit())
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
