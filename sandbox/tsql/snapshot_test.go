package tsql

import (
	"context"
	"strings"
	"testing"
	"time"
)

// A transaction writes a temporary table and then reads a non-table source, such as a system
// view. It can still write ordinary tables, even if another session has written meanwhile.
func TestNoSnapshotOfSystemViews(t *testing.T) {
	for _, read := range []string{
		"SELECT key_name FROM sys.openkeys", "SELECT name FROM sys.tables", "SELECT TABLE_NAME FROM INFORMATION_SCHEMA.TABLES",
		"SELECT value FROM STRING_SPLIT('a,b', ',')", "SELECT value FROM OPENJSON('[1]')", "SELECT v FROM (VALUES (1)) AS x(v)", "SELECT a FROM #mine",
	} {
		e := testEngine(t)
		a, b := testSession(t, e, 51), testSession(t, e, 52)
		run(t, b, "CREATE TABLE t(v int); CREATE TABLE u(v int)")
		run(t, a, "BEGIN TRAN; CREATE TABLE #mine(a int)")
		run(t, a, read)
		ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond) // the write may have to wait
		_ = b.Run(ctx, "INSERT u VALUES(1)", &recorder{})
		cancel()
		if got := run(t, a, "INSERT t VALUES(1); COMMIT; SELECT v FROM t"); !strings.Contains(got, "row 1") {
			t.Errorf("after %s: %s", read, got)
		}
	}
}
