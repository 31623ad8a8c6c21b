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

// The tests of this file send requests that may use #spare after a ROLLBACK, in a transaction that has written without it.

const (
	lateWrite     = "INSERT stock VALUES (9)"
	nothingStored = "NOT EXISTS (SELECT * FROM stock WHERE n = 9)"

	beforeCondition = "BEGIN TRY IF "
	afterCondition  = " RAISERROR('failed', 16, 1) END TRY BEGIN CATCH ROLLBACK INSERT #spare VALUES (2) END CATCH"
	handlerRuns     = beforeCondition + "1 = 1" + afterCondition
	handlerIdles    = beforeCondition + "1 = 0" + afterCondition
)

func expectErrors(t *testing.T, c *tdstest.Client, text string, want ...int32) {
	t.Helper()
	response, err := c.Query(text)
	if err != nil || !slices.Equal(errorNumbers(response), want) {
		t.Fatalf("%s: %v, %v; want %v", text, errorNumbers(response), err, want)
	}
}

func eachLateTransaction(t *testing.T, test func(*testing.T, manualCommit, func() *leftovers)) {
	t.Parallel()
	eachManualCommit(t, virtualWith(func(t *testing.T, m manualCommit) {
		test(t, m, func() *leftovers {
			l := startManualLeftovers(t, m)
			query(t, l.c, lateWrite)
			return l
		})
	}))
}

func TestBatchThatBeginsWithARollbackGetsItsTables(t *testing.T) {
	eachLateTransaction(t, func(t *testing.T, _ manualCommit, start func() *leftovers) {
		for earlier, text := range map[string]string{
			"BEGIN TRAN":        "ROLLBACK; UPDATE #spare SET n = 2",
			"DROP TABLE #spare": "SET NOCOUNT ON IF @@TRANCOUNT > 0 ROLLBACK IF OBJECT_ID('tempdb..#spare') IS NOT NULL UPDATE #spare SET n = 2",
			"DELETE #spare":     "ROLLBACK DECLARE @name char(6) = CHAR(35) + 'spare' EXEC ('UPDATE ' + @name + ' SET n = 2')",
		} {
			l := start()
			query(t, l.c, earlier)
			expectErrors(t, l.c, text)
			query(t, l.c, "IF @@TRANCOUNT > 0 COMMIT")
			l.displace()
			expectTrue(t, l.c, "(SELECT SUM(n) FROM #spare) = 2 AND "+nothingStored+" AND "+cartIsIntact)
		}
	})
}

func TestCommitFailsIfALeadingRollbackHasNotCompiled(t *testing.T) {
	eachLateTransaction(t, func(t *testing.T, _ manualCommit, start func() *leftovers) {
		l := start()
		expectErrors(t, l.c, "ROLLBACK SELECT * FROM #spare WHERE WHERE", 156)
		expectErrors(t, l.c, "IF @@TRANCOUNT > 0 COMMIT TRAN", int32(refusal.IncompleteTransaction))
		expectTrue(t, l.c, "EXISTS (SELECT * FROM #spare) AND "+nothingStored)
	})
}

func TestCursorIsOpenedInTheBatchOfARollback(t *testing.T) {
	eachLateTransaction(t, func(t *testing.T, _ manualCommit, start func() *leftovers) {
		const declare = "DECLARE k CURSOR FOR SELECT n FROM #spare"
		l := start()
		query(t, l.c, declare)
		expectErrors(t, l.c, "ROLLBACK OPEN k FETCH k")
		expectTrue(t, l.c, "@@FETCH_STATUS = 0")

		l = start()
		query(t, l.c, declare)
		expectErrors(t, l.c, "PRINT 1 ROLLBACK OPEN k", int32(refusal.ValueLost))

		l = start() // a cursor on another table
		query(t, l.c, "DECLARE k CURSOR FOR SELECT n FROM stock")
		query(t, l.c, "DELETE #spare")
		expectErrors(t, l.c, "PRINT 1 ROLLBACK OPEN k")
	})
}

