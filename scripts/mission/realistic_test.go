package main

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/sandbox/tsql"
	"sluice.internal/sluice.git/scripts/rig"
)

const smallRealistic = "--tenants 40 --connections 9 --rate 100 --warm-up 0s --duration 2s --migrations 2 --login-time 0s --grace 60s "

func runSmall(t *testing.T, v variant) measurement {
	t.Helper()
	m, err := runVariant(t.Context(), v, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	if f := m.faults(); len(f) > 0 || m.writes.acknowledged == 0 {
		t.Errorf("%d writes; %q", m.writes.acknowledged, f)
	}
	return m
}

func TestDirectRunServesEveryDriver(t *testing.T) {
	t.Parallel()
	v := baseline(testOptions(t, smallRealistic+"--rate 1000 --duration 200ms"))
	writes := 0
	for _, c := range slices.Concat(schedule(v.options)...) {
		if operationOf(c).kind.writes() {
			writes++
		}
	}
	if m := runSmall(t, v); len(m.out.samples) != 200 || m.writes.acknowledged != writes || m.last.catalogQueries != 0 {
		t.Errorf("%d calls, %d writes, %d catalog queries; want 200, %d, 0", len(m.out.samples), m.writes.acknowledged, m.last.catalogQueries, writes)
	}
}

func TestOperationMix(t *testing.T) {
	var counts [4]int
	for choice := range procedures {
		counts[operationOf(call{choice: choice}).kind]++
	}
	if want := [4]int{lookup: 99, insert: 60, procedure: 40, slowQuery: 1}; counts != want {
		t.Errorf("%v of 200, want %v", counts, want)
	}
}

// scriptedBatches returns an engine, and a function that runs a batch in one session of tenant 0's database.
func scriptedBatches(t *testing.T) (*scriptedEngine, func(string) []tsql.Value) {
	t.Helper()
	v := variant{options: testOptions(t, "--tenants 2")}
	srv, e, err := startScriptedServer(t.Context(), v.options, v.workload().layout)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = srv.Close() })
	e.catalog.settledAt = time.Time{}
	s, err := e.NewSession(51, tsql.LoginOptions{User: appUser, Database: tenantName(0)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	return e, func(sql string) []tsql.Value {
		t.Helper()
		var rows rowSink
		if err := s.Run(t.Context(), sql, &rows); err != nil || rows.err != nil {
			t.Fatal(sql, err, rows.err)
		}
		return rows.values
	}
}

func TestScriptedServerDetectsWrongWrites(t *testing.T) {
	t.Parallel()
	e, run := scriptedBatches(t)
	for _, sql := range []string{
		"INSERT /* tenant 0 call 1 */", "INSERT /* tenant 0 call 1 */", // repeated
		"SET IMPLICIT_TRANSACTIONS ON", "INSERT /* tenant 0 call 2 */", "ROLLBACK", // lost
		"INSERT /* tenant 0 call 3 */", "COMMIT",
		"INSERT /* tenant 1 call 1 */", "COMMIT", // misrouted, and without a reset
		"USE " + tenantName(1), "INSERT /* tenant 1 call 2 */", "COMMIT",
	} {
		run(sql)
	}
	m := measurement{out: new(outcomes), notReset: int(e.notReset.Load())}
	m.writes = e.journal.verify([]*tenant{{id: 0, acknowledged: []int{1, 2, 3}}, {id: 1, acknowledged: []int{1, 2}}})
	want := faults{notReset + ": 1", "writes lost: 1", "writes repeated: 1", "writes misrouted: 1"}
	if !slices.Equal(m.faults(), want) {
		t.Errorf("%q, want %q", m.faults(), want)
	}
}

func TestMigrationChangesOneCatalog(t *testing.T) {
	t.Parallel()
	e, run := scriptedBatches(t)
	stamp := func(id int) tsql.Value {
		return run("SELECT CONCAT(COUNT(*), ' ', SUM(object_id)) FROM [" + tenantName(id) + "].sys.objects WHERE type = 'P'")[0]
	}
	before := stamp(0)
	run("ALTER " + procedureDefinition(0, 1))
	if own, other := stamp(0), stamp(1); own == before || other != before || !strings.HasPrefix(own.(string), "5 ") || e.catalogQueries.Load() != 3 {
		t.Errorf("%v became %v, and %v in another database; %d queries", before, own, other, e.catalogQueries.Load())
	}
}

func TestFigures(t *testing.T) {
	const ms, waited = time.Millisecond, `proxy_node_round_trips_total{purpose="setup",waited="true"}`
	o := testOptions(t, "--warm-up 1s --stall 3s")
	at := func(due, latency time.Duration) sample { return sample{due * ms, (due + latency) * ms, true} }
	direct := measurement{variant: baseline(o), out: &outcomes{samples: []sample{at(2000, 5)}}, last: counters{at: 11 * time.Second, messages: 2}}
	m := measurement{
		variant: variant{options: o}, queueLengths: []float64{7, 0, 9},
		// During the warm-up, before the stall, during it, just before the recovery time ends, and after it.
		out:   &outcomes{samples: []sample{at(500, 99), at(2000, 10), at(7000, 2000), at(13900, 28), at(14000, 12)}},
		first: counters{at: time.Second, messages: 10, catalogQueries: 1, logins: 1, nodes: rig.Metrics{waited: 1, "process_cpu_seconds_total": 1}},
		last: counters{at: 16 * time.Second, messages: 22, catalogQueries: 3, logins: 2, nodes: rig.Metrics{
			waited: 7, strings.Replace(waited, "true", "false", 1): 50, "process_cpu_seconds_total": 1.002,
		}},
	}
	got := strings.Join(strings.Fields(m.text(direct)), " ")
	for _, want := range []string{
		"p50 relative to direct 4.00", "messages relative to direct 1.50", "waited for per call 1.50", "queries per 1,000 calls 500",
		"logins per 1,000 calls 250.0", "CPU per call (ms) 0.50", "1.20 times its earlier value", "queued in 2 of 3 samples",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("%q is not in %q", want, got)
		}
	}
}

