package main

import (
	"context"
	"errors"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/internal/testing/testleak"
	"sluice.internal/sluice.git/sandbox/tsql"
	"sluice.internal/sluice.git/scripts/internal/publish"
	"sluice.internal/sluice.git/scripts/rig"
)

func TestMain(m *testing.M) {
	if isWorker() {
		main()
		return
	}
	testleak.Main(m)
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
	for _, args := range []string{"--buckets 1", "--moves 0", "--clients 100", "--entries 100", "--interval 0", "--nodes 1", "--nodes 61", "--batch 0", "--writers 10", "--writers 30001", "--batch 3000 --moves 3000", "--upgrade --kill", "extra"} {
		if _, err := parseOptions(strings.Fields(args)); err == nil {
			t.Errorf("%s was accepted", args)
		}
	}
}

func TestPlanUsesEveryBucketFromEveryNode(t *testing.T) {
	for args, want := range map[string]struct{ nodes, clients, writers, moved int }{
		"": {3, 30000, 30000, 300},
		"--nodes 16 --clients 300000 --writers 4000 --moves 250 --move-clients 16": {16, 300000, 4000, 250},
	} {
		p := newPlan(testOptions(t, args))
		used, hasClient, moved, writers, restarts := map[[2]int]bool{}, map[int]bool{}, map[int]bool{}, 0, 0
		for _, c := range p.clients {
			used[[2]int{c.Node, p.home[c.Tenant]}], hasClient[c.Tenant] = true, true
			if c.Writes {
				writers++
			} else if c.Moves {
				t.Errorf("client %d moves and does not write", c.ID)
			}
		}
		for _, m := range p.moves {
			for _, tenant := range m.tenants {
				if moved[tenant] = true; m.from != p.home[tenant] || m.to == m.from {
					t.Errorf("tenant %d moves from %d to %d", tenant, m.from, m.to)
				}
			}
			if m.restart {
				restarts++
			}
		}
		if len(p.clients) != want.clients || writers != want.writers || len(used) != want.nodes*120 || len(moved) != want.moved || restarts != 1 {
			t.Errorf("%q: %d clients, %d writers, %d pairs of node and bucket, %d moves, %d restarts", args, len(p.clients), writers, len(used), len(moved), restarts)
		}
		if len(p.unused) < 200 || slices.ContainsFunc(p.unused, func(tenant int) bool { return hasClient[tenant] }) {
			t.Errorf("%q: %d tenants to remove; there are too few, or one has a client", args, len(p.unused))
		}
	}
}

func TestDirectoryFile(t *testing.T) {
	d := newDirectory(filepath.Join(t.TempDir(), "tenants.csv"), 2, []int{0, 1, 0})
	if err := errors.Join(d.assign(1, 0, 10), d.assign(removed, 1), d.assign(0, 1234567)); err != nil {
		t.Fatal(err)
	}
	const want = "database,bucket\ntenant_000000,bucket-2\ntenant_000002,bucket-1\ntenant_000010,bucket-2\ntenant_1234567,bucket-1\n"
	if got, err := os.ReadFile(d.path); string(got) != want {
		t.Errorf("got %q, %v", got, err)
	}
}

// Only this check shows that a quiet client has stayed connected.
func TestQuietClientNoticesADisconnect(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	client, err := dial(t.Context(), l.Addr().String(), 0)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	server, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	if !isQuiet(client) {
		t.Error("an open connection counts as closed")
	}
	_ = server.Close()
	if _, err := client.Read(make([]byte, 1)); err == nil || isQuiet(client) {
		t.Errorf("a closed connection counts as open: %v", err)
	}
}

func TestIncompleteRunReportsHowFarItGot(t *testing.T) {
	r := result{failure: errors.New("the time limit has passed"), connected: 1000}
	r.phases = []phase{{name: phaseConnect, duration: time.Second, after: usage{nodeCPU: 1500 * time.Millisecond}}}
	var page strings.Builder
	writeDocument(&page, testOptions(t, ""), publish.Stamp{}, r)
	for _, want := range []string{"Result: FAILED", "1000 of 30000 clients had connected: the time limit", "per login (ms) | 1.50 |"} {
		if !strings.Contains(page.String(), want) {
			t.Errorf("%q is missing from:\n%s", want, page.String())
		}
	}
}

func TestPageOmitsOnlyPhasesWithoutWritesOrErrors(t *testing.T) {
	idle, failing, busy := phase{name: "Idle"}, phase{name: "Failing", duration: time.Second}, phase{name: "Busy", duration: time.Second}
	failing.Errors = map[string]int{"refused": 2}
	busy.Writes, busy.Latencies = 1, []time.Duration{time.Millisecond}
	var page strings.Builder
	result{phases: []phase{idle, failing, busy}}.writeLoad(&page)
	if want := "---|\n| Failing | 0 |  |  | 2 × refused |\n| Busy | 1 | 1.0 | 1.0 | none |\n"; !strings.HasSuffix(page.String(), want) {
		t.Errorf("got:\n%s\nwant it to end with:\n%s", page.String(), want)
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
	o := testOptions(t, "--buckets 6 --entries 3000 --clients 150 --writers 100 --connections 9 --moves 9 --batch 4 --move-clients 12 "+
		"--interval 1s --steady 1s --idle 100ms")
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
	if len(r.signUps) == 0 || r.removals == 0 {
		t.Errorf("%d sign-ups and %d removals", len(r.signUps), r.removals)
	}
	for id, c := range r.clients {
		if report := r.reports[id]; c.Writes && len(report.Acknowledged) < 2 || !c.SignsUp && c.Node == r.restarted && report.Logins < 2 {
			t.Errorf("client %d of node %d: %+v", id, c.Node+1, report)
		}
	}
}
