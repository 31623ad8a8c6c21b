package main

import (
	"os/exec"
	"slices"
	"strings"
	"testing"

	"sluice.internal/sluice.git/internal/testing/testcap"
	"sluice.internal/sluice.git/internal/testing/testleak"
	"sluice.internal/sluice.git/scripts/rig"
)

func TestMain(m *testing.M) { testleak.Main(m) }

// program builds the node for a test that runs it.
func program(t *testing.T) string {
	t.Helper()
	if testing.Short() {
		t.Skip("runs real processes")
	}
	if _, err := exec.LookPath("redis-server"); err != nil {
		t.Skip("redis-server is not installed: ", err)
	}
	path, err := rig.Build(t.Context(), t.TempDir(), false)
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// runOf runs one schedule with the options of a command line.
func runOf(t *testing.T, sluice, schedule string, args ...string) *result {
	t.Helper()
	o, err := parseOptions(append(args, "--sluice", sluice), t.Output())
	if err != nil {
		t.Fatal(err)
	}
	if o.capabilities, err = rig.AskCapabilities(sluice); err != nil {
		t.Fatal(err)
	}
	s, err := ParseSchedule(strings.NewReader(schedule))
	if err != nil {
		t.Fatal(err)
	}
	res, err := runSchedule(t.Context(), o, s, t.TempDir(), loopback{rig.NewLoopback()}, t.Logf)
	if err != nil {
		t.Fatal(err)
	}
	res.print(t.Output(), "")
	return res
}

func TestStepsFollowEarlierOnesOnTheirTarget(t *testing.T) {
	s, err := ParseSchedule(strings.NewReader(`
nodes 2
limit 8
duration 5s
at 500ms kill node-1 for 500ms
at 1s redis-flush
at 2s pause node-1 for 300ms
at 2s pause node-2 for 300ms
at 2s redis-kill for 500ms
`))
	if err != nil {
		t.Fatal(err)
	}
	var ordered [][2]int
	for i, a := range s.Steps {
		for j, b := range s.Steps {
			if s.precedes(a, b) {
				ordered = append(ordered, [2]int{i, j})
			}
		}
	}
	if want := [][2]int{{0, 2}, {1, 4}}; !slices.Equal(ordered, want) {
		t.Errorf("the ordered steps are %v, want %v", ordered, want)
	}
}

// The run waits for a full pool before and after the faults. Sessions are long enough to fill it however slowly
// clients log in, and to be in progress when the node is killed.
func TestProgramKeepsItsLimit(t *testing.T) {
	const schedule = `
nodes 1
limit 8
duration 3s
at 500ms kill node-1 for 500ms
at 1s redis-flush
at 2s pause node-1 for 300ms
at 2s redis-kill for 500ms
`
	res := runOf(t, program(t), schedule, "--nodes", "1", "--linger", "500", "--warm-up", "2m", "--strict")
	if len(res.violations) > 0 || len(res.notes) > 0 || res.peaks[0] < requiredUsage(8) || res.ok == 0 || res.failed == 0 {
		t.Errorf("%+v", res)
	}
}

// Server and link faults are injected while clients share backends.
func TestProgramWithABadServerAndSlowLinks(t *testing.T) {
	const schedule = `
nodes 1
limit 8
duration 5s
pooling transaction
at 500ms slow-redis node-1 by 50ms for 2s
at 1s backend-kill bucket-1 count 3
at 1500ms slow-server bucket-1 by 20ms for 1s
at 2s backend-kill bucket-1
at 3s server-away bucket-1 for 1s
`
	res := runOf(t, program(t), schedule, "--nodes", "1", "--linger", "50")
	if len(res.violations) > 0 || len(res.notes) > 0 || res.peaks[0] < requiredUsage(8) || res.ok == 0 || res.failed == 0 {
		t.Errorf("%+v", res)
	}
}

// Every kind of server failover, and an upgrade, with the limit checked at both servers.
func TestProgramWithFailoversAndAnUpgrade(t *testing.T) {
	testcap.SocketFilter(t)
	const schedule = `
nodes 1
limit 8
duration 5s
pooling transaction
servers hosts
at 200ms server-over bucket-1 for 300ms
at 1s upgrade node-1 for 1s
at 1500ms server-demote bucket-1
at 2500ms server-vanish bucket-1 for 500ms
at 3200ms server-hang bucket-1 for 600ms
at 4s server-crash bucket-1 for 1s
`
	res := runOf(t, program(t), schedule, "--nodes", "1", "--linger", "50")
	if len(res.violations) > 0 || len(res.notes) > 0 || len(res.peaks) != 2 || slices.Min(res.peaks) == 0 || res.ok == 0 || res.keptResidents != residentsPerNode {
		t.Errorf("%+v", res)
	}
}

// While the old primary hangs, the node has a full pool of connections to each of the two servers.
// That must not raise an alert about the connection limit.
func TestProgramWithAHungPrimary(t *testing.T) {
	const schedule = `
nodes 1
limit 8
duration 18s
pooling transaction
servers hosts
at 200ms server-hang bucket-1 for 17s
`
	res := runOf(t, program(t), schedule, "--nodes", "1", "--linger", "50", "--set", "pool.dead_server_timeout=3s")
	if len(res.violations) > 0 || res.ok == 0 {
		t.Errorf("%+v", res)
	}
}

// Nodes without Redis do not coordinate, so together they exceed the limit. The rig must detect
// that.
func TestProgramsOverTheLimitAreNoticed(t *testing.T) {
	const schedule = "nodes 2\nlimit 8\nduration 1s\n"
	res := runOf(t, program(t), schedule, "--nodes", "2", "--linger", "100", "--set", "redis.addr=")
	over := slices.ContainsFunc(res.violations, func(v string) bool { return strings.Contains(v, "over the limit: bucket-1") })
	if !over || res.peaks[0] < 12 {
		t.Errorf("%+v", res)
	}
}
