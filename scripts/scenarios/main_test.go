package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/internal/testing/testleak"
	"sluice.internal/sluice.git/scripts/internal/publish"
	"sluice.internal/sluice.git/scripts/load"
)

func TestMain(m *testing.M) { testleak.Main(m) }

func TestCommandLines(t *testing.T) {
	for args, want := range map[string]string{
		"all --short":                           "baseline burst steady instance redis uneven scale-out long-transactions prepared",
		"redis burst":                           "redis burst",
		"baseline --dsn sqlserver://a:b@c":      "baseline",
		"all --break":                           "baseline burst steady instance redis uneven scale-out long-transactions prepared",
		"sing":                                  "",
		"baseline extra --short burst":          "",
		"baseline --pooling observe":            "",
		"baseline --dsn host=x":                 "",
		"burst --break --dsn sqlserver://a:b@c": "",
	} {
		o, err := parse(strings.Fields(args), t.Output())
		if want == "" {
			if !errors.Is(err, errOptions) {
				t.Errorf("%s: %v", args, err)
			}
			continue
		}
		if err != nil || strings.Join(names(o.chosen), " ") != want {
			t.Errorf("%s: %v, %v", args, o, err)
		}
	}
	o, err := parse([]string{"baseline", "--dsn", "sqlserver://me:p%40@db:99?encrypt=true&database=x"}, t.Output())
	if err != nil || o.direct.Addr != "db:99" || o.direct.Password != "p@" || o.direct.Params["encrypt"] != "true" || o.direct.Params["database"] != "" {
		t.Errorf("%+v, %v", o, err)
	}
}

// Every scenario can be broken on purpose, and says how.
func TestEveryScenarioHasABreak(t *testing.T) {
	if n := len(scenarios()); n != 9 {
		t.Errorf("%d scenarios", n)
	}
	inRun := []string{"scale-out", "long-transactions", "prepared"}
	for _, s := range scenarios() {
		changed := !slices.Equal(broken(s).set, s.fleet.set) || broken(s).limit != s.fleet.limit || broken(s).witnesses != s.fleet.witnesses || broken(s).slotTimeout != s.fleet.slotTimeout
		if s.defect == "" || changed == slices.Contains(inRun, s.name) {
			t.Errorf("%s: %q, another fleet: %v", s.name, s.defect, changed)
		}
	}
}

func TestVerdict(t *testing.T) {
	good, bad := row{checks: []Check{{OK: true}}}, row{checks: []Check{{OK: true}, {OK: false}}}
	broke := row{err: errors.New("no"), checks: []Check{{OK: true}}}
	for _, c := range []struct {
		breakIt bool
		rows    []row
		want    error
	}{
		{false, []row{good, good}, nil},
		{false, []row{good, bad}, errFailed},
		{false, []row{broke}, errFailed},
		{true, []row{bad, bad}, nil},
		{true, []row{bad, good}, errUnnoticed},
		{true, []row{broke}, errFailed},
	} {
		if err := verdict(&options{injectDefect: c.breakIt}, c.rows); !errors.Is(err, c.want) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func TestReport(t *testing.T) {
	o := &options{out: t.TempDir(), short: true, stamp: publish.Stamp{Command: "run.sh all --short"}}
	var rows []row
	for _, s := range scenarios() {
		r := row{scenario: s, record: passingRecord(s.name), took: time.Minute}
		if s.name == "redis" {
			r.record.Loads[0].Result.Wrong = 7
		}
		r.checks = s.judge(r.record)
		rows = append(rows, r)
	}
	rows = append(rows, row{scenario: scenarios()[0], err: errors.New("no Redis")})
	var out strings.Builder
	printTable(&out, rows)
	for _, r := range rows {
		printChecks(&out, r)
	}
	for _, want := range []string{"baseline           pass", "redis              FAIL", "FAIL wrong answers: 7 (0)", "BROKE baseline: no Redis", "20/20"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("no %q in\n%s", want, out.String())
		}
	}
	if err := writeReport(o, rows); err != nil {
		t.Fatal(err)
	}
	summary, err := os.ReadFile(filepath.Join(o.out, reportFile))
	if err != nil || !strings.Contains(string(summary), "| redis | FAIL |") {
		t.Errorf("the summary omits the failure (%v):\n%s", err, summary)
	}
	text, err := os.ReadFile(filepath.Join(o.out, detailsFile))
	if err != nil || !strings.Contains(string(text), "](scenarios/") {
		t.Fatalf("the details have no charts (%v):\n%s", err, text)
	}
	for _, link := range strings.Split(string(text), "](scenarios/")[1:] {
		name, _, _ := strings.Cut(link, ")")
		if _, err := os.Stat(filepath.Join(o.out, chartsDir, name)); err != nil {
			t.Error(err)
		}
	}
	data, err := os.ReadFile(filepath.Join(o.out, dataFile))
	if err != nil {
		t.Fatal(err)
	}
	var all []struct {
		Scenario string
		Passed   bool
		Checks   []Check
	}
	if err := json.Unmarshal(data, &all); err != nil || len(all) != 10 || !all[0].Passed || all[4].Passed || len(all[4].Checks) == 0 {
		t.Errorf("%v: %s", err, data)
	}
}

// programs builds the binaries that a test with real processes runs.
func programs(t *testing.T) *options {
	t.Helper()
	if testing.Short() {
		t.Skip("runs real processes")
	}
	for _, program := range []string{"redis-server", "haproxy"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Skipf("%s is not installed: %v", program, err)
		}
	}
	o := &options{short: true, pooling: "transaction", seed: 1}
	if err := o.prepareBinary(t.Context(), t.TempDir()); err != nil {
		t.Fatal(err)
	}
	return o
}

// shortRun runs a scenario for a moment with real processes.
func shortRun(t *testing.T, s scenario, breakIt bool) row {
	t.Helper()
	o := programs(t)
	o.injectDefect = breakIt
	record, err := run(t.Context(), o, s, filepath.Join(t.TempDir(), "run"), t.Logf)
	if err != nil {
		t.Fatal(err)
	}
	r := row{scenario: s, record: record, checks: s.judge(record)}
	printChecks(t.Output(), r)
	return r
}

// A small baseline scenario passes. If the nodes allow too many connections, its
// check of the limit fails.
func TestProgramsAreWitnessed(t *testing.T) {
	s := baseline()
	s.fleet.limit, s.fleet.nodes, s.fleet.witnesses, s.fleet.buckets = 10, 1, 0, 1
	s.run = func(ctx context.Context, tr *trial) error {
		c := saturatingLoad(40, 50*time.Millisecond)
		tr.record.Clients, tr.record.Hold = c.Clients, 0.05
		l, err := tr.start(ctx, clientsName, c)
		if err != nil {
			return err
		}
		return cmp.Or(tr.phase(ctx, steadyPhase, 0, 1500*time.Millisecond), l.end())
	}
	r := shortRun(t, s, false)
	for _, c := range r.checks {
		// How long clients wait depends on what else runs on this machine.
		if !c.OK && !strings.HasPrefix(c.What, "p99") {
			t.Errorf("%+v", c)
		}
	}
	if r.record.Loads[0].Result.Kind(load.Transaction).Count == 0 || len(r.record.Nodes) == 0 || len(r.record.Counts) == 0 {
		t.Errorf("nothing was measured: %+v", r.record)
	}
	if r := shortRun(t, s, true); r.checks[0].OK || r.record.Buckets[0].Peak != 15 {
		t.Errorf("15 connections of 10 were not noticed: %+v", r.checks)
	}
}
