package session

import (
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// leftovers is a client with the saved tables #cart, #list and #notes, and a record of what the node does with them.
type leftovers struct {
	*tableRig
	mu   sync.Mutex
	work []string
}

var tableWork = regexp.MustCompile(`(CREATE TABLE|FROM) \[(#cart|#list|#notes)\] (?:\(|WITH)|\(n int NULL\)|LIKE N'#%'`)

func startLeftovers(t *testing.T, v tds.Version, connect func(*tableRig) *tdstest.Client, commit func(*tdstest.Client)) *leftovers {
	l := &leftovers{tableRig: startTables(t, v, 1)}
	admin := connectDirectly(t, l.server)
	for _, text := range []string{
		"CREATE TABLE noted (n int)", "CREATE TRIGGER note ON noted AFTER INSERT AS INSERT #notes SELECT n FROM inserted",
		"CREATE PROCEDURE restock AS UPDATE stock SET n = n", "CREATE PROCEDURE tidy AS IF 1 = 0 BEGIN ROLLBACK RETURN END DELETE #list",
	} {
		query(t, admin, text)
	}
	l.c = connect(l.tableRig)
	query(t, l.c, createCart+" SELECT n INTO #list FROM stock SELECT 0 AS n INTO #notes")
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
	return startLeftovers(t, m.version, func(r *tableRig) *tdstest.Client { return m.connect(t, r.node) }, func(c *tdstest.Client) { m.end(t, c, tds.TMCommit) })
}

func TestTablesAreRestoredInAdvanceOnlyAfterALateUse(t *testing.T) {
	t.Parallel()
	eachManualCommit(t, virtualWith(func(t *testing.T, m manualCommit) {
		l := startManualLeftovers(t, m)
		for _, want := range [][2]string{{"", "restore #list, marker"}, {"restore #list", ""}} {
			pause(2 * time.Second)
			query(t, l.c, "SELECT n FROM stock")
			l.expectWork("a read", "")
			query(t, l.c, "INSERT stock VALUES (9)")
			l.expectWork("a write", want[0])
			query(t, l.c, "EXEC tidy")
			l.expectWork("a call", want[1])
			m.end(t, l.c, tds.TMRollback)
			l.displace()
			l.expectWork("a rollback", map[bool]string{true: "scan, export #list"}[want[0] != ""])
		}
		expectTrue(t, l.c, "EXISTS (SELECT * FROM #list) AND NOT EXISTS (SELECT * FROM stock WHERE n = 9)")
	}))
}

func TestRollbacksUndoRestoresButNotIdentityCounters(t *testing.T) {
	t.Parallel()
	eachManualCommit(t, virtualWith(func(t *testing.T, m manualCommit) {
		l := startManualLeftovers(t, m)
		for _, text := range []string{
			"INSERT stock VALUES (9)", "INSERT #notes VALUES (1)", "SAVE TRAN mark", "INSERT #cart VALUES ('c')", "DROP TABLE #list",
			"INSERT #notes VALUES (2)", "ROLLBACK TRAN mark", "INSERT #cart VALUES ('d')",
		} {
			query(t, l.c, text)
		}
		const state = "(SELECT MAX(id) FROM #cart) = 30 AND (SELECT SUM(n) FROM #notes) = 1 AND EXISTS (SELECT * FROM #list)"
		expectTrue(t, l.c, state)
		m.end(t, l.c, tds.TMCommit)
		l.displace()
		expectTrue(t, l.c, state)
	}))
}

func TestSkippedUseAfterARollbackSucceedsWhenItIsRepeated(t *testing.T) {
	t.Parallel()
	eachManualCommit(t, virtualWith(func(t *testing.T, m manualCommit) {
		l := startManualLeftovers(t, m)
		for _, want := range [][]int32{{int32(refusal.ValueLost)}, nil} {
			query(t, l.c, "INSERT stock VALUES (9)")
			response, err := l.c.Query("IF 1 = 0 ROLLBACK SELECT * FROM #cart")
			if err != nil || !slices.Equal(errorNumbers(response), want) {
				t.Fatalf("%v, %v; want %v", errorNumbers(response), err, want)
			}
			m.end(t, l.c, tds.TMRollback)
			l.displace()
		}
	}))
}

// SQL Server cannot create an index in a snapshot transaction.
func TestSnapshotTransactionBeginsWithAllTables(t *testing.T) {
	t.Parallel()
	eachManualCommit(t, virtualWith(func(t *testing.T, m manualCommit) {
		l := startManualLeftovers(t, m)
		query(t, l.c, "SET TRANSACTION ISOLATION LEVEL SNAPSHOT")
		query(t, l.c, "IF 1 = 0 SELECT n FROM stock")
		l.expectWork("a read", "restore #cart, restore #list, restore #notes")
	}))
}
