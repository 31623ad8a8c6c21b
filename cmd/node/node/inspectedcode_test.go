package node_test

import (
	"database/sql"
	"fmt"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

const implicitOn = "SET IMPLICIT_TRANSACTIONS ON"

var inspectedObjects = []string{
	"CREATE PROCEDURE sells AS BEGIN TRAN sale IF 1 = 1 ROLLBACK TRAN sale COMMIT",
	"CREATE PROCEDURE undoes AS ROLLBACK TRAN sale",
	"CREATE PROCEDURE sells_inside AS EXEC sells",
	"CREATE TABLE sales (n int)",
	"CREATE TRIGGER checks ON sales AFTER INSERT AS EXEC sells",
	"CREATE PROCEDURE builds_later AS EXEC maybe 1 EXEC built 1",
	"CREATE PROCEDURE chains AS SET NOCOUNT ON COMMIT BEGIN TRAN",
	"CREATE PROCEDURE chains_named AS SET NOCOUNT ON COMMIT BEGIN TRAN Edit",
	"CREATE PROCEDURE commits AS SET NOCOUNT ON COMMIT",
	"CREATE PROCEDURE may_begin AS IF @@TRANCOUNT = 0 BEGIN TRAN own",
	"CREATE TABLE orders (n int)",
	"CREATE TRIGGER saves ON orders AFTER UPDATE AS SAVE TRAN Edit",
	"CREATE PROCEDURE runs @q nvarchar(99) AS SET NOCOUNT ON EXEC (@q)",
}

// inspectedClient is the client of a node that inspects transactions, and has one connection for clients.
type inspectedClient struct {
	*tdstest.Client
	node          habitRig
	direct, other *sql.Conn
}

func newInspectedClient(t *testing.T, version tds.Version) inspectedClient {
	t.Helper()
	n, direct := habitNode(t, true, inspectedObjects...)
	l := login("app1")
	l.Version = version
	return inspectedClient{loginTo(t, n.Node, l), n, direct, n.Conn(t, "app1")}
}

// runThenShare runs the requests, and checks whether the transaction is then released.
func (c inspectedClient) runThenShare(t *testing.T, released bool, requests ...string) {
	t.Helper()
	for _, text := range requests {
		run(t, c.Client, text)
	}
	c.node.expectSharing(t, c.other, released)
}

// expectAfterMisnamedRollback checks whether a write can be committed after error 6401.
func (c inspectedClient) expectAfterMisnamedRollback(t *testing.T, want bool) {
	t.Helper()
	run(t, c.Client, "DELETE stock")
	r, err := c.Query("EXEC undoes")
	if errs := r.Errors(); err != nil || len(errs) != 1 || errs[0].Number != 6401 {
		t.Fatalf("the procedure returned %v, %v", errs, err)
	}
	committed := commits(t, c.Client)
	stored := nodetest.One[int](t, c.direct, "SELECT COUNT(*) FROM stock") == 0
	if committed != want || stored != want {
		t.Errorf("the commit has succeeded: %v; the write is stored: %v", committed, stored)
	}
}

func TestMisnamedRollbackFailsTheCommitOnlyAfterUnknownCode(t *testing.T) {
	t.Parallel()
	for request, known := range map[string]bool{
		"EXEC maybe 1":              true,
		"EXEC walks EXEC sp_lock":   true,
		"EXEC ('EXEC maybe 1')":     true,
		"EXEC built 1":              false,
		"EXEC builds_later":         false,
		"EXEC maybe 1 EXEC built 1": false,
	} {
		for _, version := range []tds.Version{tds.V71, tds.V74} {
			t.Run(fmt.Sprint(request, " ", version), func(t *testing.T) {
				t.Parallel()
				c := newInspectedClient(t, version)
				c.runThenShare(t, true, implicitOn, "SELECT n FROM stock", request)
				c.runThenShare(t, true, "EXEC maybe 1") // a later release does not clear the mark
				run(t, c.Client, "EXEC built 1")        // no release follows, so this cannot lose a savepoint
				c.expectAfterMisnamedRollback(t, known)
			})
		}
	}
}

func TestRollbackToANestedTransactionAfterUnknownCode(t *testing.T) {
	t.Parallel()
	const nested = "BEGIN TRAN t1 ROLLBACK TRAN t1 COMMIT "
	for request, continues := range map[string]bool{
		nested:                                 true,
		"EXEC sells":                           true,
		"EXEC sells_inside":                    true,
		"EXEC ('" + nested + "')":              true,
		"INSERT sales VALUES (1)":              true,
		nested + "EXEC sells":                  true,
		nested + "EXEC built 1":                true,
		nested + "ROLLBACK TRAN s":             false,
		"ROLLBACK TRAN s " + nested:            false,
		"BEGIN TRAN t1 ROLLBACK TRAN T1":       false,
		nested + "EXEC runs 'ROLLBACK TRAN s'": false,
		"DECLARE @n varchar(9) = 't1' BEGIN TRAN @n ROLLBACK TRAN @n COMMIT": true,
	} {
		for _, version := range []tds.Version{tds.V71, tds.V74} {
			t.Run(fmt.Sprint(request, " ", version), func(t *testing.T) {
				t.Parallel()
				c := newInspectedClient(t, version)
				c.runThenShare(t, true, implicitOn, "EXEC built 1")
				run(t, c.Client, "DELETE stock") // the client now keeps the only connection, and the procedures are unread
				r, err := c.Query(request)
				if errs := r.Errors(); err != nil || len(errs) == 0 || errs[0].Number != 6401 {
					t.Fatalf("the request returned %v, %v", errs, err)
				}
				committed := commits(t, c.Client)
				stored := nodetest.One[int](t, c.direct, "SELECT COUNT(*) FROM stock") == 0
				if committed != continues || stored != continues {
					t.Errorf("the commit has succeeded: %v; the write is stored: %v", committed, stored)
				}
			})
		}
	}
}

// The node's copy of the procedure is outdated, so it has not read the code that ran.
func TestSavepointInAnAlteredProcedureIsKept(t *testing.T) {
	t.Parallel()
	c := newInspectedClient(t, tds.V71)
	c.runThenShare(t, true, implicitOn, "EXEC maybe 1")
	executeAll(t, c.direct, "ALTER PROCEDURE maybe @n int AS SAVE TRAN sale")
	c.runThenShare(t, false, "EXEC maybe 1")
	run(t, c.Client, "DELETE stock EXEC undoes COMMIT")
	if got := nodetest.One[int](t, c.direct, "SELECT COUNT(*) FROM stock"); got != 3 {
		t.Errorf("%d of 3 rows remain", got)
	}
}

// A transaction can begin or end without a token that shows it.
func TestInspectionAfterAnUnseenTransactionBoundary(t *testing.T) {
	t.Parallel()
	const create, drop, read = "CREATE TABLE #t (n int)", "DROP TABLE #t", "SELECT n FROM stock"
	const restoresTable, rollsBackByName = "ROLLBACK SELECT n FROM #t", "ROLLBACK TRAN Edit"
	for name, test := range map[string]struct {
		version  tds.Version
		requests []string
		check    string // "": the transaction must be released
	}{
		"table, commit and begin":    {tds.V71, []string{"BEGIN TRAN", create, "EXEC chains", drop}, restoresTable},
		"table, commit":              {tds.V71, []string{implicitOn, create, "EXEC commits " + read, drop}, restoresTable},
		"table, built commit":        {tds.V71, []string{"BEGIN TRAN", create, "EXEC runs 'COMMIT BEGIN TRAN'", drop}, restoresTable},
		"table in the first request": {tds.V74, []string{implicitOn, create + " EXEC commits " + read, drop}, restoresTable},
		"table before the option":    {tds.V74, []string{create + " " + implicitOn + " " + read, drop}, restoresTable},
		"table, no boundary":         {tds.V71, []string{implicitOn, create, "EXEC maybe 1", drop}, ""},
		"table, announced":           {tds.V74, []string{"BEGIN TRAN", create, "EXEC built 1", drop}, ""},
		"table after built SQL":      {tds.V71, []string{"BEGIN TRAN", "EXEC built 1", "COMMIT", "BEGIN TRAN", create, drop}, ""},
		"name from a procedure":      {tds.V71, []string{"BEGIN TRAN", "EXEC chains_named"}, rollsBackByName},
		"name before the option":     {tds.V74, []string{"BEGIN TRAN Edit " + implicitOn + " " + read}, rollsBackByName},
		"savepoint in a trigger":     {tds.V74, []string{"BEGIN TRAN", "UPDATE orders SET n = 1"}, rollsBackByName},
		"name, announced":            {tds.V74, []string{"BEGIN TRAN", "EXEC may_begin"}, ""},
		"no name":                    {tds.V71, []string{"BEGIN TRAN", "EXEC chains"}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newInspectedClient(t, test.version)
			c.runThenShare(t, test.check == "", test.requests...)
			if test.check != "" {
				run(t, c.Client, test.check)
			}
		})
	}
}
