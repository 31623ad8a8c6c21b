package report

import (
	"strings"
	"testing"

	"sluice.internal/sluice.git/analysis/readiness"
)

func TestVerdictCarriesItsNumbers(t *testing.T) {
	const ready, little = "Ready for transaction pooling", " That saves little or nothing."
	changed := func(change func(*Observation)) Report {
		o := observation("b1", 40, 8)
		change(&o)
		return build(o)
	}
	for want, r := range map[string]Report{
		ready + ". 40 programs would need about 11 connections.":                    build(observation("b1", 40, 8)),
		ready + ". 40 programs would need about 41 connections." + little:           build(observation("b1", 40, 32)),
		ready + ". 40 programs would need about 51 connections." + little:           changed(func(o *Observation) { o.Needed, o.NeededAtMost = 40, 40 }),
		ready + ". 45 programs would need about 16 connections.":                    changed(func(o *Observation) { o.Unobserved = 5 }),
		ready + " in 2 of 3 buckets. 100 programs would need about 22 connections.": build(observation("b1", 40, 8), observation("b2", 60, 8), observation("b3", 20, 20)),
		ready + ", once sluice verify has found inspection safe. 40 programs would need about 11 to 51 connections.": changed(func(o *Observation) {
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
