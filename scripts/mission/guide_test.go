package main

import (
	"errors"
	"io"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/internal/testing/testcap"
	"sluice.internal/sluice.git/scripts/rig"
	"sluice.internal/sluice.git/tds"
)

func guideVariant(t *testing.T, args string) legacyVariant {
	t.Helper()
	selected, err := selectGuide(testOptions(t, args))
	if err != nil || len(selected) != 1 {
		t.Fatal(selected, err)
	}
	return selected[0]
}

// resultWith returns a result of 1,000 calls of the given latency, of which some take 2 s instead.
func resultWith(v legacyVariant, latency time.Duration, slow int) legacyResult {
	r := newLegacyResult(v)
	r.last = counters{at: r.duration, logins: 5}
	for i := range 1000 {
		s := sample{end: latency, served: true}
		if i < slow {
			s.end = 2 * slowCall
		}
		r.byVersion[tds.V71].add(s)
	}
	return r
}

func guideResultOf(t *testing.T, name string) guideResult {
	v := guideVariant(t, "--warm-up 0s --only "+name)
	direct := resultWith(v, 5*time.Millisecond, 2)
	return guideResult{resultWith(v, 10*time.Millisecond, 3), &direct}
}

func TestGuideTargets(t *testing.T) {
	for name, want := range map[string]string{
		"guide":       "| 2500 / 50 / 25 | 1000 | 10.0 / 5.0 | 2.00 (target missed) | 10 / 5 | 2.00 (target missed) | 0.0 / 0.0 | 3 / 2 (target missed) | 5.0 (target missed) | 0 | passed |",
		"guide-third": "| 833 / 17 / 8 | 1000 | 10.0 / 5.0 | 2.00 (target met) | 10 / 5 | 2.00 | 0.0 / 0.0 | 3 / 2 (target met) | 5.0 (target met) | 0 | passed |",
		"guide-share": "| 833 / 17 / 8 | 1000 | 10.0 / 5.0 | 2.00 (target missed) | 10 / 5 | 2.00 (target missed) | 0.0 / 0.0 | 3 / 2 (target missed) | 5.0 (target missed) | 0 | passed |",
		"guide-built": "| 833 / 17 / 8 | 1000 | 10.0 / 5.0 | 2.00 (target met) | 10 / 5 | 2.00 | 0.0 / 0.0 | 3 / 2 | 5.0 | 0 | passed |",
	} {
		r := guideResultOf(t, name)
		if page := guideSection(r.options, []guideResult{r}); !strings.Contains(page, "| `"+name+"` "+want) {
			t.Errorf("%s\nwant the row %s", page, want)
		}
	}
}

func TestSlowVariantOffersTheSameLoad(t *testing.T) {
	usual, slow := guideVariant(t, "--only guide"), guideVariant(t, "--only guide-slow")
	busy := func(v legacyVariant) float64 {
		delay, _ := v.linkDelay()
		return v.rate * delay.Seconds()
	}
	if math.Abs(busy(slow)-busy(usual)) > 1e-9 || slow.rate >= usual.rate {
		t.Errorf("guide-slow has %g messages in transit at %g calls per second, and guide %g at %g", busy(slow), slow.rate, busy(usual), usual.rate)
	}
	if slow.warmUp != slow.slowed(usual.warmUp) || slow.loginTime != slow.slowed(usual.loginTime) || slow.guide.targets != usual.guide.targets {
		t.Errorf("guide-slow has a warm-up of %v, logins of %v and the targets %+v", slow.warmUp, slow.loginTime, slow.guide.targets)
	}
}

func TestOpenConnectionsArePublished(t *testing.T) {
	for _, c := range []struct {
		name string
		open float64
		want string
	}{
		{"guide-room", 42, "| `guide-room` | 42.0 / 28 (target met) |"},
		{"guide-room", 42.5, "| `guide-room` | 42.5 / 28 (target missed) |"},
		{"guide", 50, "| `guide` | 50.0 / 28 |"},
	} {
		r := guideResultOf(t, c.name)
		r.meanOpen = c.open
		r.advice.Measured.Peak = 28
		if page := guideSection(r.options, []guideResult{r}); !strings.Contains(page, c.want) {
			t.Errorf("%s\nwant the row %s", page, c.want)
		}
	}
}

