package session

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/session/txpool/idlepolicy"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
)

func TestFailedReadIsStillARead(t *testing.T) {
	t.Parallel()
	eachManualCommit(t, virtualWith(func(t *testing.T, m manualCommit) {
		n, srv, _ := startPrepared(t, 1)
		direct := connectDirectly(t, srv)
		query(t, direct, createStock)
		c := m.connect(t, n)
		expectServerError(t, c, "SELECT n / 0 FROM stock", 8134)
		query(t, c, "SELECT n FROM stock")
		query(t, n.connect(credentials()), "SELECT 1")
		expectTrue(t, c, "@@ROWCOUNT = 3 AND @@TRANCOUNT = 1")
		query(t, c, "INSERT stock VALUES (0)")
		m.end(t, c, tds.TMRollback)
		expectTrue(t, direct, "(SELECT COUNT(*) FROM stock) = 3")
	}))
}

func TestTransactionThatAFailedReadEndsIsNotBegunAgain(t *testing.T) {
	t.Parallel()
	eachManualCommit(t, virtualWith(func(t *testing.T, m manualCommit) {
		n, srv, _ := startPrepared(t, 1)
		query(t, connectDirectly(t, srv), createStock)
		c := m.connect(t, n)
		query(t, c, "SET XACT_ABORT ON")
		expectServerError(t, c, "SELECT n / 0 FROM stock", 8134)
		query(t, n.connect(credentials()), "SELECT 1")
		expectTrue(t, c, "@@TRANCOUNT = 0")
	}))
}

func TestLargeRowCountNeedsNoConnection(t *testing.T) {
	t.Parallel()
	eachManualCommit(t, virtualWith(func(t *testing.T, m manualCommit) {
		n, srv, _ := startPrepared(t, 1)
		query(t, connectDirectly(t, srv), createStock)
		c, other := m.connect(t, n), n.connect(credentials())
		query(t, c, readStock)
		pause(time.Second) // the node finds out that the name is a plain table
		query(t, c, "SELECT 1 FROM stock a, stock b, stock c, stock d, stock e, stock f, stock g, stock h, stock i, stock j, stock k")
		n.withQueueTimeout(2*idlepolicy.MinIdle, func() { query(t, other, "SELECT 1") })
		expectTrue(t, c, "@@ROWCOUNT = 177147 AND @@TRANCOUNT = 1")
	}))
}

func TestKnownReaderKeepsItsLastValue(t *testing.T) {
	t.Parallel()
	eachManualCommit(t, virtualWith(func(t *testing.T, m manualCommit) {
		n, srv, _ := startPrepared(t, 1)
		query(t, connectDirectly(t, srv), createStock)
		c, other := m.connect(t, n), n.connect(credentials())
		query(t, c, readsOnServer)
		query(t, c, readStock)
		expectServerError(t, c, "SELECT no_function(n) FROM stock", 195)
		n.timesOutInQueue(other, "SELECT 1", 30*time.Second)
		expectTrue(t, c, "@@ERROR = 195")
	}))
}

// While a deployment replaces a view, all its readers fail. Most of them then stay idle.
func TestKnownReaderKeepsAUsualErrorOnlyForItsHold(t *testing.T) {
	t.Parallel()
	for name, before := range map[string]string{"transaction": "", "tables": "SELECT n INTO #list FROM stock"} {
		t.Run(name, func(t *testing.T) {
			eachManualCommit(t, virtualWith(func(t *testing.T, m manualCommit) {
				r := startTables(t, m.version, 1)
				query(t, r.other, "CREATE PROCEDURE note AS INSERT stock VALUES (@@ERROR)")
				c := m.connect(t, r.node)
				query(t, c, readsOnServer+" "+before)
				m.end(t, c, tds.TMCommit)
				query(t, c, readStock)
				expectServerError(t, c, "SELECT n FROM missing", 208)
				r.timesOutInQueue(r.other, "SELECT 1", 200*time.Millisecond)
				r.withQueueTimeout(2*time.Second, func() { query(t, r.other, "SELECT 1") })
				query(t, c, "EXEC note")
				expectTrue(t, c, "@@TRANCOUNT = 1 AND EXISTS (SELECT * FROM stock WHERE n = 208)")
			}))
		})
	}
}

// A transaction that has written keeps its backend anyway. If the node knows that, it leaves the error on the server.
func TestKnownReaderKeepsItsErrorAndItsWrite(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		before, write string
		known         bool
	}{
		"own SQL":       {write: "INSERT stock VALUES (7)", known: true},
		"procedure":     {write: "EXEC add_seven"},
		"beside tables": {before: "SELECT n INTO #list FROM stock", write: "INSERT stock VALUES (7)"},
	} {
		t.Run(name, func(t *testing.T) {
			eachManualCommit(t, virtualWith(func(t *testing.T, m manualCommit) {
				r := startTables(t, m.version, 1)
				query(t, r.other, "CREATE PROCEDURE note AS INSERT stock VALUES (@@ERROR)")
				query(t, r.other, "CREATE PROCEDURE add_seven AS INSERT stock VALUES (7)")
				c := m.connect(t, r.node)
				query(t, c, readsOnServer+" "+tc.before)
				m.end(t, c, tds.TMCommit)
				query(t, c, tc.write)
				expectServerError(t, c, "SELECT n FROM missing", 208)
				before := r.trips.get(roundtrip.SaveValues.String())
				r.timesOutInQueue(r.other, "SELECT 1", 30*time.Second)
				if saves := r.trips.get(roundtrip.SaveValues.String()) - before; tc.known && saves != 0 {
					t.Errorf("the node has saved the error %d times", saves)
				}
				query(t, c, "EXEC note")
				m.end(t, c, tds.TMCommit)
				expectTrue(t, r.other, "(SELECT COUNT(*) FROM stock WHERE n IN (7, 208)) = 2")
			}))
		})
	}
}

