package session

import (
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// startLegacy starts a node in front of the embedded server, which has a table and procedures.
func startLegacy(t *testing.T, pooled bool, limits Timeouts) (n *node, direct *tdstest.Client) {
	n, srv, _ := startPrepared(t, 3, func(o *setup) {
		if o.timeouts = limits; !pooled {
			o.transaction = nil
		}
	})
	direct = connectDirectly(t, srv)
	runSteps(t, direct, "CREATE TABLE k (n int)",
		"CREATE PROCEDURE opens AS SET NOCOUNT ON BEGIN TRAN",
		"CREATE PROCEDURE aborts AS SET NOCOUNT ON ROLLBACK",
		"CREATE PROCEDURE writes AS SET NOCOUNT ON INSERT k VALUES (1)",
		"CREATE PROCEDURE undoes AS SAVE TRAN s INSERT k VALUES (1) ROLLBACK TRAN s",
		"CREATE PROCEDURE own AS BEGIN TRAN INSERT k VALUES (1) ROLLBACK")
	return n, direct
}

// Drains and timeouts track the transactions of TDS 7.1 clients. Each step's prefix gives the state
// after it: "+" means an open transaction, "-" means none, and "?" means none, although the node
// cannot detect that.
func TestTDS71TransactionsAreFollowed(t *testing.T) {
	t.Parallel()
	steps := []string{
		"+BEGIN TRAN BEGIN TRAN", "+COMMIT", "+COMMIT BEGIN TRAN", "-ROLLBACK",
		"-SET IMPLICIT_TRANSACTIONS ON", "+INSERT k VALUES (2)", "-IF @@TRANCOUNT > 0 COMMIT TRAN",
		"+EXEC writes", "-IF @@TRANCOUNT > 0 ROLLBACK TRAN", "+rpc EXEC writes", "-COMMIT", "-rpc PRINT 1",
		"-SET IMPLICIT_TRANSACTIONS OFF", "-UPDATE k SET n = 3",
		"+SET IMPLICIT_TRANSACTIONS ON DELETE k", "-reset INSERT k VALUES (3)",
		// Savepoints.
		"+BEGIN TRAN SAVE TRAN a", "+ROLLBACK TRAN a", "+rpc EXEC undoes", "-ROLLBACK TRAN",
		"+BEGIN TRAN named UPDATE k SET n = 4", "-ROLLBACK TRAN named",
		// Procedures.
		"+EXEC opens", "+EXEC opens", "+COMMIT", "-EXEC aborts", "-EXEC own", "-rpc EXEC own",
		// Errors.
		"+BEGIN TRAN SELECT 1 / 0", "-SELECT CAST('x' AS int)",
		"+SET XACT_ABORT ON BEGIN TRAN DELETE k", "?SELECT 1 / 0", "-IF @@TRANCOUNT > 0 COMMIT TRAN",
		"+BEGIN TRAN DELETE k", "?SELECT 1 / 0", "-COMMIT",
		"+BEGIN TRAN DELETE k", "?SELECT 1 / 0", "+IF @@TRANCOUNT > 0 ROLLBACK BEGIN TRAN", "+DELETE k", "-COMMIT",
	}
	bothPoolings(t, virtualWith(func(t *testing.T, pooled bool) {
		n, _ := startLegacy(t, pooled, Timeouts{})
		c := n.connect71()
		for i, step := range steps {
			text, resets := strings.CutPrefix(step[1:], "reset ")
			status := tds.Status(0)
			if resets {
				status = tds.StatusReset
			}
			if inner, ok := strings.CutPrefix(text, "rpc "); ok {
				call(t, c, tds.ProcExecuteSQL, textParam(nil, "", inner))
			} else if err := c.Batch(text, status); err != nil {
				t.Fatal(err)
			} else if _, err := c.Read(); err != nil {
				t.Fatal(step, err)
			}
			want := step[0] == '+' || step[0] == '?' && !pooled
			eventually(t, "step "+strconv.Itoa(i)+", "+step, func() bool {
				return want == (n.srv.sessions.conns()[0].Transaction() != client.NoTransaction)
			})
		}
	}))
}

func TestTDS71Drain(t *testing.T) {
	t.Parallel()
	bothPoolings(t, virtualWith(func(t *testing.T, pooled bool) {
		n, direct := startLegacy(t, pooled, Timeouts{})
		idle, busy := n.connect71(), n.connect71()
		runSteps(t, idle, "BEGIN TRAN DELETE k", "COMMIT")
		runSteps(t, busy, "SET IMPLICIT_TRANSACTIONS ON", "EXEC writes", "SAVE TRAN a", "DELETE k", "ROLLBACK TRAN a")
		eventually(t, "the idle client has left", func() bool {
			n.srv.Drain()
			return n.srv.Connections() == 1
		})
		expectClosed(t, idle)
		runSteps(t, busy, "INSERT k VALUES (2)", "IF @@TRANCOUNT > 0 COMMIT TRAN")
		eventually(t, "the other has left", func() bool {
			n.srv.Drain()
			return n.srv.Connections() == 0
		})
		assertCondition(t, direct, "(SELECT COUNT(*) FROM k) = 2")
	}))
}

func TestTDS71Timeouts(t *testing.T) {
	t.Parallel()
	const limit = 100 * time.Millisecond
	for cause, limits := range map[refusal.Cause]Timeouts{refusal.IdleTransactionTimeout: {IdleTransaction: limit}, refusal.TransactionTimeout: {Transaction: limit}} {
		bothPoolings(t, virtualWith(func(t *testing.T, pooled bool) {
			n, direct := startLegacy(t, pooled, limits)
			c, other := n.connect71(), n.connect71()
			query(t, other, "SELECT 1 AS a")
			_, _ = c.Query("EXEC opens INSERT k VALUES (1)") // error 266: the procedure leaves a transaction open
			n.expire("the transaction has timed out", func() bool { return n.errors.get(cause.String()) == 1 })
			eventually(t, "it is rolled back", func() bool { return queryScalar(t, direct, "SELECT COUNT(*) AS n FROM k") == "0" })
			query(t, other, "SELECT 1 AS a")
		}))
	}
}

func TestTDS71QueryTimeout(t *testing.T) {
	t.Parallel()
	bothPoolings(t, virtualWith(func(t *testing.T, pooled bool) {
		n, _ := startLegacy(t, pooled, Timeouts{Query: 100 * time.Millisecond})
		n.srv.KeepTime()
		r, err := n.connect71().Query("WAITFOR DELAY '00:10'")
		if err != nil || !slices.Equal(errorNumbers(r), []int32{int32(refusal.QueryTimeout)}) {
			t.Errorf("got %v, %v", errorNumbers(r), err)
		}
	}))
}
