package session

import (
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"sluice.internal/sluice.git/actors/session/txpool/idlepolicy"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// Another client takes the only connection after each step.
func TestSavedTablesAnswerLikeADirectConnection(t *testing.T) {
	t.Parallel()
	const values, options = "SELECT @@ROWCOUNT, SCOPE_IDENTITY(), @@IDENTITY", "SELECT @@OPTIONS, @@TEXTSIZE, COUNT(*) FROM #cart"
	for name, steps := range map[string][]string{
		"rows and counter": {createCart, "SELECT * FROM #cart", "INSERT #cart VALUES ('c')", "SELECT * FROM #cart", "DROP TABLE #cart", "SELECT * FROM #cart"},
		"last values": {
			createCart, values + " FROM #cart", "INSERT stock VALUES (7)", values + " FROM #cart", "UPDATE #cart SET item = item", values + " FROM #cart",
			"SELECT 1 / 0", "IF @@ERROR = 8134 SELECT id FROM #cart", "INSERT #cart SELECT 'x' WHERE 1 = 0", values + " FROM #cart",
		},
		"errors": {
			"CREATE PROCEDURE note @e int AS INSERT #cart VALUES (@e)", createCart, "SELECT 1 / 0", "SELECT @@ERROR, COUNT(*) FROM #cart",
			"SELECT * FROM missing", "INSERT #cart VALUES (@@ERROR)", "SELECT id / 0 FROM #cart", "EXEC note @@ERROR", "SELECT * FROM #cart",
			"SELECT 1 / 0", "note @@ERROR", "SELECT 1 / 0", "(SELECT @@ERROR, item FROM #cart)",
			"SELECT 1 / 0", "EXEC sp_executesql N'SELECT @e FROM #cart', N'@e int', @@ERROR",
		},
		"no identity yet": {"EXEC ('SELECT 1') CREATE TABLE #cart (id int IDENTITY, item int)", "EXEC ('INSERT #cart VALUES (1)')", values + " FROM #cart", values + " FROM #cart"},
		"options": {
			createCart, "SET NOCOUNT ON SET ANSI_NULLS OFF SET ANSI_PADDING OFF SET TEXTSIZE 5 SET XACT_ABORT ON", options, options,
			"SET ROWCOUNT 1", "SELECT * FROM #cart", "SELECT * FROM #cart", "SET ROWCOUNT 0", "SELECT * FROM #cart",
		},
		"options after an error": {createCart, "SET NOCOUNT ON SELECT 1 / 0 SET DATEFIRST 3", "SELECT @@DATEFIRST FROM #cart", options},
		"failed create":          {createCart, "IF 1 = 0 CREATE TABLE #never (n int)", "CREATE TABLE #cart (n int)", "SELECT * FROM #cart", "SELECT * FROM #never"},
		"trigger": {
			"CREATE TRIGGER note ON stock AFTER INSERT AS IF OBJECT_ID('tempdb..#cart') IS NOT NULL INSERT #cart VALUES ('trigger')",
			createCart, "SELECT COUNT(*) FROM stock", "INSERT stock VALUES (4)", "SELECT * FROM #cart",
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBothVersions(t, func(t *testing.T, v tds.Version) {
				r := startTables(t, v, 1)
				_, twin, _ := startPrepared(t, 1)
				query(t, connectDirectly(t, twin), createStock)
				direct := dial(t, twin.Addr().String())
				if err := direct.Connect(credentialsFor(v)); err != nil {
					t.Fatal(err)
				}
				for _, text := range steps {
					if got, want := outcomeOf(t, r.c, v, text), outcomeOf(t, direct, v, text); got != want {
						t.Errorf("%s: got %s, want %s", text, got, want)
					}
					r.displace()
				}
				if r.tableStats().Restores.Load() == 0 {
					t.Error("nothing was restored")
				}
			})
		})
	}
}

