package main

import (
	"context"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"sluice.internal/sluice.git/sandbox/tsql"
	"sluice.internal/sluice.git/scripts/internal/publish"
	"sluice.internal/sluice.git/scripts/rig"
)

func TestMain(m *testing.M) {
	if isWorker() {
		main()
		return
	}
	goleak.VerifyTestMain(m)
}

func testOptions(t *testing.T, args string) options {
	t.Helper()
	o, err := parseOptions(strings.Fields(args))
	if err != nil {
		t.Fatal(err)
	}
	return o
}

func TestImpossibleSizesAreRefused(t *testing.T) {
	for _, args := range []string{"--buckets 1", "--moves 0", "--clients 100", "--entries 100", "--interval 0", "extra"} {
		if _, err := parseOptions(strings.Fields(args)); err == nil {
			t.Errorf("%s was accepted", args)
		}
	}
}

func TestDefaultPlanUsesEveryBucketFromEveryNode(t *testing.T) {
	p := newPlan(testOptions(t, ""))
	used, restarts := map[[2]int]bool{}, 0
	for _, c := range p.clients {
		used[[2]int{c.Node, p.home[c.Tenant]}] = true
	}
	for _, m := range p.moves {
		if m.from != p.home[m.tenant] || m.to == m.from {
			t.Errorf("move %+v", m)
		}
		if m.restart {
			restarts++
		}
	}
	if len(p.clients) != 30000 || len(used) != nodes*120 || len(p.moves) != 20 || restarts != 1 {
		t.Errorf("%d clients, %d pairs of node and bucket, %d moves, %d restarts", len(p.clients), len(used), len(p.moves), restarts)
	}
}

// The judge depends on the servers to record where a write ran, and whether it was committed.
func TestServerRecordsDatabaseAndOutcome(t *testing.T) {
	servers, err := startServers(0)
	if err != nil {
		t.Fatal(err)
	}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	defer func() { must(servers.close()) }()
	s, err := bucketEngine{servers, 7}.NewSession(0, tsql.LoginOptions{User: rig.User, Database: "master"})
	must(err)
	defer s.Close()
	ctx, sink := context.Background(), &rig.Recording{}
	write := func(seq int64) {
		must(s.Execute(ctx, "sp_executesql", []tsql.Param{{Value: writeSQL}, {}, {Value: int64(9)}, {Value: seq}}, sink))
	}
	must(s.Run(ctx, "USE ["+tenantName(5)+"]", sink))
	must(s.Begin(0, "", sink))
	write(1)
	must(s.Rollback("", sink))
	must(s.Begin(0, "", sink))
	write(2)
	must(s.Commit("", sink))
	s.Reset(false)
	write(3)
	want := []event{
		{writeID{9, 1}, 7, tenantName(5), false},
		{writeID{9, 2}, 7, tenantName(5), false},
		{writeID{9, 2}, 7, tenantName(5), true},
		{writeID{9, 3}, 7, "master", true},
	}
	if got := servers.journal.snapshot(); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// The scenario at a small size. Only counts are asserted, so a slow machine passes.
func TestProgramMovesTenantsUnderLoad(t *testing.T) {
	if _, err := exec.LookPath("redis-server"); err != nil {
		t.Skip("redis-server is not installed")
	}
	o := testOptions(t, "--buckets 6 --entries 3000 --clients 150 --connections 9 --moves 3 --move-clients 12 --interval 1s --steady 1s")
	var err error
	if o.sluice, err = rig.Build(t.Context(), t.TempDir(), false); err != nil {
		t.Fatal(err)
	}
	r, err := run(t.Context(), o, t.TempDir(), t.Output())
	if err != nil {
		t.Fatal(err)
	}
	var page strings.Builder
	writeDocument(&page, o, publish.Stamp{}, r)
	if len(r.violations) > 0 || !strings.Contains(page.String(), "Result: passed") {
		t.Error(page.String())
	}
	for id, c := range r.clients {
		if report := r.reports[id]; len(report.Acknowledged) < 2 || c.Node == restartedNode && report.Logins < 2 {
			t.Errorf("client %d of node %d: %+v", id, c.Node+1, report)
		}
	}
}
