package node_test

import (
	"testing"

	"sluice.internal/sluice.git/tds"
)

// A query sees every write that its connection sent earlier, wherever that write runs.
func TestQueriesDoNotOvertakeWrites(t *testing.T) {
	t.Parallel()
	const slow = "WAITFOR DELAY '00:00:00.1' "
	for name, tt := range map[string]struct {
		memory int // size of the result buffer in MiB; 0 if the case leaves no result open
		write  string
	}{
		"running update":        {0, slow + "UPDATE few SET n = 2"},
		"running DDL":           {0, slow + "TRUNCATE TABLE few"},
		"queued after a result": {256, slow + "DELETE few"},
		"concurrent with one":   {4, slow + "UPDATE few SET n = 2"},
		"concurrent and long":   {4, "WAITFOR DELAY '00:00:02' UPDATE few SET n = 2"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n, _ := startMARSNode(t, 4, max(tt.memory, 4))
			open := loginWithMARS(t, n, "app1")
			writer, reader := open(), open()
			run(t, writer, "CREATE TABLE few (n int) INSERT few VALUES (1)")
			if tt.memory > 0 {
				defer wantWholeResult(t, openLargeResult(t, open))
			}
			if err := writer.Batch(tt.write, 0); err != nil {
				t.Fatal(err)
			}
			if got := queryInt(t, reader, "SELECT COUNT(*) FROM few WHERE n = 1"); got != "0" {
				t.Errorf("the query found %s old rows", got)
			}
			if r, err := writer.Read(); err != nil || r.Err() != nil {
				t.Error(err, r.Err())
			}
		})
	}
}

// After a driver's pool resets a connection, other queries can run concurrently with the first one,
// as on a new connection. They inherit nothing from the previous user's session.
func TestQueriesRunConcurrentlyAfterAReset(t *testing.T) {
	t.Parallel()
	n, _ := startMARSNode(t, 3, 4)
	open := loginWithMARS(t, n, "app1")
	a, b := open(), open()
	createLargeTable(t, a, "big")
	for _, former := range []string{"SET DATEFIRST 3", "SET DATEFIRST 4 CREATE TABLE #left (n int)"} {
		run(t, a, former)
		if err := a.Batch("SELECT n, s FROM big", tds.StatusReset); err != nil {
			t.Fatal(err)
		}
		if _, _, err := readPacketSize(a); err != nil {
			t.Fatal(err)
		}
		if got := queryInt(t, b, "SELECT 0 + @@DATEFIRST"); got != "7" {
			t.Errorf("after %q, DATEFIRST is %s", former, got)
		}
		wantWholeResult(t, a)
	}
}