func TestPlainReadsNeedNoRestore(t *testing.T) {
	inBothVersions(t, func(t *testing.T, v tds.Version) {
		r := startTables(t, v, 1)
		query(t, r.c, createCart)
		r.displace()
		for _, text := range []string{"SELECT n FROM stock", "SET NOCOUNT ON", "SELECT @@ROWCOUNT"} {
			query(t, r.c, text)
			r.displace()
		}
		r.expectCounts(1, 1, 0)
		pause(time.Second)
		expectTrue(t, r.c, cartIsIntact)
		r.expectCounts(1, 1, 1)
	})
}

func TestRestoreLeavesNoOptionInDoubt(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		r := startTables(t, tds.V74, 1)
		query(t, r.c, createCart)
		r.displace()
		expectTrue(t, r.c, cartIsIntact)
		for _, conn := range r.srv.sessions.conns() {
			if pins := conn.Pins.Snapshot().Pins(); len(pins) > 1 {
				t.Errorf("the pins are %v", pins)
			}
		}
	})
}

func TestPreparedStatementsGetTheSavedTables(t *testing.T) {
	inBothVersions(t, func(t *testing.T, v tds.Version) {
		r := startTables(t, v, 1)
		query(t, r.c, createCart)
		r.displace()
		handle := rpc(t, r.c, tds.ProcPrepare, prepareParams("", "INSERT #cart VALUES ('c')"))
		for range 2 {
			r.displace()
			rpc(t, r.c, tds.ProcExecute, intParam(nil, handle))
		}
		r.displace()
		expectTrue(t, r.c, "(SELECT COUNT(*) FROM #cart) = 4")
	})
}

func TestRollbackKeepsSavedTables(t *testing.T) {
	t.Parallel()
	eachManualCommit(t, virtualWith(func(t *testing.T, m manualCommit) {
		r := startTables(t, m.version, 1)
		c := m.connect(t, r.node)
		query(t, c, createCart)
		m.end(t, c, tds.TMCommit)
		query(t, c, "SELECT n FROM stock")
		r.displace() // the transaction has only read, so it is released before the save
		for _, read := range []string{"SELECT n FROM stock", "SELECT n / 0 FROM stock", "SELECT n FROM stock"} {
			if _, err := c.Query(read); err != nil { // the transaction is now open on a backend without the tables
				t.Fatal(err)
			}
			descriptor := c.Transaction
			query(t, c, "DELETE #cart")
			expectTrue(t, c, "@@ROWCOUNT = 2 AND @@TRANCOUNT = 1")
			if c.Transaction != descriptor {
				t.Errorf("the descriptor changed from %x to %x", descriptor, c.Transaction)
			}
			m.end(t, c, tds.TMRollback)
			expectTrue(t, c, cartIsIntact)
			r.displace()
		}
		query(t, c, "SELECT n FROM stock")
		m.end(t, c, tds.TMCommit)
		r.expectCounts(1, 4, 3)
	}))
}

func TestFailedRollbackToASavepointKeepsTheTables(t *testing.T) {
	t.Parallel()
	eachManualCommit(t, virtualWith(func(t *testing.T, m manualCommit) {
		r := startTables(t, m.version, 1)
		c := m.connect(t, r.node)
		query(t, c, createCart)
		m.end(t, c, tds.TMCommit)
		r.displace()
		query(t, c, "SELECT n FROM stock")
		if got := outcomeOf(t, c, m.version, "ROLLBACK TRAN missing"); !strings.Contains(got, "6401") {
			t.Errorf("the rollback has returned %s", got)
		}
		expectTrue(t, c, cartIsIntact)
	}))
}

func TestProcedureThatReadsTheErrorNumberGetsTheServers(t *testing.T) {
	inBothVersions(t, func(t *testing.T, v tds.Version) {
		r := startTables(t, v, 1)
		query(t, r.c, "CREATE PROCEDURE note @e int AS INSERT stock VALUES (@@ERROR + @e)")
		query(t, r.c, createCart)
		for range 2 { // by the second call, the node has read the procedure
			query(t, r.c, "EXEC note 0")
			pause(time.Second)
		}
		outcomeOf(t, r.c, v, "SELECT no_function(1) FROM #cart")
		r.timesOutInQueue(r.other, "SELECT 1", 5*time.Second)
		r.expectPinnedFor("other_state")
		query(t, r.c, "EXEC note @@ERROR")
		expectTrue(t, r.c, "EXISTS (SELECT * FROM stock WHERE n = 2 * 195)")
	})
}

