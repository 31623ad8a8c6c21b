package session

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/analysis/storedcode"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// uncommonFailure is a plain read whose error the node cannot raise.
const uncommonFailure = "SELECT no_function(n) FROM stock"

// eachCommitMode is eachManualCommit in virtual time, and adds autocommit.
func eachCommitMode(t *testing.T, run func(*testing.T, manualCommit)) {
	if testing.Short() {
		t.Run("implicit 7.1", virtual(func(t *testing.T) { run(t, manualCommit{version: tds.V71, begin: "SET IMPLICIT_TRANSACTIONS ON"}) }))
	} else {
		eachManualCommit(t, virtualWith(run))
	}
	t.Run("autocommit", virtual(func(t *testing.T) { run(t, manualCommit{version: tds.V74, begin: "SELECT 1"}) }))
}

// expectFirstRead checks an application's first read of @@ERROR, after each way in which saved tables remove the server's.
func expectFirstRead(t *testing.T, failure, read string) {
	for way, savedFirst := range map[string]bool{"save": false, "restore": true} {
		t.Run(way, func(t *testing.T) {
			eachCommitMode(t, func(t *testing.T, m manualCommit) {
				r := startTables(t, m.version, 1)
				_, twin, _ := startPrepared(t, 1)
				query(t, connectDirectly(t, twin), createStock)
				for _, admin := range []*tdstest.Client{connectDirectly(t, r.server), connectDirectly(t, twin)} {
					query(t, admin, "CREATE PROCEDURE note AS INSERT #cart VALUES (@@ERROR)")
				}
				pause(time.Second)
				login := credentials()
				login.Login.Version = m.version
				c, direct := m.connect(t, r.node), dial(t, twin.Addr().String())
				if err := direct.Connect(login); err != nil {
					t.Fatal(err)
				}
				if m.begin == "" {
					mustBegin(t, direct)
				} else {
					query(t, direct, m.begin)
				}
				compare := func(text string) {
					t.Helper()
					if got, want := outcomeOf(t, c, m.version, text), outcomeOf(t, direct, m.version, text); got != want {
						t.Fatalf("%s: got %s, want %s", text, got, want)
					}
				}
				compare(createCart)
				m.end(t, c, tds.TMCommit)
				m.end(t, direct, tds.TMCommit)
				if savedFirst {
					r.displace()
				}
				compare(failure)
				if !savedFirst {
					r.displace()
				}
				compare(read)
				compare("SELECT @@ERROR, @@TRANCOUNT, @@IDENTITY, @@OPTIONS, * FROM #cart")
				r.expectCounts(0, 1, 1)
			})
		})
	}
}

func TestAnyErrorIsReadInTheTextOfARequestWithSavedTables(t *testing.T) {
	t.Parallel()
	for name, read := range map[string]string{
		"WHILE":          "WHILE @@ERROR <> 0 INSERT #cart VALUES ('once')",
		"ORDER BY":       "SELECT @@ERROR, @@ROWCOUNT, id FROM #cart ORDER BY @@ERROR * id DESC",
		"PARTITION BY":   "SELECT @@ERROR, ROW_NUMBER() OVER (PARTITION BY @@ERROR ORDER BY id) FROM #cart",
		"TRY":            "BEGIN TRY INSERT #cart VALUES (@@ERROR) SELECT 1 / 0 END TRY BEGIN CATCH SELECT @@ERROR END CATCH",
		"EXEC":           "EXEC ('SELECT @@ERROR, ''x'' FROM #cart SELECT @@ERROR')",
		"sp_executesql":  "EXEC sp_executesql N'INSERT #cart VALUES (@@ERROR)'",
		"table variable": "DECLARE @t TABLE (e int) INSERT @t VALUES (@@ERROR) SELECT e FROM @t, #cart",
		"cursor":         "DECLARE c CURSOR LOCAL FOR SELECT @@ERROR FROM #cart OPEN c FETCH c",
		"label":          "again: INSERT #cart VALUES (@@ERROR) IF @@IDENTITY < 5 GOTO again",
		"ambiguous end":  "SELECT @@ERROR FROM #cart WHERE id = 1 (SELECT @@ERROR)",
	} {
		t.Run(name, func(t *testing.T) { expectFirstRead(t, uncommonFailure, read) })
	}
}

func TestUsualErrorsAreReadInAProcedureWithSavedTables(t *testing.T) {
	t.Parallel()
	for _, failure := range []string{"SELECT n / 0 FROM stock", "SELECT * FROM missing", "SELECT missing FROM stock"} {
		t.Run(failure, func(t *testing.T) { expectFirstRead(t, failure, "EXEC note") })
	}
}

func TestMarkerServesPreparedStatementsOnlyOnce(t *testing.T) {
	t.Parallel()
	const text = "BEGIN TRY SELECT @@ERROR END TRY BEGIN CATCH END CATCH"
	for form := range readForms {
		t.Run(fmt.Sprint("form ", form), virtual(func(t *testing.T) {
			n, srv, _ := startPrepared(t, 1)
			var results [2][]string
			for i, c := range []*tdstest.Client{connectDirectly(t, srv), n.connect(credentials())} {
				v := valueReader{t, c, map[string]int32{text: rpc(t, c, tds.ProcPrepare, prepareParams("", text))}}
				v.leave("SELECT no_function(1)")
				pause(2 * time.Minute)
				results[i] = slices.Concat(v.read(text, form), v.read(text, 3))
			}
			if !slices.Equal(results[1], results[0]) {
				t.Errorf("got %q, want %q", results[1], results[0])
			}
		}))
	}
}

