package status

import (
	"maps"
	"testing"

	"sluice.internal/sluice.git/actors/session"
)

func TestUnsavedTablesAreGroupedByReason(t *testing.T) {
	u, pins := unsavedTables{}, []session.PinInfo{{Reason: tempTablePin}}
	for _, why := range []string{"unsupported: #b: a rule", "unsupported: #a: a rule", "node_memory", "server_error (error 701)", ""} {
		u.add(&session.Doing{Pins: pins, WhyNotSaved: why})
	}
	u.add(&session.Doing{WhyNotSaved: "too_large"}) // it has dropped its tables
	got := map[string]bool{}
	u.explain(func(_ string, why finding, _ string) { got[why.text] = why.name.IsIndependent() })
	want := map[string]bool{
		"tables not saved: 2 clients: unsupported: #a: a rule": false,
		"tables not saved: 1 client: server_error (error 701)": false,
		"tables not saved: 1 client: node_memory":              true,
	}
	if !maps.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
}

func TestSaveFailuresOfTwoProcessesAreAdded(t *testing.T) {
	const column = "save_failure_reasons"
	if got := MergeSaveFailures(Row{column: "mismatch 1, too_large 2"}, Row{column: "too_large 5"})[column]; got != "mismatch 1, too_large 7" {
		t.Error(got)
	}
}

func TestSmallTablesHaveASize(t *testing.T) {
	for bytes, want := range map[int64]string{0: "0 KiB", 1: "1 KiB", 40 << 10: "40 KiB", 1 << 20: "1.0 MiB"} {
		if got := FormatBytes(bytes); got != want {
			t.Errorf("%d bytes are %s, want %s", bytes, got, want)
		}
	}
}