func TestRestoreTakesFourRoundTripsAndASaveTwo(t *testing.T) {
	t.Parallel()
	eachManualCommit(t, virtualWith(func(t *testing.T, m manualCommit) {
		r := startTables(t, m.version, 1)
		c := m.connect(t, r.node)
		query(t, c, "SET NOCOUNT OFF SELECT n INTO #list FROM stock")
		m.end(t, c, tds.TMCommit)
		for range 2 {
			r.displace()
			query(t, c, "SELECT n FROM #list")
			m.end(t, c, tds.TMCommit)
		}
		r.displace()
		var mu sync.Mutex
		var seen []string
		r.server.SetRequestFault(sandbox.RequestFault{Match: func(text string) bool {
			mu.Lock()
			defer mu.Unlock()
			seen = append(seen, text)
			return false
		}})
		query(t, c, "SELECT n FROM #list")
		mu.Lock()
		sent := slices.Clone(seen)
		mu.Unlock()
		begins := slices.IndexFunc(sent, func(text string) bool { return strings.Contains(text, "CREATE TABLE") })
		if n := slices.Index(sent, "SELECT n FROM #list") - begins; n != 4 || begins > 1 { // a setup may precede it
			t.Errorf("the restore has sent %q", sent)
		}
		trips := r.trips.get("save_tables")
		m.end(t, c, tds.TMCommit)
		r.displace()
		if n := r.trips.get("save_tables") - trips; n != 1 {
			t.Errorf("unchanged tables were saved in %d round trips, apart from the revert", n)
		}
	}))
}

func TestUncommittedTablePins(t *testing.T) {
	t.Parallel()
	eachManualCommit(t, virtualWith(func(t *testing.T, m manualCommit) {
		r := startTables(t, m.version, 1)
		c := m.connect(t, r.node)
		query(t, c, createCart)
		pause(2 * idlepolicy.QuietHold)
		r.expectPinnedFor("transaction")
		m.end(t, c, tds.TMRollback)
		r.displace()
		expectTrue(t, c, "OBJECT_ID('tempdb..#cart') IS NULL")
	}))
}

func TestOwnBackendNeedsNoRestore(t *testing.T) {
	inBothVersions(t, func(t *testing.T, v tds.Version) {
		r := startTables(t, v, 1)
		query(t, r.c, createCart)
		pause(idlepolicy.QuietHold + time.Second)
		query(t, r.c, threeRows)
		r.expectCounts(1, 1, 0)
		if r.governor.Gauges.InUse() != 0 {
			t.Error("the originals of the saved tables pin the client")
		}
		expectTrue(t, r.c, "SCOPE_IDENTITY() = 20 AND @@IDENTITY = 20 AND "+cartIsIntact)
		r.expectCounts(1, 1, 0)
	})
}

func TestBusyClientKeepsItsConnectionUnlessOthersWait(t *testing.T) {
	inBothVersions(t, func(t *testing.T, v tds.Version) {
		r := startTables(t, v, 1)
		query(t, r.c, createCart)
		for range 10 {
			pause(30 * time.Second)
			expectTrue(t, r.c, cartIsIntact)
		}
		r.expectPinnedFor("busy")
		r.expectCounts(0, 0, 0)
		begun := time.Now()
		r.displace()
		if waited := time.Since(begun); waited > 2*idlepolicy.MinIdle {
			t.Errorf("the other client has waited for %v", waited)
		}
		for range 3 {
			pause(6 * time.Second)
			query(t, r.c, "SELECT 1")
		}
		query(t, r.c, "UPDATE #cart SET item = item")
		r.expectPinnedFor("busy: the client has not yet paused")
		pause(2 * idlepolicy.MinIdle) // the client is no longer busy, so it is saved although nothing waits
		r.expectCounts(1, 2, 1)
	})
}