func TestRequestsThatDoNotRollBackAreServed(t *testing.T) {
	eachLateTransaction(t, func(t *testing.T, m manualCommit, start func() *leftovers) {
		for _, text := range []string{handlerIdles, "DECLARE @name sysname = 'stock' IF OBJECT_ID(@name) IS NULL ROLLBACK", built("PRINT 1")} {
			l := start()
			expectErrors(t, l.c, text)
			m.end(t, l.c, tds.TMCommit)
			expectTrue(t, l.c, "(SELECT SUM(n) FROM #spare) = 1 AND NOT "+nothingStored)
		}
	})
}

func TestErrorHandlerOfAnotherClientIsExpected(t *testing.T) {
	t.Parallel()
	eachManualCommit(t, virtualWith(func(t *testing.T, m manualCommit) {
		l := startManualLeftovers(t, m)
		first := m.connect(t, l.node)
		query(t, first, "CREATE TABLE #spare (n int)")
		query(t, first, handlerIdles)
		m.end(t, first, tds.TMRollback)
		query(t, l.c, lateWrite)
		expectErrors(t, l.c, handlerRuns)
		expectTrue(t, l.c, "(SELECT SUM(n) FROM #spare) = 3 AND "+nothingStored)
	}))
}

func TestUnexpectedErrorHandlerFailsOnlyOnce(t *testing.T) {
	eachLateTransaction(t, func(t *testing.T, _ manualCommit, start func() *leftovers) {
		l := start()
		expectErrors(t, l.c, handlerRuns, int32(refusal.ValueLost), 208)
		pause(time.Second)
		l.displace()
		query(t, l.c, "BEGIN TRAN "+lateWrite)
		expectErrors(t, l.c, handlerRuns)
		expectTrue(t, l.c, "(SELECT SUM(n) FROM #spare) = 3 AND "+nothingStored)
	})
}

func TestCommitFailsAfterATableWasMissed(t *testing.T) {
	eachLateTransaction(t, func(t *testing.T, _ manualCommit, start func() *leftovers) {
		l := start()
		query(t, l.c, "SAVE TRAN mark")
		expectErrors(t, l.c, "ROLLBACK TRAN mark INSERT stock SELECT n FROM #spare", int32(refusal.ValueLost), 208)
		expectErrors(t, l.c, "IF @@TRANCOUNT > 0 COMMIT TRAN", int32(refusal.IncompleteTransaction))
		expectTrue(t, l.c, "EXISTS (SELECT * FROM #spare) AND "+nothingStored)
	})
}

func TestOwnMissingTableLeavesTheTransactionComplete(t *testing.T) {
	eachLateTransaction(t, func(t *testing.T, m manualCommit, start func() *leftovers) {
		l := start()
		expectErrors(t, l.c, "IF 1 = 0 ROLLBACK DELETE #spare DELETE #spare2", 208)
		query(t, l.c, "DROP TABLE #spare")
		expectErrors(t, l.c, "IF 1 = 0 ROLLBACK DELETE #spare", 208)
		m.end(t, l.c, tds.TMCommit)
		expectTrue(t, l.c, "NOT "+nothingStored)
	})
}

func TestSkippedUseAfterARollbackSucceedsWhenItIsRepeated(t *testing.T) {
	eachLateTransaction(t, func(t *testing.T, m manualCommit, start func() *leftovers) {
		const text = "IF 1 = 0 ROLLBACK IF OBJECT_ID('tempdb..#spare') IS NULL DELETE stock"
		l := start()
		expectErrors(t, l.c, text, int32(refusal.ValueLost))
		m.end(t, l.c, tds.TMRollback)
		l.displace()
		query(t, l.c, lateWrite)
		expectErrors(t, l.c, text)
	})
}

