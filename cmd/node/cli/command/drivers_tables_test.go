package command

import (
	"slices"
	"strings"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
)

// Six clients keep #tables and stay connected, on three connections.
func TestDriversShareConnectionsWithSavedTables(t *testing.T) {
	const clients = 6
	suites := driverSuites(driversPython(t))
	for _, d := range []struct{ suite, driver string }{
		{"odbc", "pyodbc-7.1"}, {"odbc", "pyodbc-7.4"}, {"jtds", "jtds"}, {"jdbc", "mssql-jdbc"}, {"dotnet", "sqlclient"},
	} {
		t.Run(d.suite+"/"+d.driver, func(t *testing.T) {
			t.Parallel()
			suites[slices.IndexFunc(suites, func(s driverSuite) bool { return s.name == d.suite })].require(t)
			tds71 := d.driver == "jtds" || strings.HasSuffix(d.driver, "7.1")
			node := compareInSmallPool(t, new(nodetest.Releases), d.suite, "tables/"+d.driver, tds71)
			m := &node.Status().Buckets()[0].Sessions.SavedTables
			t.Logf("%d saves and %d restores", m.Saves.Load(), m.Restores.Load())
			if m.Restores.Load() < clients || m.RestoreFailures.Load() > 0 {
				t.Errorf("%d restores failed, and too few may have succeeded; not saved: %v", m.RestoreFailures.Load(), m.Failures())
			}
		})
	}
}