// The server's numbers are compared, so the test fails if one of the node's statements fails in another way.
func TestUsualErrorsAreRaisedAgainForAProcedure(t *testing.T) {
	t.Parallel()
	for failure, number := range map[string]int{
		"SELECT 1 +": 102, "SELECT 'x": 105, "SELECT @x": 137, "SELECT FROM t": 156, "SELECT a FROM t, u": 209, "SELECT CAST(300 AS tinyint)": 220,
		"SELECT CAST('x' AS datetime)": 241, "SELECT CAST('x' AS int)": 245, "SELECT (SELECT 1 UNION SELECT 2)": 512,
		"DECLARE @k TABLE (a int NOT NULL) INSERT @k SELECT NULL": 515, "DECLARE @k TABLE (a int CHECK (a > 1)) INSERT @k SELECT 1": 547,
		"INSERT t (a) VALUES (1), (1) CREATE UNIQUE INDEX i ON u (a) INSERT u (a) SELECT a FROM t": 2601,
		"DECLARE @k TABLE (a int UNIQUE) INSERT @k VALUES (2), (2)":                                2627,
		"EXEC missing": 2812, "DROP TABLE missing": 3701, "SELECT x.a FROM t": 4104, "SELECT CAST('x' AS numeric)": 8114,
		"SELECT 2147483647 + 1": 8115, "INSERT texts VALUES (REPLICATE('x', 100))": 2628,
		"RAISERROR(15009, 16, 1, 'a', 'b')": 15009, "RAISERROR('x', 16, 1)": 50000, "THROW 60000, 'x', 1": 60000,
	} {
		t.Run(failure, virtual(func(t *testing.T) {
			if got, want := mustValueOrLost(t, afterSteps(t, []string{failure}), "EXEC last_count"), fmt.Sprint("0/", number); got != want {
				t.Errorf("got %s, want %s", got, want)
			}
		}))
	}
}

func TestConcatenatedSQLSeesAnErrorInATransaction(t *testing.T) {
	t.Parallel()
	eachManualCommit(t, virtualWith(func(t *testing.T, m manualCommit) {
		n, srv, _ := startPrepared(t, 1)
		direct := connectDirectly(t, srv)
		query(t, direct, "CREATE TABLE orders (id int PRIMARY KEY)")
		c := m.connect(t, n)
		query(t, c, "INSERT orders VALUES (1)")
		if got := outcomeOf(t, c, m.version, "INSERT orders VALUES (1)"); !strings.Contains(got, "2627") {
			t.Fatalf("the second insert: %s", got)
		}
		query(t, c, "EXEC ('IF @@ERROR <> 0 DELETE orders ' + 'ELSE PRINT 1')")
		m.end(t, c, tds.TMCommit)
		expectTrue(t, direct, "NOT EXISTS (SELECT 1 FROM orders)")
	}))
}

// In a pool of one, the other client or the lookup of the new procedure takes the connection that has the error.
func TestUsualErrorIsRaisedAgainForUnknownCode(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		option   string
		displace bool
	}{
		"new":       {},
		"encrypted": {option: "WITH ENCRYPTION", displace: true},
	} {
		t.Run(name, func(t *testing.T) {
			eachCommitMode(t, func(t *testing.T, m manualCommit) {
				r := startTables(t, m.version, 1)
				c := m.connect(t, r.node)
				query(t, c, readStock)
				pause(time.Second)
				query(t, r.other, "CREATE PROCEDURE note "+tc.option+" AS INSERT stock VALUES (@@ERROR)")
				expectServerError(t, c, "SELECT n / 0 FROM stock", 8134)
				if tc.displace {
					query(t, r.other, "SELECT 1")
				}
				query(t, c, "EXEC note")
				expectTrue(t, c, "EXISTS (SELECT * FROM stock WHERE n = 8134)")
			})
		})
	}
}

func TestUnknownCodeRunsIfItsErrorCannotBeRaisedAgain(t *testing.T) {
	t.Parallel()
	for name, failing := range map[string]string{"first read": "CONCAT(@@TRANCOUNT", "wrong number": "EXEC (N'SET"} {
		t.Run(name, virtual(func(t *testing.T) {
			e := startErring(t, 1, func(o *setup) { o.transaction.StoredCode = new(storedcode.Library) })
			direct := connectDirectly(t, e.srv)
			query(t, direct, createStock)
			query(t, direct, "CREATE PROCEDURE add_seven WITH ENCRYPTION AS INSERT stock VALUES (7)")
			all := e.clients(2)
			expectServerError(t, all[0], "SELECT n / 0 FROM stock", 8134)
			query(t, all[1], "SELECT 1")
			e.fail(failBatches(failing))
			query(t, all[0], "EXEC add_seven")
			if e.failed.Load() == 0 {
				t.Error("the node has not tried to raise the error")
			}
			expectTrue(t, all[0], "(SELECT COUNT(*) FROM stock WHERE n = 7) = 1")
		}))
	}
}
