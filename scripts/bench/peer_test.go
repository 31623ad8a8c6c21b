package main

import (
	"net/http"
	"os/exec"
	"strings"
	"testing"
)

func TestParsePgbench(t *testing.T) {
	const processed = "number of transactions actually processed: 1200\nlatency average = 0.8 ms\n"
	for _, rates := range []string{
		"tps = 1250.5 (without initial connection time)\n",
		"tps = 1100.0 (including connections establishing)\ntps = 1250.5 (excluding connections establishing)\n",
	} {
		if requests, rate, err := parsePgbench(processed + rates); requests != 1200 || rate != 1250.5 || err != nil {
			t.Errorf("%q: %v, %v, %v", rates, requests, rate, err)
		}
	}
	if _, _, err := parsePgbench("number of transactions actually processed: 0\ntps = 0.0 (without initial connection time)"); err == nil {
		t.Error("a run without transactions was accepted")
	}
}

func TestPeerTableComparesEachPoolerWithItsOwnHAProxy(t *testing.T) {
	afterWarmUp := func(rate, cost float64) *series { return &series{rates: []float64{1, rate}, cost: []float64{1, cost}} }
	loads, r := peerLoads(), &report{}
	reportPeers(r, []pairing{
		{poolerPgBouncer, loads[0], afterWarmUp(80, 9), afterWarmUp(100, 10)},
		{poolerSluice, loads[0], afterWarmUp(30, 30), afterWarmUp(40, 20)},
		{poolerSluice, loads[2], afterWarmUp(7, 0), afterWarmUp(10, 0)},
	})
	var page strings.Builder
	r.markdown(&page, "peer")
	want := "| Relative to HAProxy | PgBouncer | Sluice |\n|---|--:|--:|\n| " + loads[0].row + " | 0.80 | 0.75 |\n| " +
		loads[2].row + " |  | 0.70 |\n| " + rowPeerCPU + " | 0.90 | 1.50 |\n"
	if !strings.Contains(page.String(), want) || strings.Count(page.String(), "|---") != 1 {
		t.Errorf("got\n%s\nwant only the table\n%s", &page, want)
	}
}

func TestPeerNamesAMissingProgram(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	r, err := comparePeers(t.Context(), options{}, 1)
	if err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	r.print(&out)
	if !strings.Contains(out.String(), "haproxy is not installed") {
		t.Errorf("the output does not name the program:\n%s", &out)
	}
}

func TestProgramIsComparedWithPgBouncer(t *testing.T) {
	_, missing := findPostgres()
	if _, err := exec.LookPath("haproxy"); err != nil || len(missing) > 0 {
		t.Skip("needs HAProxy, PostgreSQL and PgBouncer")
	}
	t.Cleanup(http.DefaultClient.CloseIdleConnections)
	r, err := comparePeers(t.Context(), buildNodeBinary(t), 1)
	if err != nil {
		t.Fatal(err)
	}
	for _, pooler := range []string{poolerSluice, poolerPgBouncer} {
		for _, w := range peerLoads()[:2] {
			if v, _ := r.median(measurePeer, w.row, pooler); v <= 0 {
				t.Errorf("%s, %s: %v", pooler, w.row, v)
			}
		}
	}
}
