package main

import (
	"cmp"
	"os"
	"os/exec"
	"slices"
	"testing"

	"sluice.internal/sluice.git/scripts/internal/loop"
	"sluice.internal/sluice.git/scripts/rig"
)

// All overloads at once, with few buckets and one step of overload. It asserts counts that no speed of the
// machine can change. It asserts throughput only for slow servers: where nodes are short of CPU, other work on
// the machine can reduce it to nothing, so only the benchmark measures it. SLUICE_TEST_BINARY selects another binary.
func TestProgramSurvivesOverload(t *testing.T) {
	if _, err := exec.LookPath("redis-server"); err != nil {
		t.Skip("redis-server is not installed")
	}
	o, err := parseOptions([]string{"--buckets", "6", "--clients", "720", "--timeout", "8s"})
	if err != nil {
		t.Fatal(err)
	}
	o.steps, o.calibrations = []step{{load: 5, settle: 3 * o.timeout / 2, measured: 2 * o.timeout}}, 1
	program := binary{"current", os.Getenv("SLUICE_TEST_BINARY")}
	if program.path == "" {
		if program.path, err = rig.Build(t.Context(), t.TempDir(), false); err != nil {
			t.Fatal(err)
		}
	}
	o.checkRecovery = true
	dir := t.TempDir()
	overloads := slices.DeleteFunc(o.bottlenecks(), func(b bottleneck) bool { return b.name == "stall" }) // its verdict depends on timing
	if err := loop.All(overloads, func(_ int, b bottleneck) error {
		b.cores = cmp.Or(map[string]float64{"cpu": 0.04, "logins": 0.04}[b.name], b.cores)
		c, err := compare(t.Context(), o, b, []binary{program}, dir)
		if err != nil {
			return err
		}
		checkCounts(t, c)
		return nil
	}); err != nil {
		t.Fatal(err)
	}
}

// timeoutFailures are the ways in which a call may fail because it waited too long or found no free client.
var timeoutFailures = []string{
	errCanceled.Error(), errAbandoned.Error(), errLoginTimeout.Error(), errLoginClosed.Error(), errNoClient.Error(),
	"error 50004", "error 50005", "error 50040", "login error 50004", "login error 50005",
}

func checkCounts(t *testing.T, c comparison) {
	run := c.trials[0]
	f := c.figures(run.calls, 0)
	t.Logf("%s: capacity %.1f, %+v", c.name, run.capacity, f)
	// The capacity of the servers is the only one that other work on the machine cannot change.
	if c.queryTime > 0 && (len(f.failures) == 0 || f.completed < run.capacity/3) {
		t.Errorf("%s: %.1f of %.1f calls per second completed; failed calls: %v", c.name, f.completed, run.capacity, f.failures)
	}
	for failure, n := range f.failures {
		if !slices.Contains(timeoutFailures, failure) {
			t.Errorf("%s: %d calls failed with %s", c.name, n, failure)
		}
	}
	if run.fences > 0 || run.disconnects > 0 {
		t.Errorf("%s: %d fences and %d disconnected clients", c.name, run.fences, run.disconnects)
	}
	acknowledged := 0
	for _, s := range run.calls.samples {
		if s.err == nil {
			acknowledged += max(c.statements, 1)
		}
	}
	if executed := int(run.fleet.engine.executed.Load()); executed < acknowledged {
		t.Errorf("%s: %d statements were acknowledged, but the server executed %d", c.name, acknowledged, executed)
	}
	if limit := c.buckets * c.connections; run.peakSessions > limit {
		t.Errorf("%s: the server had %d sessions, and the limit is %d", c.name, run.peakSessions, limit)
	}
	if run.unserved != nil {
		t.Errorf("%s: after the overload, not every client is served: %v", c.name, run.unserved)
	}
}
