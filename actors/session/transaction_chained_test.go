package session

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

var chainedEnds = []string{
	"COMMIT TRAN BEGIN TRAN", "COMMIT; BEGIN TRANSACTION;", "ROLLBACK BEGIN TRAN",
	"IF @@TRANCOUNT > 0 COMMIT BEGIN TRAN", "IF @@TRANCOUNT > 0 ROLLBACK BEGIN TRAN",
}

// The node reads no triggers here, so in TDS 7.1 it does not know that the transaction has ended.
func TestChainedBeginAfterAHiddenRollback(t *testing.T) {
	t.Parallel()
	inOldAndNewTDS(t, virtualWith(func(t *testing.T, connect func(*node) *tdstest.Client) {
		n, srv, _ := startPrepared(t, 1)
		direct := connectDirectly(t, srv)
		runSteps(t, direct, createStock, "CREATE TABLE orders (n int)",
			"CREATE TRIGGER refuses ON orders AFTER INSERT AS BEGIN SET NOCOUNT ON ROLLBACK TRAN RAISERROR('no stock', 16, 1) END")
		pooled := connect(n)
		for _, option := range []string{"SET XACT_ABORT OFF", "SET XACT_ABORT ON"} {
			for _, end := range chainedEnds {
				var got [2]string
				for i, c := range []*tdstest.Client{direct, pooled} {
					runSteps(t, c, option, "BEGIN TRAN", addStock, "BEGIN TRY INSERT orders VALUES (1) END TRY BEGIN CATCH PRINT 'refused' END CATCH")
					r, err := c.Query(end)
					if err != nil {
						t.Fatal(err)
					}
					runSteps(t, c, addStock)
					open := query(t, c, "SELECT 1 WHERE @@TRANCOUNT = 1").Rows
					runSteps(t, c, "IF @@TRANCOUNT > 0 ROLLBACK")
					stored := query(t, c, "SELECT n FROM stock WHERE id > 3").Rows
					runSteps(t, c, "DELETE stock WHERE id > 3")
					got[i] = fmt.Sprintf("errors %v, %d open, %d stored", errorNumbers(r), open, stored)
				}
				if got[0] != got[1] {
					t.Errorf("%s, %s: %s directly, but %s", option, end, got[0], got[1])
				}
			}
		}
	}))
}

func TestChainedBeginNeedsNoConnection(t *testing.T) {
	t.Parallel()
	inOldAndNewTDS(t, virtualWith(func(t *testing.T, connect func(*node) *tdstest.Client) {
		n, srv, _ := startPrepared(t, 1)
		query(t, connectDirectly(t, srv), createStock)
		c, other := connect(n), connect(n)
		query(t, c, "BEGIN TRAN")
		for _, end := range chainedEnds {
			runSteps(t, c, addStock, "SELECT 1")
			expectServerError(t, c, "SELECT 1 / 0", 8134)
			query(t, c, end)
			query(t, other, "SELECT 1")
			expectTrue(t, c, "@@ERROR = 0 AND @@TRANCOUNT = 1")
		}
	}))
}

// In TDS 7.1, the node asks whether a transaction is still open before it defers a chained BEGIN.
func TestChainedBeginSurvivesAFailedQuery(t *testing.T) {
	t.Parallel()
	const chained = "IF @@TRANCOUNT > 0 COMMIT BEGIN TRANSACTION"
	start := func(t *testing.T, first string, fails func(text string) bool) (*erring, *tdstest.Client) {
		e := startErring(t, 2)
		query(t, connectDirectly(t, e.srv), "CREATE TABLE chained (n int)")
		c := manualCommit{version: tds.V71, begin: "BEGIN TRANSACTION"}.connect(t, e.node)
		query(t, c, first)
		e.fail(func(m tds.Message, text string) int32 {
			if m.Type == tds.PacketSQLBatch && !strings.HasPrefix(chained, text) && fails(text) {
				return outOfMemory
			}
			return 0
		})
		query(t, c, chained)
		testwait.Pause(t.Context(), time.Second)
		e.recover()
		if e.failed.Load() == 0 {
			t.Fatal("no query has failed")
		}
		return e, c
	}
	for first, stored := range map[string]string{"INSERT chained VALUES (1)": "1", "BEGIN TRAN INSERT chained VALUES (1)": "0"} {
		t.Run(first, virtual(func(t *testing.T) {
			e, c := start(t, first, func(text string) bool { return text != "BEGIN TRANSACTION" })
			query(t, c, "INSERT chained VALUES (2)")
			query(t, c, "IF @@TRANCOUNT > 0 ROLLBACK BEGIN TRANSACTION")
			expectTrue(t, connectDirectly(t, e.srv), "(SELECT COUNT(*) FROM chained) = "+stored)
		}))
	}
	t.Run("the BEGIN would fail too", virtual(func(t *testing.T) {
		e, c := start(t, "INSERT chained VALUES (1)", func(string) bool { return true })
		runSteps(t, c, "INSERT chained VALUES (2)", "IF @@TRANCOUNT > 0 ROLLBACK BEGIN TRANSACTION")
		expectTrue(t, connectDirectly(t, e.srv), "(SELECT COUNT(*) FROM chained) = 1")
	}))
}