func TestCommandLineOverridesVariant(t *testing.T) {
	realistic, simple, err := selectWorkloads(testOptions(t, "--only stall,select --stall 1s"))
	if err != nil || len(realistic) != 2 || len(simple) != 1 {
		t.Fatal(realistic, simple, err)
	}
	if direct, v := realistic[0], realistic[1]; !direct.direct || direct.stall != 0 || v.stall != time.Second || v.loginTime != 200*time.Millisecond {
		t.Errorf("%+v", realistic)
	}
	for _, args := range []string{"--only nothing", "--only stall --duration 10s", "--only queue --tenants 100", "--only stall --compare old"} {
		if _, _, err := selectWorkloads(testOptions(t, args)); err == nil {
			t.Errorf("%s was accepted", args)
		}
	}
}

func TestWritingOneSectionKeepsTheOther(t *testing.T) {
	path := filepath.Join(t.TempDir(), "page.md")
	o := options{details: path}
	stamp := o.stamp.Sentence()
	for _, s := range [][2]string{{simpleHeading, "simple\n"}, {realisticHeading, "old\n"}, {realisticHeading, "new\n"}} {
		if err := writeSection(o, s[0], stamp+s[1]); err != nil {
			t.Fatal(err)
		}
	}
	page, err := os.ReadFile(path)
	if want := detailsHeading + realisticHeading + stamp + "new\n" + simpleHeading + stamp + "simple\n"; err != nil || string(page) != want {
		t.Errorf("%q, %v; want %q", page, err, want)
	}
}

func TestWarmUpUsesEveryDatabase(t *testing.T) {
	o := testOptions(t, "--warm-up 30s --duration 45s")
	for id, calls := range schedule(o) {
		if len(calls) == 0 || calls[0].due >= o.warmUp {
			t.Errorf("tenant %d has no call in the warm-up", id)
		}
	}
}

func TestOnlyOneCatalogHangs(t *testing.T) {
	h := &hang{database: tenantName(1), released: make(chan struct{})}
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	for _, c := range []struct {
		current int
		from    string
		hangs   bool
	}{{1, "", true}, {0, tenantName(1) + ".", true}, {0, "", false}, {1, tenantName(0) + ".", false}} {
		if err := h.wait(canceled, tenantName(c.current), "SELECT 1 FROM "+c.from+"sys.objects"); errors.Is(err, context.Canceled) != c.hangs {
			t.Errorf("%+v: %v", c, err)
		}
	}
	if n := h.release(); n != 2 || h.wait(t.Context(), tenantName(1), "") != nil {
		t.Errorf("%d queries hung, want 2, and none after the release", n)
	}
}

func TestOnlyTheHangingTenantMayFail(t *testing.T) {
	m := measurement{
		variant: variant{options: testOptions(t, "--hanging-catalog")},
		out:     &outcomes{hang: &hang{database: tenantName(1)}, hangingTenant: new(outcomes)},
	}
	fail := func(id int, err error, want ...string) {
		t.Helper()
		out := m.out.forTenant(&tenant{account: account{database: tenantName(id)}})
		out.recordFailure("", err)
		out.add(sample{})
		if !slices.Equal(m.faults(), want) {
			t.Errorf("%q, want %q", m.faults(), want)
		}
	}
	fail(1, os.ErrClosed, "no catalog query hung")
	m.hungQueries = 1
	fail(1, os.ErrClosed)
	fail(0, os.ErrClosed, "connection error: 1", notServed+": 1")
	fail(1, errWrongAnswer, "connection error: 1", notServed+": 1", "wrong answers in the hanging database: 1")
}

func TestCompareRepeatsTheMainVariant(t *testing.T) {
	realistic, _, err := selectWorkloads(testOptions(t, "--only realistic,stall --compare old"))
	if err != nil || len(realistic) != 4 || realistic[1].sluice != "" || realistic[2].sluice != "old" || realistic[2].warmUp != 30*time.Second {
		t.Fatalf("%+v, %v", realistic, err)
	}
	var all []measurement
	for i, v := range realistic {
		all = append(all, measurement{variant: v, out: new(outcomes), last: counters{nodes: rig.Metrics{"process_cpu_seconds_total": float64(i)}}})
	}
	if got := cpuComparison(all); !strings.Contains(got, "0.50 times") {
		t.Errorf("%q, want a ratio of 0.50", got)
	}
}

func TestProcedureUseIsSkewed(t *testing.T) {
	calls, used, popular := slices.Concat(schedule(testOptions(t, "--duration 60s"))...), map[int]bool{}, 0
	for _, c := range calls {
		used[c.procedure] = true
		if c.procedure < 13 {
			popular++
		}
	}
	if share := 100 * popular / len(calls); len(used) != procedures || share < 48 || share > 52 {
		t.Errorf("%d procedures are used, and the first 13 get %d%% of the calls", len(used), share)
	}
}

func TestFloorFollowsItsVariant(t *testing.T) {
	all, _, err := selectWorkloads(testOptions(t, "--only reconnect"))
	if err != nil || len(all) != 3 || all[1].trust || !all[2].trust || !all[2].reconnect {
		t.Errorf("%+v, %v", all, err)
	}
}