func TestTablesThatStayPinned(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		text, reason string
		change       func(*setup)
	}{
		"raised":     {"SELECT 1", "disabled", pinningTables},
		"rowversion": {"CREATE TABLE #versions (v rowversion)", "unsupported", nil},
		"object ID":  {"SELECT OBJECT_ID('tempdb..#cart')", "client_use", nil},
		"other pin":  {"EXEC sp_getapplock 'job', 'Exclusive', 'Session'", "other_state", nil},
	} {
		t.Run(name, virtual(func(t *testing.T) {
			r := startTables(t, tds.V74, 1, func(o *setup) {
				if test.change != nil {
					test.change(o)
				}
			})
			query(t, r.c, createCart)
			query(t, r.c, test.text)
			r.timesOutInQueue(r.other, "SELECT 1", 5*time.Second)
			r.expectPinnedFor(test.reason)
			trips := r.trips.get("save_tables")
			pause(10 * time.Minute)
			if r.trips.get("save_tables") != trips {
				t.Error("the save was repeated, although the tables are unchanged")
			}
			expectTrue(t, r.c, cartIsIntact)
		}))
	}
}

func TestSelfCheckRunsOnce(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		r := startTables(t, tds.V74, 3)
		checks := r.server.SetRequestFault(sandbox.RequestFault{Match: func(text string) bool { return strings.Contains(text, "hierarchyid") }})
		clients := []*tdstest.Client{r.c, r.other}
		for _, c := range clients {
			query(t, c, createCart)
		}
		pause(idlepolicy.QuietHold + time.Second)
		r.expectCounts(2, 2, 0)
		if checks.Requests() != 1 {
			t.Errorf("%d self-checks for one login", checks.Requests())
		}
		query(t, r.connect(credentialsFor(tds.V71)), createCart)
		pause(idlepolicy.QuietHold + time.Second)
		r.expectCounts(3, 3, 0)
		if checks.Requests() != 2 {
			t.Errorf("%d self-checks for two TDS versions", checks.Requests())
		}
	})
}

func TestTableMemoryIsBoundedAndFreed(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		r := startTables(t, tds.V74, 1)
		memory := &r.srv.TableMemory
		memory.SetLimit(20 << 10)
		query(t, r.c, createCart+" SELECT REPLICATE('x', 4000) AS filler INTO #big FROM stock a, stock b")
		r.timesOutInQueue(r.other, "SELECT 1", 5*time.Second)
		r.expectPinnedFor("node_memory")
		memory.SetLimit(1 << 20)
		r.displace()
		expectFree := func(want bool) {
			t.Helper()
			synctest.Wait()
			memory.SetLimit(1)
			if memory.HasRoom() != want || (r.tableStats().Bytes.Load() == 0) != want {
				t.Errorf("the memory is free: %v, want %v; %d bytes are counted", memory.HasRoom(), want, r.tableStats().Bytes.Load())
			}
			memory.SetLimit(1 << 20)
		}
		expectFree(false)
		query(t, r.c, "DELETE #cart DELETE #big")
		expectFree(true)
		r.displace()
		expectFree(false)
		_ = r.c.Close()
		expectFree(true)
	})
}

func TestResetDiscardsSavedTables(t *testing.T) {
	inBothVersions(t, func(t *testing.T, v tds.Version) {
		for _, ownBackend := range []bool{false, true} {
			r := startTables(t, v, 1)
			query(t, r.c, createCart)
			if ownBackend {
				pause(idlepolicy.QuietHold + time.Second)
			} else {
				r.displace()
			}
			r.expectCounts(1, 1, 0)
			if err := r.c.Batch("SELECT 1 WHERE OBJECT_ID('tempdb..#cart') IS NULL", tds.StatusReset); err != nil {
				t.Fatal(err)
			}
			if response, err := r.c.Read(); err != nil || response.Rows != 1 {
				t.Errorf("the table has survived a reset: %v", err)
			}
			expectTrue(t, r.c, "OBJECT_ID('tempdb..#cart') IS NULL")
			r.expectCounts(0, 1, 0)
		}
	})
}
