package fleetsummary

import (
	"slices"
	"testing"
	"time"

	"sluice.internal/sluice.git/admin/status"
)

func TestSavedTablesOfAllNodesAreAdded(t *testing.T) {
	row := func(node, reasons string) status.Row {
		return status.Row{
			"node": node, "bucket": "b1", "status": ok, "saved_clients": "600", "saved_bytes": "1048576", "table_saves": "900",
			"table_restores": "300", "restore_failures": "1", "save_failures": "5", "save_failure_reasons": reasons,
		}
	}
	earlierRelease := status.Row{"node": "n3", "bucket": "b1", "status": ok}
	s := Summarize(Responses{Buckets: []status.Row{
		row("n1", "too_large 2, unsupported 3"), row("n2", "unsupported 5"), earlierRelease, {"node": "n1", "bucket": "b2", "status": ok},
	}}, time.Time{})
	want := []string{"b1: 1200 clients with 2.0 MiB; 600 restores, and 2 failed; failed saves: too_large 2, unsupported 8"}
	if got := s.SavedTableTexts(); !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}
