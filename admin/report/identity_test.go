package report

import (
	"strings"
	"testing"

	"sluice.internal/sluice.git/observation/readiness"
)

func TestIdentityNotesOfAFleet(t *testing.T) {
	current := observation("b1", 40, 4, readiness.Finding{Reason: readiness.ReasonSPIDReturned})
	current.Callers = []Caller{{Function: "HOST_NAME()", Database: "erp", Module: "audit"}}
	pinned := observation("b1", 40, 4, readiness.Finding{Reason: "spid", Pins: true})
	pinned.Apps[0].Name = "stock"
	r := Build([]Part{
		{Version: PartVersion, Node: "node-1", Buckets: []Observation{pinned}},
		{Version: PartVersion, Node: "node-2", Buckets: []Observation{current}},
		{Version: PartVersion, Node: "node-3", Buckets: []Observation{current}},
	}, now)
	notes := strings.Join(append(r.Notes, r.Buckets[0].Notes...), "\n")
	for _, want := range []string{
		"fetch @@SPID: shop.", "pins.raise: [spid]", "login time: stock.", "login time cannot share connections",
		"In database erp, audit calls HOST_NAME()",
	} {
		if strings.Count(notes, want) != 1 {
			t.Errorf("want %q once in:\n%s", want, notes)
		}
	}
}

func TestNoteNamesApplicationsThatListUsers(t *testing.T) {
	r := build(observation("b1", 40, 4, readiness.Finding{Reason: "session_list"}))
	if notes := strings.Join(r.Buckets[0].Notes, "\n"); !strings.Contains(notes, "count or list users in system views: shop.") {
		t.Error(notes)
	}
}
