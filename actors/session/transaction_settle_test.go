package session

import (
	"testing"
	"time"

	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/tds/tdstest"
)

// runSteps runs batches and ignores their errors. "begin" and "commit" stand for the transaction
// manager requests of a driver with autocommit off.
func runSteps(t *testing.T, c *tdstest.Client, steps ...string) {
	t.Helper()
	for _, text := range steps {
		switch text {
		case "begin":
			mustBegin(t, c)
		case "commit":
			commitAndBegin(t, c)
		default:
			if _, err := c.Query(text); err != nil {
				t.Fatalf("%s: %v", text, err)
			}
		}
	}
}

// assertCondition fails the test unless a condition is true in the client's session.
func assertCondition(t *testing.T, c *tdstest.Client, condition string) {
	t.Helper()
	if r := query(t, c, "IF "+condition+" SELECT 1 AS a"); r.Rows != 1 {
		t.Errorf("%s is false", condition)
	}
}

// awaitUnpinned waits until no client is pinned.
func awaitUnpinned(t *testing.T, n *node) {
	t.Helper()
	testwait.Until(t, "no client is pinned", func() bool { return pinReasons(n) == "" })
}

// A client runs stored code that the node has not read yet. The client must be unpinned as soon as its
// transaction ends, without sending another request. A second client then uses the only connection,
// and the first client must still get its own state back.
func TestSettledAtTheCommit(t *testing.T) {
	t.Parallel()
	const (
		tenant = "CAST(SESSION_CONTEXT(N'tenant') AS int) = 7"
		commit = "IF @@TRANCOUNT > 0 COMMIT TRAN"
	)
	for name, tt := range map[string]struct {
		steps []string
		holds string
	}{
		"read, then write":      {[]string{"begin", "SELECT a FROM t", "UPDATE t SET a = 1", "commit"}, "1 = 1"},
		"read, then a trigger":  {[]string{"begin", "SELECT a FROM t", "DELETE audited", "commit"}, tenant},
		"procedures":            {[]string{"begin", "SELECT a FROM t", "EXEC harmless", "EXEC enter", "commit"}, tenant},
		"rolled back":           {[]string{"BEGIN TRAN", "EXEC enter", "ROLLBACK"}, tenant},
		"implicit transactions": {[]string{"SET IMPLICIT_TRANSACTIONS ON", "SELECT a FROM t", "DELETE audited", commit}, tenant + " AND @@TRANCOUNT = 0"},
		"options after an error, with implicit transactions": {
			[]string{"SET IMPLICIT_TRANSACTIONS ON", "SET LOCK_TIMEOUT 5 RAISERROR('no', 16, 1)"}, "@@LOCK_TIMEOUT = 5 AND @@TRANCOUNT = 0 AND @@OPTIONS & 2 = 2",
		},
		"a reader of @@ROWCOUNT":            {[]string{"SELECT @@ROWCOUNT", "SET NOCOUNT ON", "EXEC enter SELECT a FROM t"}, "@@ROWCOUNT = 3 AND " + tenant},
		"FMTONLY around an error":           {[]string{"SET FMTONLY ON SELECT a FROM missing SET FMTONLY OFF", "SET FMTONLY OFF RAISERROR('no', 16, 1)"}, "1 = 1"},
		"no catalog query under FMTONLY":    {[]string{"DELETE t", "SET FMTONLY ON", "DELETE audited", "SET FMTONLY OFF", "DELETE audited"}, tenant},
		"no catalog query under NOEXEC":     {[]string{"DELETE t", "SET NOEXEC ON", "EXEC enter", "SET NOEXEC OFF", "EXEC enter"}, tenant},
		"a procedure that ends with errors": {[]string{"BEGIN TRAN", "EXEC enter RAISERROR('no', 16, 1)", "COMMIT"}, tenant},
	} {
		t.Run(name, virtual(func(t *testing.T) {
			n, srv, _ := startPrepared(t, 1, func(o *setup) { o.transaction.IdentityHold = time.Millisecond })
			direct := connectDirectly(t, srv)
			for _, text := range []string{
				"CREATE TABLE t (a int) CREATE TABLE audited (a int) INSERT t VALUES (1), (2), (3)",
				"CREATE PROCEDURE harmless AS SELECT 1 AS a",
				"CREATE PROCEDURE enter AS EXEC sp_set_session_context N'tenant', 7",
				"CREATE TRIGGER audit ON audited AFTER DELETE AS EXEC enter",
			} {
				query(t, direct, text)
			}
			c, other := n.connect(credentials()), n.connect(credentials())
			runSteps(t, c, tt.steps...)
			if got := pinReasons(n); got != "" {
				t.Fatalf("pinned by %q", got)
			}
			assertCondition(t, other, "SESSION_CONTEXT(N'tenant') IS NULL")
			assertCondition(t, c, tt.holds)
		}))
	}
}
