package node_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

const rollBackToSavepoint = "ROLLBACK TRANSACTION s"

func TestSavepointInAValueKeepsItsConnection(t *testing.T) {
	t.Parallel()
	n, direct := habitNode(t, true)
	c, other := n.Conn(t, "app1"), n.Conn(t, "app1")
	executeAll(t, c, "SET IMPLICIT_TRANSACTIONS ON")
	nodetest.One[int](t, c, "EXEC filtered @p1", "1 SAVE TRAN s")
	n.expectSharing(t, other, false)
	executeAll(t, c, "DELETE stock "+rollBackToSavepoint+" COMMIT")
	if got := nodetest.One[int](t, direct, "SELECT COUNT(*) FROM stock"); got != 3 {
		t.Errorf("%d of 3 rows remain", got)
	}
}

func expectUnknownSavepoint(t *testing.T, c *tdstest.Client) {
	t.Helper()
	r, err := c.Query(rollBackToSavepoint)
	if errs := r.Errors(); err != nil || len(errs) != 1 || errs[0].Number != 6401 {
		t.Fatalf("the rollback returned %v, %v", errs, err)
	}
}

// commits sends a COMMIT, which may fail only with error 50044.
func commits(t *testing.T, c *tdstest.Client) bool {
	t.Helper()
	r, err := c.Query("COMMIT")
	errs := r.Errors()
	if err != nil || len(errs) > 0 && (errs[0].Number != 50044 || !strings.Contains(errs[0].Error(), "6401")) {
		t.Fatalf("the commit returned %v, %v", errs, err)
	}
	return len(errs) == 0
}

// Under XACT_ABORT the error may end the transaction, and the program's later writes would be stored one by one.
func TestLostSavepointPreventsLaterWrites(t *testing.T) {
	t.Parallel()
	for _, version := range []tds.Version{tds.V71, tds.V74} {
		for _, abort := range []string{"OFF", "ON"} {
			t.Run(fmt.Sprint(version, " XACT_ABORT ", abort), func(t *testing.T) {
				t.Parallel()
				c := newInspectedClient(t, version)
				c.runThenShare(t, true, "SET XACT_ABORT "+abort, "BEGIN TRANSACTION", "EXEC built 1")
				run(t, c.Client, "UPDATE stock SET n = n")
				expectUnknownSavepoint(t, c.Client)
				r, err := c.Query("DELETE stock")
				if errs := r.Errors(); err != nil || len(errs) != 1 || errs[0].Number != 50044 {
					t.Fatalf("the write returned %v, %v", errs, err)
				}
				run(t, c.Client, "IF @@TRANCOUNT > 0 ROLLBACK")
				run(t, c.Client, "INSERT stock VALUES (4)")
				if got := nodetest.One[int](t, c.direct, "SELECT COUNT(*) FROM stock"); got != 4 {
					t.Errorf("%d rows are stored, want 4", got)
				}
			})
		}
	}
}

// Each request would store the deletion if the savepoint had been lost, without an error that the node could act on.
func TestSavepointOutsideTheRequestIsKept(t *testing.T) {
	t.Parallel()
	const undo = "DELETE stock BEGIN TRY " + rollBackToSavepoint + " END TRY BEGIN CATCH END CATCH COMMIT"
	for name, c := range map[string]struct{ deployment, call, undo string }{
		"from a table":               {call: "EXEC stored_filter", undo: undo},
		"a transaction of that name": {call: "EXEC stored_filter", undo: "DELETE stock BEGIN TRAN s " + rollBackToSavepoint + " COMMIT"},
		"passed between procedures":  {call: "EXEC passes", undo: undo},
		"called in dynamic SQL":      {call: "EXEC calls", undo: undo},
		"a new version":              {"ALTER PROCEDURE maybe @n int AS SAVE TRAN s", "EXEC maybe 1", undo},
		"a new version of a search":  {"ALTER PROCEDURE built @n int AS SAVE TRAN s", "EXEC built 1", undo},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n, direct := habitNode(t, true, "CREATE PROCEDURE passes AS EXEC filtered '1 SAVE TRAN s'",
				"CREATE PROCEDURE saves AS SAVE TRAN s", "CREATE PROCEDURE calls AS EXEC ('EXEC saves')")
			client, other := n.Conn(t, "app1"), n.Conn(t, "app1")
			executeAll(t, client, implicitOn, "SELECT n FROM stock")
			if c.deployment != "" {
				executeAll(t, client, c.call)
				n.expectSharing(t, other, true)
				executeAll(t, direct, c.deployment)
			}
			executeAll(t, client, "SELECT n FROM stock "+c.call)
			n.expectSharing(t, other, false)
			executeAll(t, client, c.undo, "IF @@TRANCOUNT > 0 COMMIT")
			if got := nodetest.One[int](t, direct, "SELECT COUNT(*) FROM stock"); got != 3 {
				t.Errorf("%d of 3 rows remain", got)
			}
		})
	}
}

