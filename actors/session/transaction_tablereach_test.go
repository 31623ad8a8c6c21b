package session

import (
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// leftovers is a client with the saved tables #cart, #list, #notes and #spare, and a record of what the node does with
// them. Only #spare has no identity and appears in no stored code.
type leftovers struct {
	*tableRig
	mu   sync.Mutex
	work []string
}

var tableWork = regexp.MustCompile(`(CREATE TABLE|FROM) \[(#cart|#list|#notes|#spare)\] (?:\(|WITH)|\(n int NULL\)|LIKE N'#%'`)

func startLeftovers(t *testing.T, v tds.Version, connect func(*tableRig) *tdstest.Client, commit func(*tdstest.Client)) *leftovers {
	l := &leftovers{tableRig: startTables(t, v, 1)}
	admin := connectDirectly(t, l.server)
	for _, text := range []string{
		"CREATE TABLE noted (n int)", "CREATE TRIGGER note ON noted AFTER INSERT AS INSERT #notes SELECT n FROM inserted",
		"CREATE PROCEDURE restock AS UPDATE stock SET n = n", "CREATE PROCEDURE tidy AS IF 1 = 0 BEGIN ROLLBACK RETURN END DELETE #list",
		"CREATE PROCEDURE post AS BEGIN TRY INSERT stock SELECT n FROM #notes END TRY BEGIN CATCH ROLLBACK END CATCH DELETE #notes",
	} {
		query(t, admin, text)
	}
	pause(3 * time.Minute) // a new trigger may use any table
	l.c = connect(l.tableRig)
	query(t, l.c, createCart+" SELECT n INTO #list FROM stock SELECT 0 AS n INTO #notes SELECT 1 AS n INTO #spare")
	commit(l.c)
	pause(time.Second)
	l.displace()
	l.server.SetRequestFault(sandbox.RequestFault{Match: func(text string) bool {
		l.mu.Lock()
		defer l.mu.Unlock()
		for _, m := range tableWork.FindAllStringSubmatch(text, -1) {
			kind := map[byte]string{'C': "restore ", 'F': "export ", '(': "marker", 'L': "scan"}[m[0][0]]
			l.work = append(l.work, kind+m[2])
		}
		return false
	}})
	return l
}

// expectWork checks what the node has done since the last call.
func (l *leftovers) expectWork(after, want string) {
	l.t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	if got := strings.Join(slices.Compact(l.work), ", "); got != want {
		l.t.Errorf("after %s: %q, want %q", after, got, want)
	}
	l.work = nil
}

func TestOnlyTheTablesThatARequestReachesAreMoved(t *testing.T) {
	inBothVersions(t, func(t *testing.T, v tds.Version) {
		l := startLeftovers(t, v, func(r *tableRig) *tdstest.Client { return r.c }, func(*tdstest.Client) {})
		for _, step := range [][2]string{
			{"INSERT stock VALUES (9)", ""},
			{"EXEC restock", ""},
			{"DECLARE c CURSOR FOR SELECT n FROM stock OPEN c FETCH c CLOSE c DEALLOCATE c", ""},
			{"SELECT * FROM #list", "restore #list"},
			{"INSERT stock SELECT id FROM #cart", "restore #cart"},
			{"INSERT #list SELECT id FROM #cart", "restore #cart, restore #list, export #list"},
			{"INSERT noted VALUES (5)", "restore #notes, export #notes"},
			{"DROP TABLE #list", "restore #list"},
			{"SELECT 7 AS n INTO #list", "scan, export #list"},
		} {
			pause(2 * time.Second)
			query(t, l.c, step[0])
			l.displace()
			l.expectWork(step[0], step[1])
		}
		expectTrue(t, l.c, cartIsIntact+" AND (SELECT SUM(n) FROM #list) = 7 AND (SELECT SUM(n) FROM #notes) = 5")
	})
}

func TestClientThatReadsATableOftenKeepsIt(t *testing.T) {
	inBothVersions(t, func(t *testing.T, v tds.Version) {
		l := startLeftovers(t, v, func(r *tableRig) *tdstest.Client { return r.c }, func(*tdstest.Client) {})
		for _, inUse := range []int64{0, 1} {
			l.displace()
			expectTrue(t, l.c, cartIsIntact)
			pause(time.Millisecond)
			if n := int64(l.governor.Gauges.InUse()); n != inUse {
				t.Errorf("%d connections are in use, want %d", n, inUse)
			}
		}
	})
}

func startManualLeftovers(t *testing.T, m manualCommit) *leftovers {
	l := startLeftovers(t, m.version, func(r *tableRig) *tdstest.Client { return m.connect(t, r.node) }, func(c *tdstest.Client) { m.end(t, c, tds.TMCommit) })
	query(t, l.c, "SELECT n FROM stock") // the node learns which tables the stored code names
	m.end(t, l.c, tds.TMCommit)
	pause(time.Second)
	l.displace()
	l.expectWork("a first read", "")
	return l
}

const inAdvance = "restore #cart, restore #list, restore #notes"

func TestSerializableTransactionGetsOtherTablesWhenItNamesThem(t *testing.T) {
	t.Parallel()
	eachManualCommit(t, virtualWith(func(t *testing.T, m manualCommit) {
		l := startManualLeftovers(t, m)
		query(t, l.c, "SET TRANSACTION ISOLATION LEVEL SERIALIZABLE")
		query(t, l.c, "SELECT n FROM stock")
		l.expectWork("a read", inAdvance)
		expectTrue(t, l.c, "EXISTS (SELECT * FROM #spare)")
		l.expectWork("a use", "restore #spare, marker")
	}))
}

func TestErrorHandlersDoNotPreventALateUse(t *testing.T) {
	t.Parallel()
	eachManualCommit(t, virtualWith(func(t *testing.T, m manualCommit) {
		l := startManualLeftovers(t, m)
		for _, text := range []string{"INSERT stock VALUES (9)", "INSERT #cart VALUES ('c') IF @@ERROR <> 0 ROLLBACK", "EXEC post EXEC post"} {
			query(t, l.c, text)
		}
		m.end(t, l.c, tds.TMCommit)
		l.displace()
		expectTrue(t, l.c, "(SELECT COUNT(*) FROM #cart) = 3 AND NOT EXISTS (SELECT * FROM #notes)")
	}))
}

func TestAbortedRequestUsesUpItsIdentityValues(t *testing.T) {
	t.Parallel()
	eachManualCommit(t, virtualWith(func(t *testing.T, m manualCommit) {
		l := startManualLeftovers(t, m)
		query(t, l.c, "SET XACT_ABORT ON")
		query(t, l.c, "INSERT stock VALUES (9)")
		if response, err := l.c.Query("INSERT #cart VALUES ('c') SELECT 1 / 0"); err != nil || !slices.Equal(errorNumbers(response), []int32{8134}) {
			t.Fatalf("%v, %v", errorNumbers(response), err)
		}
		query(t, l.c, "INSERT #cart VALUES ('d')")
		expectTrue(t, l.c, "(SELECT MAX(id) FROM #cart) = 30")
	}))
}

func TestCursorFindsItsTableAfterARollback(t *testing.T) {
	t.Parallel()
	eachManualCommit(t, virtualWith(func(t *testing.T, m manualCommit) {
		for _, toSavepoint := range []bool{false, true} {
			l := startManualLeftovers(t, m)
			for _, text := range []string{"INSERT stock VALUES (9)", "SAVE TRAN mark", "DECLARE k CURSOR FOR SELECT n FROM #spare"} {
				query(t, l.c, text)
			}
			l.expectWork("a cursor", inAdvance+", restore #spare, marker")
			if toSavepoint {
				query(t, l.c, "ROLLBACK TRAN mark")
			} else {
				m.end(t, l.c, tds.TMRollback)
			}
			query(t, l.c, "OPEN k")
			query(t, l.c, "FETCH k")
			expectTrue(t, l.c, "@@FETCH_STATUS = 0")
		}
	}))
}

func TestTriggerThatBypassedTheNodeFindsItsTable(t *testing.T) {
	for name, write := range map[string]string{"table": "DELETE lines", "view": "DELETE listed", "synonym": "DELETE aliased", "cascade": "DELETE orders"} {
		t.Run(name, func(t *testing.T) {
			inBothVersions(t, func(t *testing.T, v tds.Version) {
				l := startLeftovers(t, v, func(r *tableRig) *tdstest.Client { return r.c }, func(*tdstest.Client) {})
				admin := connectDirectly(t, l.server)
				query(t, admin, "CREATE TABLE orders (id int PRIMARY KEY) CREATE TABLE lines (id int REFERENCES orders (id) ON DELETE CASCADE)")
				query(t, admin, "CREATE VIEW listed AS SELECT id FROM lines")
				query(t, admin, "CREATE SYNONYM aliased FOR lines")
				pause(3 * time.Minute)
				for range 2 { // the first write waits for its code
					l.work = nil
					query(t, l.c, write)
					l.displace()
					pause(time.Second)
				}
				l.expectWork("a write without a trigger", "")
				query(t, admin, "INSERT orders VALUES (1) INSERT lines VALUES (1)")
				query(t, admin, "CREATE TRIGGER late ON lines AFTER DELETE AS IF OBJECT_ID('tempdb..#spare') IS NOT NULL INSERT #spare VALUES (2)")
				query(t, l.c, write)
				l.expectWork("a write with a new trigger", inAdvance+", restore #spare")
				l.displace()
				if name != "cascade" { // in the emulator, a cascade fires no trigger
					expectTrue(t, l.c, "(SELECT SUM(n) FROM #spare) = 3")
				}
			})
		})
	}
}

func TestConfirmationTakesOneRoundTrip(t *testing.T) {
	t.Parallel()
	eachManualCommit(t, virtualWith(func(t *testing.T, m manualCommit) {
		r := startTables(t, m.version, 1)
		query(t, connectDirectly(t, r.server), "CREATE PROCEDURE restock AS UPDATE stock SET n = n")
		plain, saved := m.connect(t, r.node), m.connect(t, r.node)
		query(t, saved, "SELECT 1 AS n INTO #spare")
		m.end(t, saved, tds.TMCommit)
		tripsBefore := func(c *tdstest.Client, text string) (trips int) {
			for range 3 { // until the code is read
				pause(100 * time.Millisecond)
				r.displace()
				sent := false
				requests := r.server.SetRequestFault(sandbox.RequestFault{Match: func(request string) bool {
					sent = sent || request == text
					return !sent
				}})
				query(t, c, text)
				trips = requests.Requests()
				m.end(t, c, tds.TMCommit)
			}
			return trips
		}
		for _, text := range []string{"INSERT stock VALUES (9)", "EXEC restock"} {
			if without, with := tripsBefore(plain, text), tripsBefore(saved, text); with != without+1 {
				t.Errorf("%s: %d round trips with a saved table, and %d without", text, with, without)
			}
		}
	}))
}

func TestOtherTablesAreRestoredInAdvanceOnlyAfterALateUse(t *testing.T) {
	t.Parallel()
	eachManualCommit(t, virtualWith(func(t *testing.T, m manualCommit) {
		l := startManualLeftovers(t, m)
		for _, want := range [][2]string{{inAdvance, "restore #spare, marker"}, {inAdvance + ", restore #spare", ""}} {
			pause(2 * time.Second)
			query(t, l.c, "SELECT n FROM stock")
			l.expectWork("a read", "")
			query(t, l.c, "INSERT stock VALUES (9)")
			l.expectWork("a write", want[0])
			query(t, l.c, "DELETE #spare")
			l.expectWork("a use", want[1])
			m.end(t, l.c, tds.TMRollback)
			l.displace()
			l.expectWork("a rollback", map[bool]string{true: "scan, export #spare"}[want[1] == ""])
		}
		expectTrue(t, l.c, "EXISTS (SELECT * FROM #spare) AND NOT EXISTS (SELECT * FROM stock WHERE n = 9)")
	}))
}

func TestRollbacksUndoRestoresButNotIdentityCounters(t *testing.T) {
	t.Parallel()
	eachManualCommit(t, virtualWith(func(t *testing.T, m manualCommit) {
		l := startManualLeftovers(t, m)
		for _, text := range []string{
			"INSERT stock VALUES (9)", "INSERT #notes VALUES (1)", "SAVE TRAN mark", "INSERT #cart VALUES ('c')", "DROP TABLE #list",
			"INSERT #notes VALUES (2)", "DROP TABLE #spare", "ROLLBACK TRAN mark", "INSERT #cart VALUES ('d')",
		} {
			query(t, l.c, text)
		}
		const state = "(SELECT MAX(id) FROM #cart) = 30 AND (SELECT SUM(n) FROM #notes) = 1 AND EXISTS (SELECT * FROM #list, #spare)"
		expectTrue(t, l.c, state)
		m.end(t, l.c, tds.TMCommit)
		l.displace()
		expectTrue(t, l.c, state)
	}))
}

// SQL Server cannot create an index in a snapshot transaction.
func TestSnapshotTransactionBeginsWithAllTables(t *testing.T) {
	t.Parallel()
	eachManualCommit(t, virtualWith(func(t *testing.T, m manualCommit) {
		l := startManualLeftovers(t, m)
		query(t, l.c, "SET TRANSACTION ISOLATION LEVEL SNAPSHOT")
		query(t, l.c, "IF 1 = 0 SELECT n FROM stock")
		l.expectWork("a read", inAdvance+", restore #spare")
	}))
}