func TestRunsReplaceAllPublishedRowsOfTheirVariant(t *testing.T) {
	page, err := os.ReadFile("../../docs/results/mission.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), guideHeading)
	section, _, _ = strings.Cut(section, dayHeading)
	o := testOptions(t, "--only guide,guide-share,guide-third")
	selected, err := selectGuide(o)
	if err != nil {
		t.Fatal(err)
	}
	for _, runs := range []int{3, 2} {
		var results []guideResult
		for _, run := range guideRuns(selected, runs) {
			results = append(results, guideResultOf(t, run.variant.name))
			if want := o.seed + uint64(run.number-1); run.variant.seed != want {
				t.Errorf("run %d of %s has seed %d, want %d", run.number, run.variant.name, run.variant.seed, want)
			}
		}
		if section, err = mergeRows(section, guideSection(o, results), "stamp"); err != nil {
			t.Fatal(err)
		}
		const tables = 2
		for name, want := range map[string]int{"guide": runs, "guide-share": runs, "guide-third": 1, "guide-built": 1} {
			if got := strings.Count(section, "| `"+name+"` |"); got != tables*want {
				t.Errorf("after %d runs, %s has %d rows:\n%s", runs, name, got, section)
			}
		}
	}
	if !strings.Contains(section, guideTargetsText()) {
		t.Errorf("the page lacks the current targets:\n%s", guideTargetsText())
	}
}

func TestGuideSectionComesFirst(t *testing.T) {
	r := guideResultOf(t, "guide")
	path, section := filepath.Join(t.TempDir(), "page.md"), guideSection(r.options, []guideResult{r})
	const others = legacyHeading + "legacy\n"
	if err := errors.Join(os.WriteFile(path, []byte(pageHeading+others), 0o600), updatePage(r.options, path, pageHeading, guideHeading, section, true)); err != nil {
		t.Fatal(err)
	}
	if page, err := os.ReadFile(path); string(page) != pageHeading+guideHeading+section+others {
		t.Errorf("%q, %v", page, err)
	}
}

func TestSummaryNeedsAllOfItsRows(t *testing.T) {
	days, err := selectDays(testOptions(t, "--only "+allDay))
	if err != nil {
		t.Fatal(err)
	}
	results := []legacyResult{newLegacyResult(days[0]), newLegacyResult(days[1])}
	results[1].updates.lost = 2
	const want = "| `legacy-day-no-inspect` | 0 of 0 | 0.0 | 0 | 2 | FAILED: updates lost: 2 |\n"
	if text, ok := summarize(dayHeading, daySection(days[0].options, results), "stamp"); !ok || !strings.HasSuffix(text, want) {
		t.Errorf("%s\nwant the last row %s", text, want)
	}
	if text, ok := summarize(dayHeading, daySection(days[0].options, results[:1]), "stamp"); ok {
		t.Errorf("a partial run has the summary %s", text)
	}
}

func TestConnectionUses(t *testing.T) {
	at := func(ms int) time.Time { return time.UnixMilli(int64(ms)) }
	log := &requestLog{linkDelay: 1500 * time.Microsecond, bySPID: map[int][]serverRequest{}}
	log.add(51, serverRequest{began: at(0), ended: at(1)})
	log.add(51, serverRequest{began: at(10), ended: at(11), fromProgram: true})
	log.add(51, serverRequest{began: at(100), ended: at(101)})
	log.add(51, serverRequest{began: at(200), ended: at(201), fromProgram: true, leftLocks: true})
	busy := backendRow{State: "in use", Phase: "busy", User: appUser, SPID: 51}
	idle := backendRow{State: "in use", Phase: "idle", User: appUser, SPID: 51}
	for _, c := range []struct {
		row  backendRow
		ms   int
		want slotUse
	}{
		{busy, 2, runningOwnQuery},
		{busy, 9, runningRequest},
		{idle, 50, heldIdle},
		{idle, 99, runningOwnQuery},
		{idle, 900, awaitingClient},
		{backendRow{State: "idle", User: appUser}, 0, idleInPool},
		{backendRow{State: "idle", User: catalogUser}, 0, reservedForLookups},
		{backendRow{State: "in use"}, 0, reservedForLookups},
	} {
		if got := c.row.useAt(at(c.ms), log); got != c.want {
			t.Errorf("%+v at %d ms: %v; want %v", c.row, c.ms, got, c.want)
		}
	}
}

func TestOnlyWorkOnTheFailedServerExcusesADisconnect(t *testing.T) {
	for row, excused := range map[clientRow]bool{
		{SPID: 51, Phase: "busy"}:                                             true,
		{SPID: 51, Phase: "idle", Pins: "cursor"}:                             true,
		{SPID: 51, Phase: "idle", Why: notReleasable + "it may have written"}: true,
		{SPID: 51, Phase: "idle", Why: "its transaction has only read"}:       false,
		{Phase: "busy", Why: "all 5 connections are in use"}:                  false,
	} {
		w, p := newDisconnectWatch(), &program{tenant: &tenant{id: 7}}
		if row.hasWorkOnServer() {
			w.expose(tenantName(p.id))
		}
		for range 2 {
			if err := w.call(p, func() error { return io.EOF }); !errors.Is(err, errDisconnected) {
				t.Fatal(err)
			}
		}
		r := legacyResult{disconnects: w.counts()}
		if r.disconnects.total() != 1 || (len(r.faults()) == 0) != excused {
			t.Errorf("%+v: %+v, %q", row, r.disconnects, r.faults())
		}
	}
}

// The recommended setup at a small size, with and without faults. Only counts are asserted.
func TestProgramServesRecommendedSetup(t *testing.T) {
	if _, err := exec.LookPath("redis-server"); err != nil {
		t.Skip(err)
	}
	sluice, err := rig.Build(t.Context(), t.TempDir(), false)
	if err != nil {
		t.Fatal(err)
	}
	const small = "--tenants 60 --connections 15 --rate 20 --warm-up 1s --login-time 0s --grace 2m "
	runVariant := func(t *testing.T, v legacyVariant, adjust func(*dayPlan)) guideResult {
		v.sluice = sluice
		v.day.acquireTimeout = maxReleaseDelay()
		adjust(v.day)
		r, err := runGuide(t.Context(), v, t.TempDir())
		if err != nil {
			t.Fatal(err)
		}
		t.Log(r.text())
		if len(r.faults()) > 0 {
			t.Errorf("%q", r.faults())
		}
		return r
	}
	run := func(t *testing.T, args string, adjust func(*dayPlan)) guideResult {
		return runVariant(t, guideVariant(t, small+args), adjust)
	}
	t.Run("guide-locks", func(t *testing.T) {
		t.Parallel()
		r := runVariant(t, locksVariant(t, small+"--block-time 1s --duration 3s --nodes 1 --skip-direct --only guide-locks-x5"), func(*dayPlan) {})
		if calls := r.lockCalls(); len(calls.queues) != 2 || len(calls.unrelated) == 0 {
			t.Errorf("%d unrelated calls, and the queues %+v", len(calls.unrelated), calls.queues)
		}
	})
	t.Run("guide-built", func(t *testing.T) {
		t.Parallel()
		r := run(t, "--duration 3s --nodes 3 --only guide-built", func(day *dayPlan) {
			day.habitEvery = 11
			day.deployEvery = 2 * time.Second
		})
		calls := r.loadOptions().calls() + 2*r.longEdits()
		if len(r.total().out.samples) != calls || len(r.baseline.total().out.samples) != calls || r.dayCounts.habits != len(habits()) {
			t.Errorf("%d calls, and %d directly; want %d; %+v", len(r.total().out.samples), len(r.baseline.total().out.samples), calls, r.dayCounts)
		}
		if r.connectionTime == (connectionTime{}) || r.meanOpen == 0 {
			t.Error("no connection was sampled")
		}
	})
	t.Run("guide-share", func(t *testing.T) {
		t.Parallel()
		r := run(t, "--duration 1s --skip-direct --only guide-share", func(*dayPlan) {})
		if calls := r.loadOptions().calls() + 2*r.longEdits(); r.nodes != 1 || len(r.total().out.samples) != calls {
			t.Errorf("%d calls on %d nodes; want %d on one", len(r.total().out.samples), r.nodes, calls)
		}
	})
	t.Run("generous limit", func(t *testing.T) {
		t.Parallel()
		r := run(t, "--duration 3s --skip-direct --connections 1000 --edits 5 --only guide-share", func(*dayPlan) {})
		if a := r.advice; r.longEdits() != 5 || a.Measured.Peak < 5 || a.Recommended <= a.Measured.Peak || a.Recommended >= r.connections {
			t.Errorf("%d edits are open, and the report has %+v", r.longEdits(), a)
		}
	})
	t.Run("guide-faults", func(t *testing.T) {
		testcap.SocketFilter(t)
		t.Parallel()
		r := run(t, "--failover-time 3s --only guide-faults", func(*dayPlan) {})
		if r.disconnects.total() > r.connections {
			t.Errorf("%d disconnects for %d lost connections", r.disconnects.total(), r.connections)
		}
	})
}
