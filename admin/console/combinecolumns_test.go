package console_test

import (
	"slices"
	"testing"

	"sluice.internal/sluice.git/admin/console"
	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/tds"
)

// After an upgrade, a number that no rule names would omit the clients of the previous process.
func TestEveryNumberIsCombinedOrDescribesTheServingProcess(t *testing.T) {
	servingOnly := map[string][]string{
		"buckets":   {"limit", "fleet_held", "fleet_in_use", "fleet_open", "fleet_waiting", "unchecked_ms"},
		"databases": {"port", "min_pool_size", "max_connections"},
		"health":    {"uptime_s"},
		"processes": {"held"}, // each process has its own row
	}
	n := nodetest.StartBusyNode(t)
	for name, view := range status.Views() {
		combined, grouped := console.CombinedColumns(name)
		if !grouped {
			continue
		}
		listed := slices.Concat(combined, servingOnly[name])
		for _, column := range view(t.Context(), n.Status(), status.Query{}).Columns {
			if at := slices.Index(listed, column.Name); at >= 0 {
				listed = slices.Delete(listed, at, at+1)
			} else if column.Kind == tds.ResultInt || column.Kind == tds.ResultFloat {
				t.Errorf("SHOW %s: add %s to combiningRules or to servingOnly", name, column.Name)
			}
		}
		if len(listed) > 0 {
			t.Errorf("SHOW %s: %v are listed twice, or are not columns", name, listed)
		}
	}
}
