package tsql

import (
	"strings"
	"testing"
	"testing/synctest"
)

// valuesOf returns the rows that a query selects, as "a b; c d". Each must be one string.
func valuesOf(t *testing.T, s *Session, query string) string {
	t.Helper()
	out := run(t, s, "DECLARE @all varchar(max) = '' SELECT @all = @all + v + '; ' FROM ("+query+") q (v) ORDER BY v PRINT '<' + @all + '>'")
	_, rest, found := strings.Cut(out, "<")
	if !found {
		t.Fatalf("%s\n%s", query, out)
	}
	values, _, _ := strings.Cut(rest, ">")
	return strings.TrimSuffix(values, "; ")
}

func TestTransactionViews(t *testing.T) {
	e := testEngine(t)
	s, observer := testSession(t, e, 51), testSession(t, e, 52)
	run(t, s, "CREATE TABLE t (n int) CREATE TABLE other.dbo.u (n int) CREATE TABLE #t (n int) CREATE TABLE ##t (n int)")
	const seen = "SELECT CONCAT('log ', DB_NAME(database_id)) FROM sys.dm_tran_database_transactions d " +
		"JOIN sys.dm_tran_session_transactions s ON s.transaction_id = d.transaction_id WHERE session_id = 51 AND database_transaction_log_record_count > 0 " +
		"UNION ALL SELECT CONCAT(request_mode, ' ', DB_NAME(resource_database_id), ' ', SIGN(resource_associated_entity_id)) FROM sys.dm_tran_locks " +
		"WHERE request_session_id = 51 AND request_owner_type = 'TRANSACTION' AND resource_type <> 'KEY' " +
		"UNION ALL SELECT 'snapshot' FROM sys.dm_tran_active_snapshot_database_transactions WHERE session_id = 51"
	for sql, want := range map[string]string{
		"SELECT n FROM t":   "",
		"IF 1 = 0 DELETE t": "",
		"DECLARE @t TABLE (n int) INSERT @t VALUES (1)":                     "",
		"INSERT t VALUES (1)":                                               "IX app 1; log app",
		"EXEC ('INSERT other.dbo.u VALUES (1)')":                            "IX other 1; log other",
		"INSERT #t VALUES (1)":                                              "IX tempdb -1; log tempdb",
		"INSERT ##t VALUES (1)":                                             "IX tempdb 1; log tempdb",
		"SELECT n FROM t WITH (UPDLOCK)":                                    "IS app 1",
		"EXEC sp_getapplock 'a', 'Exclusive'":                               "X app 0",
		"EXEC ('CREATE VIEW v AS SELECT 1 AS n')":                           "log app; Sch-M app 0",
		"EXEC ('SET TRANSACTION ISOLATION LEVEL SNAPSHOT SELECT n FROM t')": "snapshot",
	} {
		out := run(t, s, "BEGIN TRAN "+sql)
		if got := valuesOf(t, observer, seen); got != want {
			t.Errorf("%s: got %q, want %q\n%s", sql, got, want, out)
		}
		run(t, s, "ROLLBACK")
		if got := valuesOf(t, observer, seen); got != "" {
			t.Errorf("%s: %q remains after the rollback", sql, got)
		}
	}
}

func TestGlobalTableOfATransaction(t *testing.T) {
	e := testEngine(t)
	s, writer := testSession(t, e, 51), testSession(t, e, 52)
	run(t, writer, "CREATE TABLE t (n int) BEGIN TRAN INSERT t VALUES (1)")
	run(t, s, "SET LOCK_TIMEOUT 0 BEGIN TRAN CREATE TABLE ##g (n int PRIMARY KEY) INSERT ##g VALUES (7)")
	if got := valuesOf(t, s, "SELECT CONCAT(COUNT(*), '') FROM sys.dm_tran_database_transactions"); got != "2" {
		t.Errorf("%s transactions have log records, want 2", got)
	}
	run(t, writer, "COMMIT")
	run(t, s, "ROLLBACK BEGIN TRAN CREATE TABLE ##g (n int PRIMARY KEY) INSERT ##g VALUES (8) COMMIT")
	run(t, writer, "INSERT ##g VALUES (8) INSERT ##g VALUES (9)")
	if got := valuesOf(t, writer, "SELECT CONCAT(n, '') FROM ##g"); got != "8; 9" {
		t.Errorf("the committed table has %q", got)
	}
	s.Close()
	if got := valuesOf(t, writer, "SELECT CONCAT(OBJECT_ID('tempdb..##g'), '')"); got != "" {
		t.Errorf("table %s outlasts its session", got)
	}
}

func TestResetDropsAGlobalTableBesideALongWriter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := testEngine(t)
		s, writer := testSession(t, e, 51), testSession(t, e, 52)
		run(t, s, "CREATE TABLE ##g (n int)")
		run(t, writer, "CREATE TABLE t (n int) BEGIN TRAN INSERT t VALUES (1)")
		s.Reset(false)
		if got := valuesOf(t, writer, "SELECT CONCAT(OBJECT_ID('tempdb..##g'), '')"); got != "" {
			t.Errorf("table %s outlasts the reset", got)
		}
	})
}

func TestTransactionViewsNeedAGrant(t *testing.T) {
	e := testEngine(t)
	admin := testSession(t, e, 51)
	s, err := e.NewSession(52, LoginOptions{User: "app", ExecuteOnly: true})
	if err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct {
		sql     string
		refused bool
	}{
		{"PRINT 1", true},
		{"GRANT VIEW SERVER STATE TO app", false},
		{"REVOKE VIEW SERVER STATE FROM app", true},
		{"GRANT VIEW SERVER PERFORMANCE STATE TO [App]", false},
	} {
		run(t, admin, step.sql)
		for view := range transactionViews() {
			if out := run(t, s, "SELECT * FROM "+view); strings.Contains(out, "permission was denied") != step.refused {
				t.Errorf("%s after %s:\n%s", view, step.sql, out)
			}
		}
	}
}