// In TDS 7.1, an error leaves the transaction in doubt, and the query that resolves the doubt clears @@ERROR.
func TestUnreadableProcedureGetsTheErrorOfItsTransaction(t *testing.T) {
	t.Parallel()
	eachManualCommit(t, virtualWith(func(t *testing.T, m manualCommit) {
		r := startTables(t, m.version, 1)
		query(t, r.other, "CREATE PROCEDURE note WITH ENCRYPTION AS INSERT stock VALUES (@@ERROR)")
		c := m.connect(t, r.node)
		query(t, c, "EXEC note")
		m.end(t, c, tds.TMCommit)
		pause(time.Second) // the node finds out that it cannot read the procedure
		query(t, c, "INSERT stock VALUES (7)")
		expectServerError(t, c, "SELECT no_function(n) FROM stock", 195)
		query(t, c, "EXEC note")
		expectTrue(t, c, "(SELECT COUNT(*) FROM stock WHERE n IN (7, 195)) = 2")
	}))
}

func TestPinThatAFailedRequestEndsDelaysNoOtherClient(t *testing.T) {
	t.Parallel()
	for name, text := range map[string]string{
		"impersonation":   "EXECUTE AS USER = 'clerk' REVERT",
		"temporary table": "CREATE TABLE #t (a int) DROP TABLE #t",
		"cursor":          "DECLARE c CURSOR FOR SELECT n FROM stock DEALLOCATE c",
	} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T) {
				n, srv, _ := startPrepared(t, 1)
				query(t, connectDirectly(t, srv), createStock)
				autocommit := manualCommit{version: tds.V71, begin: "SET NOCOUNT ON"}
				c, other := autocommit.connect(t, n), autocommit.connect(t, n)
				expectServerError(t, c, text+" BEGIN TRAN COMMIT SELECT 1 / 0", 8134)
				n.withQueueTimeout(2*idlepolicy.MinIdle, func() { query(t, other, "SELECT 1") })
				expectTrue(t, c, "@@ERROR = 8134")
			})
		})
	}
}

func TestBusyPoolReleasesAFailedReadAheadOfDemand(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		text       string
		number     int32
		sinceFull  time.Duration
		keptBeyond time.Duration // 0 if the client releases its backend as after any read
		freeAfter  time.Duration
	}{
		"usual error": {"SELECT n / 0 FROM stock", 8134, 0, 0, idlepolicy.MinIdle / 4},
		"other error": {"SELECT no_function(n) FROM stock", 195, 0, idlepolicy.MinIdle / 2, 2 * idlepolicy.MinIdle},
		"quiet pool":  {"SELECT n / 0 FROM stock", 8134, 10 * time.Second, idlepolicy.QuietHold / 2, idlepolicy.QuietHold},
	} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T) {
				n, srv, _ := startPrepared(t, 1)
				query(t, connectDirectly(t, srv), createStock)
				reader, other := manualCommit{version: tds.V71, begin: "BEGIN TRAN"}.connect(t, n), n.connect(credentials())
				for range 3 {
					query(t, reader, readStock)
					pause(2 * time.Second)
				}
				leave := n.occupy()
				n.timesOutInQueue(other, "SELECT 1", 100*time.Millisecond)
				leave()
				pause(c.sinceFull + time.Second)
				expectServerError(t, reader, c.text, c.number)
				if c.keptBeyond > 0 {
					pause(c.keptBeyond)
					if n.governor.Gauges.InUse() != 1 {
						t.Errorf("the client has released its backend within %v", c.keptBeyond)
					}
				}
				pause(c.freeAfter)
				if n.governor.Gauges.InUse() != 0 {
					t.Errorf("the client has kept its backend for %v", c.keptBeyond+c.freeAfter)
				}
				expectTrue(t, reader, fmt.Sprint("@@ERROR = ", c.number, " AND @@TRANCOUNT = 1"))
			})
		})
	}
}

// The release of a failed read replaces the query for @@TRANCOUNT. It must still notice that the error has ended the
// transaction, which the node does not expect if it has not seen XACT_ABORT.
func TestReleaseOfAFailedReadTestsItsTransaction(t *testing.T) {
	t.Parallel()
	for hidden, open := range map[string]int{"": 1, "SET XACT_ABORT ON ": 0} {
		t.Run(fmt.Sprint("open=", open), virtual(func(t *testing.T) {
			const failing = "SELECT n / 0 FROM stock"
			n, srv, _ := startPrepared(t, 1)
			query(t, connectDirectly(t, srv), createStock)
			reader, other := manualCommit{version: tds.V71, begin: "BEGIN TRAN"}.connect(t, n), n.connect(credentials())
			for range 3 {
				query(t, reader, readStock)
				pause(2 * time.Second)
			}
			var probes atomic.Int32
			srv.SetRequestFault(sandbox.RequestFault{Rewrite: func(text string) string {
				if strings.Contains(text, "SELECT @@TRANCOUNT") {
					probes.Add(1)
				}
				return strings.Replace(text, failing, hidden+failing, 1)
			}})
			expectServerError(t, reader, failing, 8134)
			query(t, other, "SELECT 1")
			if got := int(probes.Load()); got != 1-open {
				t.Errorf("%d queries for @@TRANCOUNT, want %d", got, 1-open)
			}
			expectTrue(t, reader, fmt.Sprint("@@ERROR = 8134 AND @@TRANCOUNT = ", open))
		}))
	}
}
