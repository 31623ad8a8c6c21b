package report

import (
	"strings"
	"testing"

	"sluice.internal/sluice.git/observation/readiness"
)

func TestIdleHoldersDecideTheVerdict(t *testing.T) {
	node := func(needed, holders int) Part {
		o := observation("b1", 40, needed)
		o.IdleHolders = holders
		return partOf(PartVersion, o)
	}
	for name, tc := range map[string]struct {
		parts   []Part
		status  Status
		holders int
		note    string
	}{
		"wave":                  {[]Part{node(40, 2)}, Ready, 2, "Idle clients would keep only 2 connections"},
		"saves 10%":             {[]Part{node(40, 36)}, Ready, 36, "only 36"},
		"saves less":            {[]Part{node(40, 37)}, NoBenefit, 37, "would keep 37 of 40"},
		"holders on one node":   {[]Part{node(40, 40), node(40, 0)}, Ready, 40, "only 40"},
		"holders on both nodes": {[]Part{node(40, 40), node(40, 38)}, NoBenefit, 78, "would keep 78 of 80"},
	} {
		r := Build(tc.parts, now)
		if b := r.Buckets[0]; b.Status != tc.status || b.IdleHolders != tc.holders || !strings.Contains(strings.Join(b.Notes, " "), tc.note) {
			t.Errorf("%s: %s with %d idle holders:\n%s", name, b.Status, b.IdleHolders, r.Text())
		}
	}
}

// A small group's peak is far above its average, so a sample says little about all programs.
func TestOpenEditsAreNotExtrapolated(t *testing.T) {
	b := Bucket{}
	b.Programs = readiness.Programs{Clients: 6, PeakEdits: 2, PeakEditsAtMost: 2}
	const want = "Open edits peaked at 2, and pinned clients at 0. Each keeps a connection, so max_connections must exceed their sum."
	if _, text := b.describeHolders(settings{}); text != want {
		t.Error(text)
	}
}
