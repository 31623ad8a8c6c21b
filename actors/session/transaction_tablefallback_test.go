package session

import (
	"slices"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// lockWithoutTables returns a client with saved tables, whose transaction has read a view just after that has gained a
// lock hint.
func lockWithoutTables(t *testing.T, m manualCommit) (*tableRig, *tdstest.Client) {
	r := startTables(t, m.version, 1)
	admin, c := connectDirectly(t, r.server), m.connect(t, r.node)
	query(t, admin, "CREATE VIEW shelf AS SELECT n FROM stock")
	query(t, admin, "CREATE PROCEDURE undo AS ROLLBACK TRUNCATE TABLE #cart")
	query(t, c, createCart)
	m.end(t, c, tds.TMCommit)
	for range 3 {
		pause(time.Second)
		r.displace()
		query(t, c, "SELECT n FROM shelf")
		m.end(t, c, tds.TMCommit)
	}
	r.displace()
	query(t, admin, "ALTER VIEW shelf AS SELECT n FROM stock WITH (UPDLOCK)")
	restores := r.tableStats().Restores.Load()
	query(t, c, "SELECT n FROM shelf")
	if r.tableStats().Restores.Load() != restores {
		t.Fatal("the node has noticed the hint before the read")
	}
	return r, c
}

func TestTablesAreRestoredInATransactionThatCannotBeReleased(t *testing.T) {
	t.Parallel()
	eachManualCommit(t, virtualWith(func(t *testing.T, m manualCommit) {
		for _, end := range []tds.TransMgrType{tds.TMCommit, tds.TMRollback} {
			for _, staysIdle := range []bool{false, true} {
				r, c := lockWithoutTables(t, m)
				markers := r.server.SetRequestFault(sandbox.RequestFault{Match: func(text string) bool { return strings.Contains(text, "(n int NULL)") }})
				query(t, c, "DELETE #cart")
				expectTrue(t, c, "@@ROWCOUNT = 2 AND @@TRANCOUNT = 1 AND NOT EXISTS (SELECT * FROM #cart)")
				query(t, c, "DROP TABLE #cart")
				if markers.Requests() != 1 {
					t.Errorf("%d restores inside the transaction", markers.Requests())
				}
				m.end(t, c, end)
				if staysIdle {
					r.displace()
				}
				for range 2 {
					expectTrue(t, c, map[tds.TransMgrType]string{tds.TMCommit: "OBJECT_ID('tempdb..#cart') IS NULL", tds.TMRollback: cartIsIntact}[end])
					m.end(t, c, tds.TMCommit)
					r.displace()
				}
			}
		}
	}))
}

func TestRequestThatCouldLoseItsTablesInARollbackIsSkipped(t *testing.T) {
	t.Parallel()
	eachManualCommit(t, virtualWith(func(t *testing.T, m manualCommit) {
		for _, text := range []string{"EXEC undo", "PRINT 1 ROLLBACK DROP TABLE #cart", "INSERT #cart VALUES ('advances the counter') ROLLBACK"} {
			r, c := lockWithoutTables(t, m)
			expectTrue(t, c, cartIsIntact)
			query(t, c, "DELETE #cart DELETE stock")
			expectRefusal := func(sql string, want refusal.Cause) {
				response, err := c.Query(sql)
				if err != nil || !slices.Equal(errorNumbers(response), []int32{int32(want)}) {
					t.Fatalf("%s, %s: %v, %v", text, sql, errorNumbers(response), err)
				}
			}
			expectRefusal(text, refusal.ValueLost)
			expectRefusal("IF @@TRANCOUNT > 0 COMMIT TRAN", refusal.IncompleteTransaction)
			r.displace()
			expectTrue(t, c, cartIsIntact+" AND EXISTS (SELECT * FROM stock)")
		}
	}))
}
