package report

import (
	"encoding/json"
	"strings"
	"testing"

	"sluice.internal/sluice.git/internal/pooling/readiness"
)

func TestIdleHoldersDecideTheVerdict(t *testing.T) {
	node := func(needed, holders int) Part {
		o := observation("b1", 40, needed)
		o.IdleHolders = holders
		return partOf(PartVersion, o)
	}
	older := func(fields string) (p Part) {
		reply := `{"version":6,"node":"old","buckets":[{"id":"b1","pooling":"observe","max_connections":100,"clients":40,"peak_connections":40,"requests":5000,"needed":40,"needed_at_most":40,` + fields + `}]}`
		if err := json.Unmarshal([]byte(reply), &p); err != nil {
			t.Fatal(err)
		}
		return p
	}
	const inspectable = `"needed_p99":40,"programs":{"clients":40,"transactions":{"unproven":9},"inspection_saves_p99_at_most":35}`
	for name, tc := range map[string]struct {
		parts   []Part
		status  Status
		holders int
		note    string
	}{
		"wave":                   {[]Part{node(40, 2)}, Ready, 2, "Idle clients would keep only 2 connections"},
		"saves 10%":              {[]Part{node(40, 36)}, Ready, 36, "only 36"},
		"saves less":             {[]Part{node(40, 37)}, NoBenefit, 37, "would keep 37 of 40"},
		"holders on one node":    {[]Part{node(40, 40), node(40, 0)}, Ready, 40, "only 40"},
		"holders on both nodes":  {[]Part{node(40, 40), node(40, 38)}, NoBenefit, 78, "would keep 78 of 80"},
		"older node, busy":       {[]Part{older(`"needed_p99":40`), node(40, 40)}, NoBenefit, 80, "1 node with an older version"},
		"older node, quiet":      {[]Part{node(40, 40), older(`"needed_p99":3`)}, Ready, 43, ""},
		"older node, inspection": {[]Part{older(inspectable), node(40, 40)}, Ready, 45, ""},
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
