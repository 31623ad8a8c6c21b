package session

import (
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/session/internal/unserved"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// eachPooling runs a test in both pooling modes.
func eachPooling(t *testing.T, run func(t *testing.T, s skipping)) {
	t.Helper()
	for name, mode := range map[string]func(*setup){"transaction": func(*setup) {}, "session": func(o *setup) { o.transaction = nil }} {
		t.Run(name, virtual(func(t *testing.T) {
			n, srv, _ := startPrepared(t, 1, mode)
			s := skipping{n, t, connectDirectly(t, srv)}
			query(t, s.direct, createStock)
			run(t, s)
		}))
	}
}

// timeOutInPause cancels a request after it has waited for a pause.
func (s skipping) timeOutInPause(c *tdstest.Client, send func() error) {
	s.t.Helper()
	s.srv.SetPauses([]Pause{{Kind: PauseUser, Name: credentials().Login.UserName}})
	defer s.srv.SetPauses(nil)
	s.setIgnoresErrors(true) // otherwise the pause refuses the request at once
	defer s.setIgnoresErrors(false)
	if err := send(); err != nil {
		s.t.Fatal(err)
	}
	testwait.Pause(s.t.Context(), unserved.BlameAfter+time.Millisecond)
	s.cancel(c)
}

func TestSkippedPrepareSkipsItsStatement(t *testing.T) {
	t.Parallel()
	eachPooling(t, func(t *testing.T, s skipping) {
		c := manualCommit{version: tds.V74}.connect(t, s.node)
		for _, text := range []string{readStock, addStock} {
			withMetadata := intParam(prepareParams("", text), 1)
			s.timeOutInPause(c, func() error { return c.RPC(tds.RPCHeader{ProcID: tds.ProcPrepare}, withMetadata, 0) })
			s.expectMarks(1)
			manualCommit{}.sendCommit(t, c)
			if text == readStock {
				expectOrdinaryCommit(t, c)
			} else {
				expectFailedCommit(t, c, "canceled")
			}
		}
	})
}

func TestNewWorkEndsTheMarkUnlessTheLastBeginLacksACommit(t *testing.T) {
	t.Parallel()
	eachPooling(t, func(t *testing.T, s skipping) {
		c := s.connect(credentials())
		for text, marks := range map[string]int{
			"IF @@TRANCOUNT > 0 COMMIT BEGIN TRAN " + addStock:                1,
			addStock + " BEGIN TRAN " + addStock:                              1,
			"BEGIN TRAN EXEC ('BEGIN TRAN " + addStock + " COMMIT')":          1,
			"BEGIN TRAN " + addStock + " COMMIT":                              0,
			"BEGIN TRAN " + addStock + " IF @@ERROR = 0 COMMIT ELSE ROLLBACK": 0,
		} {
			t.Log(text)
			s.timeOutPaused(c, text)
			query(t, c, readStock)
			s.expectMarks(1)
			testwait.Pause(t.Context(), unserved.GiveUpAfter)
			query(t, c, readStock)
			s.expectMarks(marks)
			query(t, c, "IF @@TRANCOUNT > 0 ROLLBACK")
		}
	})
}

func TestSkippedRequestsOwnResetKeepsTheMark(t *testing.T) {
	t.Parallel()
	eachPooling(t, func(t *testing.T, s skipping) {
		c := s.connect(credentials())
		s.timeOutInPause(c, func() error { return c.Batch("BEGIN TRAN "+addStock, tds.StatusReset) })
		expectRefused(t, c, addStock, "canceled")
		s.expectStored(0)
	})
}

// The skipped statement was to begin the transaction, so @@TRANCOUNT is 0 although the client must roll back.
func TestRollbackInABranchBeforeTheTransactionHasBegun(t *testing.T) {
	t.Parallel()
	eachPooling(t, func(t *testing.T, s skipping) {
		c := manualCommit{version: tds.V71, begin: "SET IMPLICIT_TRANSACTIONS ON"}.connect(t, s.node)
		s.timeOutInPause(c, func() error { return c.Batch(addStock, 0) })
		s.expectMarks(1)
		query(t, c, "IF @@TRANCOUNT > 0 BEGIN ROLLBACK TRAN PRINT 'undone' END")
		s.expectMarks(0)
		s.timeOutInPause(c, func() error { return c.Batch(addStock, 0) })
		expectRefused(t, c, "IF @@TRANCOUNT > 0 ROLLBACK ELSE BEGIN "+addStock+" COMMIT END", "canceled")
		s.expectStored(0)
	})
}

func TestTimeoutKeepsTheCommitModeThatTheClientHasSet(t *testing.T) {
	t.Parallel()
	const on, off, rollback = "SET IMPLICIT_TRANSACTIONS ON", "SET IMPLICIT_TRANSACTIONS OFF", "IF @@TRANCOUNT > 0 ROLLBACK"
	for name, tc := range map[string]struct {
		before, canceled string
		marks, stored    int
	}{
		"on":           {off, on, 0, 0},
		"with a write": {off, on + " " + addStock, 1, 0},
		"off":          {on, off, 0, 1},
		"on and off":   {off, on + " " + off, 0, 1},
		"conditional":  {off, "IF 1 = 0 " + on, 0, 1},
	} {
		t.Run(name, virtual(func(t *testing.T) {
			s := startSkipping(t)
			c := manualCommit{version: tds.V71, begin: tc.before}.connect(t, s.node)
			s.timeOut(c, tc.canceled)
			s.expectMarks(tc.marks)
			query(t, c, rollback)
			query(t, c, addStock)
			query(t, c, rollback)
			s.expectStored(tc.stored)
		}))
	}
}

// The server's report of a SET makes the node doubt all ON/OFF options, and a pinned client needs no read-back for a release.
func TestPinnedClientInAutocommitModeSurvivesASkippedRead(t *testing.T) {
	t.Parallel()
	for _, set := range []string{"SET NOCOUNT ON", "IF 1 = 0 SET IMPLICIT_TRANSACTIONS ON"} {
		t.Run(set, virtual(func(t *testing.T) {
			s := startSkipping(t)
			c := s.connect(credentials())
			query(t, c, "DECLARE walk CURSOR GLOBAL FOR "+readStock+" OPEN walk")
			query(t, c, set+" SELECT 1 UNION ALL SELECT 2 UNION ALL SELECT 3")
			if got := queryScalar(t, c, "SELECT CAST(@@ROWCOUNT AS nvarchar(9))"); got != "3" {
				t.Errorf("@@ROWCOUNT is %s, want 3", got)
			}
			s.timeOutPaused(c, readStock)
			s.pause(c) // in a transaction, the mark would outlast it
			s.expectMarks(0)
			query(t, c, addStock)
			s.expectStored(1)

			query(t, c, "SET IMPLICIT_TRANSACTIONS ON")
			s.timeOutPaused(c, readStock)
			s.expectMarks(1)
		}))
	}
}

// The #table pins the client, but its transaction is new, so the name cannot be that of a savepoint.
func TestNamedRollbackEndsTheMarkOfAPinnedClient(t *testing.T) {
	virtual(func(t *testing.T) {
		r := startTables(t, tds.V71, 1) // here the node's BEGIN is a batch, which a fault can delay
		query(t, r.c, "SET XACT_ABORT ON")
		query(t, r.c, createCart)
		query(t, r.c, "BEGIN TRANSACTION Sale")
		slowBegin := r.server.SetRequestFault(sandbox.RequestFault{Match: ofNode, Times: 1, Block: true})
		sendBatch(t, r.c, "WAITFOR DELAY '01:00:00' SELECT item FROM #cart")
		pause(2 * unserved.BlameAfter)
		slowBegin.Release()
		pause(time.Second)
		skipping{node: r.node, t: t}.cancel(r.c)
		r.expectMarks(1)
		query(t, r.c, "IF @@TRANCOUNT > 0 ROLLBACK TRANSACTION Sale")
		r.expectMarks(0)
	})(t)
}
