package report

import (
	"strings"
	"testing"

	"sluice.internal/sluice.git/observation/readiness"
)

func unwrapped(r Report) string { return strings.Join(strings.Fields(r.Text()), " ") }

func TestPeakIsBrokenDown(t *testing.T) {
	o := measurement("b1")
	o.Measured.PeakParts = readiness.Demand{Running: 2, Edits: 3, Pins: 1, Other: 2}
	o.Measured.Released = 40
	o.Measured.Inspected = 7
	o.Measured.Burst = 300
	part := Part{Version: PartVersion, Buckets: []Observation{o}}
	r := Build([]Part{part, part}, now)
	for _, want := range []string{"4 running requests, 6 open edits, 2 pins, 4 other holds Idle", "80 released, 14 inspected", "Use reached 600", "max_connections: 22"} {
		if !strings.Contains(unwrapped(r), want) {
			t.Errorf("%q is missing:\n%s", want, r.Text())
		}
	}
}

func TestUntestedReleaseIsNoted(t *testing.T) {
	for _, tc := range []struct {
		edits               int
		released, inspected int64
		on                  bool
		note                string
	}{
		{3, 0, 0, false, "released and inspected none"},
		{3, 9, 0, true, "has inspected none"},
		{0, 0, 0, true, ""},
		{3, 9, 0, false, ""},
		{3, 0, 3, true, ""},
	} {
		o := measurement("b1")
		o.InspectTransactions = tc.on
		o.Measured.PeakParts = readiness.Demand{Running: 8 - tc.edits, Edits: tc.edits}
		o.Measured.Released = tc.released
		o.Measured.Inspected = tc.inspected
		b := build(o).Buckets[0]
		if notes := strings.Join(b.Notes, " "); !strings.Contains(notes, tc.note) || (notes == "") != (tc.note == "") || b.RecommendedConnections != 11 {
			t.Errorf("%+v: %d connections: %s", tc, b.RecommendedConnections, notes)
		}
	}
}

func TestWaitingClientsDecideTheVerdict(t *testing.T) {
	for _, o := range []Observation{observation("b1", 100, 8), measurement("b1")} {
		o.Waiting = 2
		r := build(o)
		text := unwrapped(r)
		if r.Verdict != "Requests wait for connections." || !strings.Contains(text, "(100): 2 clients") || !strings.Contains(text, "First run: sluice status") ||
			strings.Contains(r.Configuration, "max_connections") {
			t.Error(r.Text())
		}
	}
}

// A limit that the report has recommended must not be called too low because of the bursts that it was to queue.
func TestBurstsDoNotMakeALimitTooLow(t *testing.T) {
	o := measurement("b1")
	o.MaxConnections = 11
	o.Measured.P99 = 40
	if r := build(o); r.Verdict != "Keep max_connections." {
		t.Error(r.Text())
	}
}

func TestLimitAndUninspectedTransactionsAreExplained(t *testing.T) {
	o := measurement("b1")
	o.Reserve = 2
	o.Measured.Keys = 2
	o.Measured.PeakParts = readiness.Demand{Edits: 5, Uninspected: 4, Other: 3, Delayed: 3}
	r := build(o)
	for _, want := range []string{
		"Limit: peak 8 + 2 headroom (25%) + 1 for inspection and lookups + 1 for further kinds of connection + 2 reserve = 14", "max_connections: 14",
		"4 transactions that Sluice had not inspected", "3 waited for the inspection query",
	} {
		if !strings.Contains(unwrapped(r), want) {
			t.Errorf("%q is missing:\n%s", want, r.Text())
		}
	}
}

func TestRemedyTellsDynamicSQLFromMissingPermission(t *testing.T) {
	dynamic, hidden := readiness.Example{Object: "dynamic SQL"}, readiness.Example{Object: "dbo.p"}
	for _, tc := range []struct {
		examples   []readiness.Example
		hasLogin   bool
		want, omit string
	}{
		{[]readiness.Example{dynamic}, false, "read dynamic SQL. Add unseen_code", "VIEW DEFINITION"},
		{[]readiness.Example{hidden}, false, "Set the bucket's username", "No login"},
		{[]readiness.Example{hidden}, true, "Check that the bucket's login", "username"},
		{[]readiness.Example{dynamic, hidden}, true, "For the other code: Check", "username"},
	} {
		b := Bucket{Observation: Observation{HasLogin: tc.hasLogin}}
		got := b.remedyFor(&readiness.App{}, readiness.Finding{Reason: "unseen_code", Examples: tc.examples})
		if !strings.Contains(got, tc.want) || strings.Contains(got, tc.omit) {
			t.Errorf("%+v: %s", tc, got)
		}
	}
}

func TestLimitCoversTheBusiestAverage(t *testing.T) {
	o := measurement("b1")
	o.Measured.BusiestAverage = 12
	o.Measured.Burst = 40
	text := unwrapped(Build([]Part{partOf(PartVersion, o), partOf(PartVersion, o)}, now))
	for _, want := range []string{
		"Busiest 10 seconds: 24 connections", "Limit: busiest 10-second average 24 + 6 headroom", "max_connections: 32",
		"With a limit of 32, requests wait", "A stall inflates", "as the server can afford",
	} {
		if !strings.Contains(text, want) || strings.Contains(text, "briefly") || strings.Contains(text, "0.17.0") {
			t.Errorf("want %q: %s", want, text)
		}
	}
}

func TestLimitAllowsForObservedPins(t *testing.T) {
	for _, tc := range []struct {
		observed, limit int
		texts           []string
	}{
		{32, 49, []string{"Observe mode saw 32 pins, but the measurement has seen only 2.", "+ 30 for pins that observe mode saw + 10 headroom", "= 49"}},
		{200, 100, []string{"Keep max_connections", "Observe mode saw 200 pins", "= 259, but"}},
		{2, 11, nil},
		{0, 11, nil},
	} {
		o := measurement("b1")
		o.Measured.PeakParts = readiness.Demand{Running: 6, Pins: 2}
		o.Programs.PeakPins = tc.observed
		r := build(o)
		text := unwrapped(r)
		if r.Buckets[0].RecommendedConnections != tc.limit || strings.Contains(text, "mode saw") != (tc.texts != nil) {
			t.Errorf("%d observed pins, want a limit of %d:\n%s", tc.observed, tc.limit, r.Text())
		}
		for _, want := range tc.texts {
			if !strings.Contains(text, want) {
				t.Errorf("%q is missing:\n%s", want, r.Text())
			}
		}
	}
}