// computed returns a batch that runs SQL which the node cannot read.
func computed(sql string) string {
	text := []byte(sql)
	slices.Reverse(text)
	return "DECLARE @q varchar(200) = REVERSE('" + strings.ReplaceAll(string(text), "'", "''") + "') EXEC (@q)"
}

// built returns a batch that assembles SQL from literals, which the node can read.
func built(sql string) string {
	return "DECLARE @q varchar(200) = '" + strings.ReplaceAll(sql, "'", "''") + "' IF 1 = 1 SET @q = @q + ' PRINT 2' EXEC (@q)"
}

const missesSilently = "SET NOCOUNT ON IF 1 = 1 ROLLBACK BEGIN TRAN IF OBJECT_ID('tempdb..' + CHAR(35) + 'spare') IS NULL DELETE stock"

func TestHiddenUseAfterARollbackIsSkippedOnce(t *testing.T) {
	eachLateTransaction(t, func(t *testing.T, m manualCommit, start func() *leftovers) {
		for _, text := range []string{computed(missesSilently), built(missesSilently), missesSilently} {
			l := start()
			expectErrors(t, l.c, text, int32(refusal.ValueLost))
			m.end(t, l.c, tds.TMRollback)
			l.displace()
			query(t, l.c, lateWrite)
			if response, err := l.c.Query(text); err != nil || slices.Contains(errorNumbers(response), int32(refusal.ValueLost)) {
				t.Fatalf("the second attempt: %v, %v", errorNumbers(response), err)
			}
			expectTrue(t, l.c, "EXISTS (SELECT * FROM stock) AND "+nothingStored)
		}
	})
}

func TestComputedSQLOfAnotherClientIsExpected(t *testing.T) {
	t.Parallel()
	eachManualCommit(t, virtualWith(func(t *testing.T, m manualCommit) {
		l := startManualLeftovers(t, m)
		withoutTables := l.connect(credentialsFor(m.version))
		query(t, withoutTables, computed("PRINT 1"))
		_ = withoutTables.Close() // it is pinned
		query(t, l.c, lateWrite)
		expectErrors(t, l.c, computed("PRINT 1")+" IF OBJECT_ID('tempdb..#spare') IS NULL DELETE stock")
		m.end(t, l.c, tds.TMCommit)
		expectTrue(t, l.c, "(SELECT SUM(n) FROM #spare) = 1 AND NOT "+nothingStored)
	}))
}

// commitsWrongly stores a wrong result if its ROLLBACK removes #spare.
const commitsWrongly = missesSilently + " IF @@TRANCOUNT > 0 COMMIT"

// longComment makes a batch too long for the node's buffer.
var longComment = "/*" + strings.Repeat(" ", 100_000) + "*/ "

// eachRecentCode calls test with a request that runs the given code, which the node has not read, or has read in an earlier version.
func eachRecentCode(t *testing.T, code string, test func(t *testing.T, m manualCommit, l *leftovers, request string)) {
	t.Parallel()
	for name, c := range map[string]struct{ before, deployment, request string }{
		"new procedure":      {"", "CREATE PROCEDURE deployed AS " + code, "EXEC deployed"},
		"altered procedure":  {"", "ALTER PROCEDURE known AS " + code, "EXEC known"},
		"after a late use":   {"SELECT * FROM #spare, #cart, #list, #notes", "ALTER PROCEDURE known AS " + code, "EXEC known"},
		"with DDL":           {"", "ALTER PROCEDURE known AS " + code, "CREATE TABLE other (n int) EXEC known"},
		"long batch":         {"", "PRINT 1", longComment + code},
		"call in long batch": {"", "ALTER PROCEDURE known AS " + code, longComment + "EXEC known"},
	} {
		t.Run(name, func(t *testing.T) {
			eachManualCommit(t, virtualWith(func(t *testing.T, m manualCommit) {
				l := startManualLeftovers(t, m)
				direct := connectDirectly(t, l.server)
				query(t, direct, "CREATE PROCEDURE known AS PRINT 1")
				pause(3 * time.Second)
				query(t, l.c, "EXEC known")
				m.end(t, l.c, tds.TMCommit)
				pause(time.Second)
				l.displace()
				query(t, direct, c.deployment)
				query(t, l.c, lateWrite)
				if c.before != "" {
					query(t, l.c, c.before)
				}
				test(t, m, l, c.request)
			}))
		})
	}
}