func TestSearchesAndNewVersionsAreReleased(t *testing.T) {
	t.Parallel()
	n, direct := habitNode(t, true)
	c, other := n.Conn(t, "app1"), n.Conn(t, "app1")
	executeAll(t, c, implicitOn)
	for _, deployment := range []string{
		"SELECT 1",
		"ALTER PROCEDURE filtered @v nvarchar(50) AS EXEC (N'SELECT n FROM stock WHERE n > ' + @v)",
		"ALTER PROCEDURE maybe @n int AS IF @n = 0 DELETE stock",
	} {
		executeAll(t, direct, deployment)
		executeAll(t, c, "EXEC filtered '1 OR n IN (SELECT n FROM stock)' EXEC maybe 1")
		n.expectSharing(t, other, true)
	}
}

// The operator has trusted a procedure that sets a savepoint, and the embedded server does not log it.
func TestLostSavepointPreventsTheCommit(t *testing.T) {
	t.Parallel()
	for _, version := range []tds.Version{tds.V71, tds.V74} {
		for _, begin := range []string{"SET IMPLICIT_TRANSACTIONS ON", "BEGIN TRANSACTION"} {
			t.Run(fmt.Sprint(version, " ", begin), func(t *testing.T) {
				t.Parallel()
				n, direct := habitNode(t, true, "CREATE PROCEDURE trusted WITH ENCRYPTION AS SELECT n FROM stock SAVE TRAN s")
				config := n.config(time.Minute)
				config.Pool.StatelessProcedures = "trusted"
				n.ReloadWith(t, config)
				l := login("app1")
				l.Version = version
				c, other := loginTo(t, n.Node, l), n.Conn(t, "app1")
				release := func(read string) {
					run(t, c, read)
					n.expectSharing(t, other, true)
				}

				// The transaction after an inspected one gets the error as on a direct connection.
				run(t, c, begin)
				release("EXEC maybe 1")
				run(t, c, "UPDATE stock SET n = n COMMIT")
				run(t, c, begin)
				run(t, c, "SELECT n FROM stock")
				expectUnknownSavepoint(t, c)
				run(t, c, "ROLLBACK")

				run(t, c, begin)
				release("EXEC trusted")
				release("SELECT n FROM stock")
				run(t, c, "SAVE TRANSACTION later DELETE stock ROLLBACK TRANSACTION later")
				run(t, c, "DELETE stock")
				expectUnknownSavepoint(t, c)
				if commits(t, c) {
					t.Error("the commit has succeeded")
				}
				if got := nodetest.One[int](t, direct, "SELECT COUNT(*) FROM stock"); got != 3 {
					t.Errorf("%d of 3 rows remain", got)
				}

				run(t, c, begin)
				run(t, c, "DELETE stock")
				if !commits(t, c) || nodetest.One[int](t, direct, "SELECT COUNT(*) FROM stock") != 0 {
					t.Error("the next transaction is not stored")
				}
			})
		}
	}
}
