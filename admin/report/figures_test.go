package report

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"sluice.internal/sluice.git/observation/readiness"
)

func TestVerdictCarriesItsNumbers(t *testing.T) {
	const ready, little = "Ready for transaction pooling", " That saves little or nothing."
	const lower = " The measurement in transaction pooling may allow a lower one."
	forecast := func(programs, held int, limit string) string {
		return fmt.Sprintf(" %d programs would hold %d connections while idle, and a limit of about %s would keep waits within 10 s.", programs, held, limit)
	}
	changed := func(change func(*Observation)) Report {
		o := observation("b1", 40, 8)
		change(&o)
		return build(o)
	}
	for want, r := range map[string]Report{
		ready + "." + forecast(40, 8, "11"):                     build(observation("b1", 40, 8)),
		ready + "." + forecast(40, 32, "41") + little:           build(observation("b1", 40, 32)),
		ready + "." + forecast(40, 8, "41"):                     changed(func(o *Observation) { o.Needed, o.NeededAtMost = 40, 40 }),
		ready + "." + forecast(45, 13, "16"):                    changed(func(o *Observation) { o.Unobserved = 5 }),
		ready + " in 2 of 3 buckets." + forecast(100, 16, "22"): build(observation("b1", 40, 8), observation("b2", 60, 8), observation("b3", 20, 20)),
		ready + ", once sluice verify has found inspection safe." + forecast(40, 8, "41") + lower: changed(func(o *Observation) {
			o.Needed, o.NeededAtMost = 40, 40
			o.Programs = readiness.Programs{InspectionSaves: 32, Transactions: readiness.Transactions{Unproven: 1}}
		}),

		"Keep session pooling. In transaction pooling, 20 programs would still need at least 19 connections.": build(observation("b1", 20, 19)),

		"Keep session pooling.": changed(func(o *Observation) { o.ResetCheckFailed = true }),
		"Lower max_connections. The programs need about 11 of 100 connections.": build(measurement("b1")),
	} {
		if r.Verdict != want {
			t.Errorf("the verdict is %q, want %q", r.Verdict, want)
		}
	}
}

func TestForecastNamesOneLimit(t *testing.T) {
	o := observation("b1", 90, 23)
	o.NeededAtMost, o.NeededP99, o.IdleHolders = 37, 7, 5
	o.Programs = readiness.Programs{Clients: 90, InspectionSaves: 11, Transactions: readiness.Transactions{OpenAfterRead: 50, Unproven: 50}}
	r := build(o)
	text := unwrapped(r)
	if !strings.Contains(r.Verdict, "a limit of about 48 ") || !strings.Contains(text, "max_connections 48 ") || r.Buckets[0].EstimatedLimit != 48 {
		t.Error(text)
	}
	if other := regexp.MustCompile(`\d to \d| (7|12|16|23|37) `).FindString(text); other != "" {
		t.Errorf("the report also has %q: %s", other, text)
	}
}

func TestAdviceForProgramsThatCannotBeChanged(t *testing.T) {
	for holders, want := range map[int]string{
		39: "If you cannot change the programs, set pooling: session",
		32: "Idle clients would keep 32 of 40 connections, for pins or open transactions. If you cannot change the programs, keep session pooling",
	} {
		if text := unwrapped(build(observation("b1", 40, holders))); !strings.Contains(text, want) {
			t.Errorf("%q is missing: %s", want, text)
		}
	}
	if text := unwrapped(build(observation("b1", 40, 8))); strings.Contains(text, "cannot change") {
		t.Errorf("pooling saves enough: %s", text)
	}
}

func TestLimitIsAtMostOneConnectionForEachProgram(t *testing.T) {
	o := measurement("b1")
	o.Measured.Peak, o.Measured.Burst = 40, 40
	for connected, want := range map[int]int{40: 41, 200: 51, 3: 51} { // the last has closed programs
		o.Connected = connected
		r := build(o)
		if r.Buckets[0].RecommendedConnections != want || strings.Contains(unwrapped(r), "one for each program") != (want == 41) {
			t.Errorf("%d clients, want a limit of %d:\n%s", connected, want, r.Text())
		}
	}
}

func TestRemediesFitProgramsThatIgnoreErrors(t *testing.T) {
	o := observation("b1", 40, 8, readiness.Finding{Reason: readiness.ReasonIdleTransaction})
	for _, o.IgnoresErrors = range []bool{false, true} {
		if text := unwrapped(build(o)); strings.Contains(text, "Commit sooner") == o.IgnoresErrors {
			t.Errorf("ignores_errors %v: %s", o.IgnoresErrors, text)
		}
	}
}

// On a slow server, the node's own round trips can need more connections than the observed requests.
func TestEstimatedLimitCoversTheOverhead(t *testing.T) {
	b := Bucket{Day: &Day{LowestLimit: 3}, OverheadConnections: 10}
	b.Needed, b.NeededAtMost = 5, 5
	b.setReady(19, 19)
	if b.EstimatedLimit != 19 {
		t.Errorf("the limit is %d, want 19", b.EstimatedLimit)
	}
	b.OverheadConnections = 1
	b.setReady(8, 8)
	if b.EstimatedLimit != 3 {
		t.Errorf("with little overhead, the limit is %d, want 3", b.EstimatedLimit)
	}
}