func TestHiddenUseInRecentCodeIsSkipped(t *testing.T) {
	eachRecentCode(t, commitsWrongly, func(t *testing.T, _ manualCommit, l *leftovers, request string) {
		if response, err := l.c.Query(request); err != nil || !slices.Equal(errorNumbers(response), []int32{int32(refusal.ValueLost)}) {
			t.Errorf("%v, %v", errorNumbers(response), err)
		}
		expectErrors(t, l.c, lateWrite, int32(refusal.IncompleteTransaction))
		query(t, l.c, "ROLLBACK")
		expectTrue(t, l.c, "EXISTS (SELECT * FROM stock) AND EXISTS (SELECT * FROM #spare)")
	})
}

func TestHarmlessRecentCodeIsServed(t *testing.T) {
	eachRecentCode(t, "INSERT stock VALUES (77) IF @@ERROR <> 0 ROLLBACK", func(t *testing.T, m manualCommit, l *leftovers, request string) {
		query(t, l.c, request)
		m.end(t, l.c, tds.TMCommit)
		expectTrue(t, l.c, "EXISTS (SELECT * FROM stock WHERE n = 77) AND NOT "+nothingStored)
	})
}

func TestRecentCodeIsSkippedOnceIfItCannotBeRead(t *testing.T) {
	t.Parallel()
	eachManualCommit(t, virtualWith(func(t *testing.T, m manualCommit) {
		l := startManualLeftovers(t, m)
		query(t, connectDirectly(t, l.server), "ALTER PROCEDURE restock AS "+commitsWrongly)
		query(t, l.c, lateWrite)
		readsCatalog := func(text string) bool { return strings.Contains(text, "modify_date") }
		l.server.SetRequestFault(sandbox.RequestFault{Match: readsCatalog, Error: 50000})
		expectErrors(t, l.c, "EXEC restock", int32(refusal.ValueLost))
		m.end(t, l.c, tds.TMRollback)
		query(t, l.c, lateWrite)
		if response, err := l.c.Query("EXEC restock"); err != nil || slices.Contains(errorNumbers(response), int32(refusal.ValueLost)) {
			t.Fatalf("the second attempt: %v, %v", errorNumbers(response), err)
		}
		expectTrue(t, l.c, "EXISTS (SELECT * FROM stock) AND "+nothingStored)
	}))
}

func TestUncommittedCodeOfAnotherClientIsExpected(t *testing.T) {
	t.Parallel()
	eachManualCommit(t, virtualWith(func(t *testing.T, m manualCommit) {
		l := startManualLeftovers(t, m)
		defineAndCall := func(c *tdstest.Client) {
			for _, text := range []string{lateWrite, "CREATE PROCEDURE own AS PRINT 1", "EXEC own"} {
				query(t, c, text)
			}
			m.end(t, c, tds.TMRollback)
		}
		withoutTables := m.connect(t, l.node)
		defineAndCall(withoutTables)
		_ = withoutTables.Close() // it is pinned
		defineAndCall(l.c)
	}))
}

func TestRequestThatGetsAllTablesMayRollBack(t *testing.T) {
	eachLateTransaction(t, func(t *testing.T, _ manualCommit, start func() *leftovers) {
		l := start()
		expectErrors(t, l.c, "CREATE TABLE other (n int) ROLLBACK")
		expectTrue(t, l.c, "EXISTS (SELECT * FROM #spare) AND "+nothingStored)
	})
}
