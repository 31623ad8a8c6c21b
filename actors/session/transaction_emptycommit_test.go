package session

import (
	"slices"
	"strings"
	"testing"

	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// expectOrdinaryCommit reads a response that reports a commit, and neither an error nor a rollback.
func expectOrdinaryCommit(t testing.TB, c *tdstest.Client) {
	t.Helper()
	hadDescriptor := c.Transaction != 0
	r, err := c.Read()
	done, _ := r.Done()
	if err != nil || len(r.Errors()) != 0 || done.Status != 0 || done.CurCmd == tds.CurCmdAbort {
		t.Fatalf("got %v, %+v, %v, want a successful commit", r.Errors(), done, err)
	}
	commits, rollbacks := len(r.EnvChanges(tds.EnvCommitTransaction)), len(r.EnvChanges(tds.EnvRollbackTransaction))
	if rollbacks != 0 || hadDescriptor && commits != 1 {
		t.Fatalf("the response reports %d commits and %d rollbacks, want one commit", commits, rollbacks)
	}
}

func expectFailedCommit(t testing.TB, c *tdstest.Client, cause string) {
	t.Helper()
	r, err := c.Read()
	done, _ := r.Done()
	if err != nil || !slices.Equal(errorNumbers(r), []int32{int32(refusal.IncompleteTransaction)}) || r.Errors()[0].Class != 16 ||
		!strings.Contains(r.Errors()[0].Text, cause) || done.Status != tds.DoneError {
		t.Fatalf("got %v, %+v, %v, want a failed commit that names %q", r.Errors(), done, err, cause)
	}
}

func (s skipping) checkEmptyCommit(c *tdstest.Client, m manualCommit, cause string) {
	s.t.Helper()
	before := c.Transaction
	m.sendCommit(s.t, c)
	expectFailedCommit(s.t, c, cause)
	if before != 0 && c.Transaction == before || (c.Transaction != 0) != (m.begin == "") {
		s.t.Fatalf("the driver's transaction was %d, and is %d", before, c.Transaction)
	}
	s.expectNextTransaction(c, m)
}

func TestCommitWithNothingToStoreKeepsTheClient(t *testing.T) {
	t.Parallel()
	eachSkip(t, func(s skipping, m manualCommit, skip func(*tdstest.Client, string), cause string) {
		c := s.reader(m)
		skip(c, "EXEC add_stock")
		s.checkEmptyCommit(c, m, cause)
	})
}

func TestCommitWithNothingToStoreChainsItsBeginUnderImplicitTransactions(t *testing.T) {
	t.Parallel()
	const implicit = "SET IMPLICIT_TRANSACTIONS ON"
	for name, m := range map[string]manualCommit{
		"request":  {version: tds.V74},
		"text":     {version: tds.V74, begin: implicit, next: " BEGIN TRANSACTION"},
		"text 7.1": {version: tds.V71, begin: "BEGIN TRANSACTION", next: " BEGIN TRANSACTION"},
	} {
		for state, read := range map[string]string{"released": readStock, "locked": lockStock} {
			t.Run(name+", "+state, virtual(func(t *testing.T) {
				s := startSkipping(t)
				c := m.connect(t, s.node)
				query(t, c, implicit)
				query(t, c, readStock)
				s.timeOut(c, addStock)
				query(t, c, read)
				before := c.Transaction
				m.sendCommit(t, c)
				expectFailedCommit(t, c, "canceled")
				if m.version == tds.V74 && (c.Transaction == 0 || c.Transaction == before) {
					t.Fatalf("the driver's transaction was %d, and is %d", before, c.Transaction)
				}
				s.expectMarks(0)

				query(t, s.direct, implicit)
				if m.begin == "" {
					mustBegin(t, s.direct)
				} else {
					query(t, s.direct, "BEGIN TRANSACTION")
				}
				const nested = "SELECT 1 WHERE @@TRANCOUNT = 2"
				if got, want := query(t, c, nested).Rows, query(t, s.direct, nested).Rows; got != want {
					t.Errorf("%s has %d rows, and %d on a direct connection", nested, got, want)
				}
				query(t, s.direct, "ROLLBACK SET IMPLICIT_TRANSACTIONS OFF")
				query(t, c, addStock)
				m.end(t, c, tds.TMRollback)
				query(t, c, addStock+" WHILE @@TRANCOUNT > 0 COMMIT")
				s.expectStored(1)
			}))
		}
	}
}

func TestCommitFailsWithIgnoresErrorsToo(t *testing.T) {
	t.Parallel()
	eachPoolingAndVersion(t, func(t *testing.T, s skipping, m manualCommit) {
		c := m.connect(t, s.node)
		s.timeOutPaused(c, addStock)
		s.setIgnoresErrors(true)
		m.sendCommit(t, c)
		expectFailedCommit(t, c, "canceled")
		s.expectNextTransaction(c, m)
	})
}

// Directly, the skipped statement would have begun the implicit transaction, so its COMMIT needs no guard.
func TestUnguardedCommitWithNothingToStoreKeepsTheClient(t *testing.T) {
	t.Parallel()
	eachPooling(t, func(t *testing.T, s skipping) {
		m := pausable["implicit 7.1"]
		c := m.connect(t, s.node)
		s.timeOutPaused(c, addStock)
		expectRefused(t, c, "COMMIT", "canceled")
		s.expectNextTransaction(c, m)
	})
}

// Microsoft's ODBC driver turns autocommit on with a commit that has no chained BEGIN, and stays in manual mode if that fails.
func TestCommitRequestWithoutAChainedBeginClosesOnlyForODBC(t *testing.T) {
	t.Parallel()
	eachPooling(t, func(t *testing.T, s skipping) {
		for _, library := range []string{"ODBC", ".Net SqlClient Data Provider"} {
			login := credentials()
			login.Login.CltIntName = library
			c := s.connect(login)
			mustBegin(t, c)
			s.timeOutPaused(c, addStock)
			mustSucceed(t, c.TransMgr(tds.TransMgr{Type: tds.TMCommit}))
			if library == "ODBC" {
				expectIncomplete(t, c, "canceled")
				continue
			}
			expectFailedCommit(t, c, "canceled")
			s.expectStored(0)
			query(t, c, addStock)
			s.expectStored(1)
		}
	})
}

func TestCommitWithNothingToStoreIsLogged(t *testing.T) {
	t.Parallel()
	eachPoolingAndVersion(t, func(t *testing.T, s skipping, m manualCommit) {
		log, c := s.captureLog(0, 0), m.connect(t, s.node)
		s.timeOutPaused(c, addStock)
		s.checkEmptyCommit(c, m, "")
		lines := slices.DeleteFunc(log.lines(), func(line string) bool { return !strings.Contains(line, "stored nothing") })
		if len(lines) != 1 {
			t.Fatalf("the log has %q, want one line for the commit", lines)
		}
		if logField(t, lines[0], "user") != credentials().Login.UserName || logField(t, lines[0], "id") == "0" || logField(t, lines[0], "client") == "" {
			t.Errorf("the line does not name the client: %s", lines[0])
		}
	})
}

// No token shows that a ROLLBACK has returned to a procedure's savepoint, so the session seems to have no transaction.
func TestLegacyCommitRollsBackWritesThatNoTokenShows(t *testing.T) {
	t.Parallel()
	const save, undo, commit = "EXEC saves", "ROLLBACK TRAN line", "IF @@TRANCOUNT > 0 COMMIT TRAN"
	const on, off = "SET IMPLICIT_TRANSACTIONS ON", "SET IMPLICIT_TRANSACTIONS OFF"
	for name, test := range map[string]struct {
		requests []string
		stored   int
	}{
		"savepoint":                   {[]string{addStock, save, undo}, 0},
		"savepoint, then a read":      {[]string{addStock, save, undo, readStock}, 0},
		"savepoint in one batch":      {[]string{addStock + " " + save + " " + undo}, 0},
		"nested commit":               {[]string{addStock, "BEGIN TRAN", save, undo, commit}, 0},
		"write after a commit":        {[]string{readStock, "COMMIT " + addStock + " " + save, undo}, 0},
		"write, then the option off":  {[]string{addStock + " " + off, on}, 0},
		"read":                        {[]string{readStock}, 0},
		"commit":                      {[]string{addStock, save, undo, commit, readStock}, 1},
		"commit after a write":        {[]string{addStock + " COMMIT"}, 1},
		"commit, then the option off": {[]string{addStock, commit + " " + off, on}, 1},
		"whole rollback":              {[]string{addStock, save, undo, "ROLLBACK", readStock}, 0},
		"write in autocommit":         {[]string{off, addStock, on}, 1},
	} {
		t.Run(name, virtual(func(t *testing.T) {
			n, srv, _ := startPrepared(t, 1, func(o *setup) { o.transaction = nil })
			s := skipping{n, t, connectDirectly(t, srv)}
			query(t, s.direct, createStock)
			query(t, s.direct, "CREATE PROCEDURE saves AS SET NOCOUNT ON SAVE TRAN line")
			c := pausable["implicit 7.1"].connect(t, n)
			for _, text := range test.requests {
				query(t, c, text)
			}
			s.timeOutPaused(c, addStock)
			expectRefused(t, c, commit, "canceled")
			query(t, c, commit)
			s.expectStored(test.stored)
		}))
	}
}
