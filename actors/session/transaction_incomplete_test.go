package session

import (
	"cmp"
	"slices"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/internal/unserved"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

const (
	readStock = "SELECT n FROM stock"
	lockStock = readStock + " WITH (UPDLOCK)"
)

// skipping is a pool of one connection, in which requests can be skipped.
type skipping struct {
	*node
	t      *testing.T
	direct *tdstest.Client
}

// startSkipping starts a node whose extended waits end with queue_timeout.
func startSkipping(t *testing.T, change ...func(*setup)) skipping {
	t.Helper()
	n, srv, _ := startPrepared(t, 1, append(change, func(o *setup) { o.transaction.ExtensionLimit = time.Nanosecond })...)
	s := skipping{n, t, connectDirectly(t, srv)}
	query(t, s.direct, createStock)
	query(t, s.direct, "CREATE PROCEDURE browse_stock AS "+readStock)
	query(t, s.direct, "CREATE PROCEDURE add_stock AS "+addStock)
	query(t, s.direct, "CREATE PROCEDURE lock_stock AS "+lockStock)
	query(t, s.direct, "CREATE PROCEDURE lock_and_add_stock AS "+lockStock+" "+addStock)
	query(t, s.direct, "CREATE VIEW locked_stock AS SELECT n FROM stock WITH (UPDLOCK)")
	testwait.Pause(t.Context(), 50*time.Millisecond) // the node does not trust the date of code that has only just changed
	return s
}

// reader returns a client whose transaction has read.
func (s skipping) reader(m manualCommit) *tdstest.Client {
	s.t.Helper()
	c := m.connect(s.t, s.node)
	query(s.t, c, readStock)
	return c
}

// refuse lets a request wait until it is refused.
func (s skipping) refuse(c *tdstest.Client, text string) {
	s.t.Helper()
	defer s.occupy()()
	s.timesOutInQueue(c, text, time.Millisecond)
}

// cancelAfter cancels a request that has waited in the queue.
func (s skipping) cancelAfter(c *tdstest.Client, text string, d time.Duration) {
	s.t.Helper()
	defer s.occupy()()
	s.enqueue(c, text, d)
	s.cancel(c)
}

func (s skipping) timeOut(c *tdstest.Client, text string) {
	s.t.Helper()
	s.cancelAfter(c, text, unserved.BlameAfter+time.Millisecond)
}

func (s skipping) enqueue(c *tdstest.Client, text string, d time.Duration) {
	s.t.Helper()
	sendBatch(s.t, c, text)
	eventually(s.t, "the request waits", func() bool {
		_, waiting := s.srv.Find("", 0, 1, func(i Info) bool { return i.Request == "waiting" })
		return waiting == 1
	})
	testwait.Pause(s.t.Context(), d)
}

func (s skipping) cancel(c *tdstest.Client) {
	s.t.Helper()
	if err := c.Attention(); err != nil {
		s.t.Fatal(err)
	}
	for readDoneStatuses(s.t, c, 1)[0]&tds.DoneAttention == 0 {
	}
}

func (n *node) expectMarks(want int) {
	n.t.Helper()
	n.awaitProbes()
	if _, got := n.srv.Find("", 0, 1, func(i Info) bool { return i.IncompleteTx }); got != want {
		n.t.Fatalf("%d transactions are incomplete, want %d", got, want)
	}
}

// expectStored checks how many calls of addStock were committed.
func (s skipping) expectStored(calls int) {
	s.t.Helper()
	expectTrue(s.t, s.direct, "(SELECT MIN(n) FROM stock) = "+[]string{"1", "11"}[calls])
}

func expectIncomplete(t *testing.T, c *tdstest.Client, cause string) {
	t.Helper()
	r, err := c.Read()
	if err != nil || !slices.Equal(errorNumbers(r), []int32{int32(refusal.IncompleteTransaction)}) || !strings.Contains(r.Errors()[0].Text, cause) {
		t.Fatalf("got %v, %v, want an incomplete transaction that names %q", r.Errors(), err, cause)
	}
	expectClosed(t, c)
}

// expectRefused sends a request that the client's mark refuses without closing the connection.
func expectRefused(t *testing.T, c *tdstest.Client, text, cause string) {
	t.Helper()
	sendBatch(t, c, text)
	expectFailedCommit(t, c, cause)
}

// eachSkip runs a test with both ways to skip a request. cause is a part of the error that names it.
func eachSkip(t *testing.T, run func(s skipping, m manualCommit, skip func(*tdstest.Client, string), cause string)) {
	t.Run("refused", func(t *testing.T) {
		eachManualCommit(t, virtualWith(func(t *testing.T, m manualCommit) {
			s := startSkipping(t)
			run(s, m, s.refuse, "error 50004")
		}))
	})
	t.Run("timed out", func(t *testing.T) {
		eachManualCommit(t, virtualWith(func(t *testing.T, m manualCommit) {
			s := startSkipping(t)
			run(s, m, s.timeOut, "canceled")
		}))
	})
}

func TestRollbackAfterASkippedWriteKeepsTheClient(t *testing.T) {
	t.Parallel()
	eachSkip(t, func(s skipping, m manualCommit, skip func(*tdstest.Client, string), _ string) {
		t, c := s.t, s.reader(m)
		skip(c, addStock)
		s.expectMarks(1)
		query(t, c, readStock)
		query(t, c, "EXEC browse_stock")
		query(t, c, "EXEC sp_datatype_info 4")
		s.occupy()() // the transaction is still released
		rpc(t, c, tds.ProcUnprepare, intParam(nil, rpc(t, c, tds.ProcPrepare, prepareParams("@a int", "UPDATE stock SET n = @a"))))
		s.expectMarks(1)
		m.end(t, c, tds.TMRollback)
		s.expectMarks(0)
		query(t, c, addStock)
		m.end(t, c, tds.TMCommit)
		s.expectStored(1)
	})
}

func TestIncompleteTransactionStoresNothing(t *testing.T) {
	t.Parallel()
	eachSkip(t, func(s skipping, m manualCommit, skip func(*tdstest.Client, string), cause string) {
		c := s.reader(m)
		for _, next := range []string{
			"UPDATE stock SET n = 5", "EXEC add_stock", "IF 1 = 0 ROLLBACK EXEC add_stock", "SAVE TRAN s", lockStock + " " + addStock,
			"EXEC lock_and_add_stock", lockStock + " EXEC add_stock", addStock + strings.Repeat(" ", 1<<16),
		} {
			query(s.t, c, readStock)
			skip(c, addStock)
			expectRefused(s.t, c, next, cause)
			expectRefused(s.t, c, addStock, cause) // it is no longer the only skipped request
			m.sendCommit(s.t, c)
			expectFailedCommit(s.t, c, cause)
		}
		for _, next := range []string{"IF @@TRANCOUNT > 0 COMMIT " + readStock, "IF 1 = 0 ROLLBACK ELSE COMMIT", addStock + " COMMIT BEGIN TRAN"} {
			c := s.reader(m)
			skip(c, addStock)
			sendBatch(s.t, c, next)
			expectIncomplete(s.t, c, cause)
		}
		s.expectStored(0)
	})
}

func TestCommitSucceedsOnlyAfterASkippedRead(t *testing.T) {
	t.Parallel()
	eachSkip(t, func(s skipping, m manualCommit, skip func(*tdstest.Client, string), cause string) {
		c := s.reader(m)
		query(s.t, c, "EXEC browse_stock")
		query(s.t, c, "EXEC lock_stock")
		query(s.t, c, "SELECT n FROM locked_stock")
		s.awaitExplanation(s.t, "lock from a hint")
		m.end(s.t, c, tds.TMRollback)
		for text, reads := range map[string]bool{
			readStock: true, "EXEC browse_stock": true, lockStock: true, "SELECT n FROM locked_stock": true, "EXEC lock_stock": true,
			"SELECT n INTO #t FROM stock": true, "SELECT n INTO ##t FROM stock": true, "EXEC sp_getapplock 'a', 'Shared'": true,
			"DECLARE c CURSOR FOR " + readStock: true,
			"EXEC add_stock":                    false, lockStock + " " + addStock: false, lockStock + " EXEC add_stock": false, "EXEC lock_and_add_stock": false,
			"EXEC missing": false, "SAVE TRAN s": false,
		} {
			query(s.t, c, readStock)
			s.t.Log(text)
			skip(c, text)
			s.expectMarks(1)
			m.sendCommit(s.t, c)
			if reads {
				expectOrdinaryCommit(s.t, c)
				s.expectMarks(1)
				s.pause(c)
			} else {
				expectFailedCommit(s.t, c, cause)
			}
			s.expectMarks(0)
		}
	})
}

func TestWhichRollbacksClearTheMark(t *testing.T) { inVirtualTime(t, testWhichRollbacksClearTheMark) }

func testWhichRollbacksClearTheMark(t *testing.T) {
	for _, version := range []tds.Version{tds.V71, tds.V74} {
		s := startSkipping(t)
		for text, marks := range map[string]int{
			"ROLLBACK": 0, "ROLLBACK WORK;": 0, "IF @@TRANCOUNT > 0 ROLLBACK TRAN": 0, "IF @@TRANCOUNT > 0 ROLLBACK BEGIN TRANSACTION": 0,
			"ROLLBACK TRAN Edit": 0, "IF @@TRANCOUNT > 0 ROLLBACK TRANSACTION [Edit]": 0, "IF XACT_STATE() <> 0 BEGIN ROLLBACK END": 0,
			"IF @@TRANCOUNT > 0 ROLLBACK TRAN SET IMPLICIT_TRANSACTIONS OFF": 0, "SET NOCOUNT ON IF 1 = 1 BEGIN PRINT 'x' ROLLBACK END": 0,
			"rpc ROLLBACK": 0, "rpc IF 1 = 1 ROLLBACK": 0,
			"IF 1 = 0 ROLLBACK": 1, "IF @@TRANCOUNT > 1 ROLLBACK": 1, "ROLLBACK TRAN other": 1, "rpc IF 1 = 0 ROLLBACK": 1, "ROLLBACK SELECT FROM": 1,
		} {
			c := s.reader(manualCommit{version: version, begin: "BEGIN TRAN Edit"})
			s.refuse(c, addStock)
			var err error
			if sql, isRPC := strings.CutPrefix(text, "rpc "); isRPC {
				err = c.RPC(tds.RPCHeader{ProcID: tds.ProcExecuteSQL}, textParam(nil, "", sql), 0)
			} else {
				err = c.Batch(text, 0)
			}
			r, readErr := c.Read()
			if err != nil || readErr != nil || slices.Contains(errorNumbers(r), int32(refusal.IncompleteTransaction)) {
				t.Fatal(text, err, readErr, r.Errors())
			}
			t.Log(version, text)
			s.expectMarks(marks)
			_ = c.Close()
			eventually(t, "the mark has left with its client", func() bool {
				_, n := s.srv.Find("", 0, 1, func(i Info) bool { return i.IncompleteTx })
				return n == 0
			})
		}
	}
}

func TestResetClearsTheMarkOnlyWithTheTransaction(t *testing.T) {
	inVirtualTime(t, testResetClearsTheMarkOnlyWithTheTransaction)
}

func testResetClearsTheMarkOnlyWithTheTransaction(t *testing.T) {
	s := startSkipping(t)
	c := s.reader(manualCommit{version: tds.V74})
	s.refuse(c, addStock)
	for i, status := range []tds.Status{tds.StatusResetSkipTran, tds.StatusReset} {
		if err := c.Batch("SELECT 1", status); err != nil {
			t.Fatal(err)
		}
		readSuccess(t, c)
		s.expectMarks(1 - i)
	}
	query(t, c, addStock)
	s.expectStored(1)
}

func TestRefusalsAtTheLimitOfAWaitKeepTheClient(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		s := startSkipping(t)
		for i, text := range []string{"USE master", "CREATE TABLE #t (a int)", "BEGIN TRAN " + addStock, "IF @@ERROR <> 0 RETURN " + readStock, "SET XACT_ABORT ON " + readStock} {
			c := s.reader(manualCommit{version: tds.V71, begin: "BEGIN TRANSACTION"})
			s.refuse(c, text)
			expectRefused(t, c, addStock, "error 50004")
			s.expectMarks(i + 1)
		}
	})
}

func TestLongWriteIsSkippedLikeAShortOne(t *testing.T) {
	bufferedAndStreamed(t, testLongWriteIsSkippedLikeAShortOne)
}

func testLongWriteIsSkippedLikeAShortOne(t *testing.T, memory func(*setup)) {
	s := startSkipping(t, memory)
	c := s.reader(manualCommit{version: tds.V71, begin: "BEGIN TRANSACTION"})
	s.refuse(c, readStock+strings.Repeat(" ", 1<<16)+addStock)
	s.expectMarks(1)
}

func TestWhichCancelsMark(t *testing.T) {
	t.Parallel()
	const implicit, abort = "SET IMPLICIT_TRANSACTIONS ON", "SET XACT_ABORT ON"
	for name, tc := range map[string]struct {
		before   []string
		canceled string
		marks    int
		next     []string // run, and end the mark unless refused is set
		refused  string
	}{
		"a write":                     {before: []string{"BEGIN TRAN"}, canceled: addStock, marks: 1, next: []string{addStock}},
		"autocommit":                  {canceled: addStock, marks: 1, refused: "DELETE stock"},
		"autocommit, read":            {canceled: readStock, marks: 1, refused: addStock},
		"a whole transaction":         {canceled: "BEGIN TRAN " + addStock + " COMMIT", marks: 1, refused: "DELETE stock"},
		"a commit of nothing":         {before: []string{implicit}, canceled: "IF @@TRANCOUNT > 0 COMMIT TRAN"},
		"an option":                   {before: []string{"BEGIN TRAN"}, canceled: "SET DATEFIRST 3"},
		"an option and a read":        {before: []string{"BEGIN TRAN"}, canceled: "SET DATEFIRST 3 " + readStock, marks: 1, next: []string{"ROLLBACK"}},
		"first statement":             {before: []string{implicit}, canceled: addStock, marks: 1, next: []string{"IF @@TRANCOUNT > 0 ROLLBACK TRAN"}},
		"first statement, then BEGIN": {before: []string{implicit}, canceled: addStock, marks: 1, next: []string{"BEGIN TRAN"}, refused: "DELETE stock"},
		"BEGIN with a write":          {canceled: "BEGIN TRAN " + addStock, marks: 1, refused: addStock},
		"XACT_ABORT, BEGIN":           {before: []string{abort, "BEGIN TRAN"}, canceled: addStock, marks: 1, refused: "BEGIN TRAN " + addStock},
		"XACT_ABORT, BEGIN, retry":    {before: []string{abort, "BEGIN TRAN"}, canceled: addStock, marks: 1, next: []string{"BEGIN TRAN", addStock}},
		"XACT_ABORT, read, BEGIN":     {before: []string{abort, "BEGIN TRAN"}, canceled: readStock, marks: 1, next: []string{"BEGIN TRAN"}, refused: addStock},
		"XACT_ABORT, lone BEGIN":      {before: []string{abort, implicit}, canceled: "BEGIN TRAN", marks: 1, next: []string{"BEGIN TRAN"}},
		"XACT_ABORT, first write":     {before: []string{abort, implicit}, canceled: addStock, marks: 1, next: []string{addStock}},
		"XACT_ABORT, both":            {before: []string{abort}, canceled: "BEGIN TRAN " + addStock, marks: 1, next: []string{"BEGIN TRAN"}, refused: addStock},
		"XACT_ABORT, ROLLBACK":        {before: []string{abort, "BEGIN TRAN t"}, canceled: addStock, marks: 1, next: []string{"IF @@TRANCOUNT > 0 ROLLBACK TRAN t"}},
		"XACT_ABORT, write":           {before: []string{abort, "BEGIN TRAN"}, canceled: addStock, marks: 1, refused: addStock},
		"XACT_ABORT, read":            {before: []string{abort, "BEGIN TRAN"}, canceled: readStock, marks: 1, next: []string{readStock}, refused: addStock},
		"XACT_ABORT, implicit read":   {before: []string{abort, implicit, readStock}, canceled: readStock, marks: 1, next: []string{readStock}},
	} {
		t.Run(name, virtual(func(t *testing.T) {
			s := startSkipping(t)
			c := manualCommit{version: tds.V71, begin: "SELECT 1"}.connect(t, s.node)
			for _, text := range tc.before {
				query(t, c, text)
			}
			s.timeOut(c, tc.canceled)
			s.expectMarks(tc.marks)
			for _, text := range tc.next {
				query(t, c, text)
			}
			if tc.refused == "" {
				s.expectMarks(0)
				return
			}
			expectRefused(t, c, tc.refused, "canceled")
			s.expectStored(0)
		}))
	}
}

func TestCancelAfterTheRequestHasReachedTheServer(t *testing.T) {
	t.Parallel()
	const slow = " WAITFOR DELAY '01:00:00' "
	for name, tc := range map[string]struct {
		text     string
		answered bool
		marks    int
	}{
		"no response":          {slow + addStock, false, 1},
		"a plain read":         {slow + readStock, false, 1},
		"a part of a response": {strings.Repeat("SELECT REPLICATE('x', 4000) ", 20) + slow + addStock, true, 0},
	} {
		t.Run(name, virtual(func(t *testing.T) {
			s := startSkipping(t)
			s.setIgnoresErrors(true)
			c := s.reader(manualCommit{version: tds.V71, begin: "BEGIN TRANSACTION"})
			sent := s.bytesToFirstClient()
			leave := s.occupy()
			s.enqueue(c, tc.text, unserved.BlameAfter+time.Millisecond)
			leave()
			eventually(t, "the request runs", func() bool {
				_, running := s.srv.Find("", 0, 1, func(i Info) bool { return i.Request == "running" })
				return running == 1 && (!tc.answered || s.bytesToFirstClient() > sent)
			})
			s.cancel(c)
			s.expectMarks(tc.marks)
		}))
	}
}

// bytesToFirstClient returns what the node has sent its first client.
func (n *node) bytesToFirstClient() uint64 {
	first := slices.MinFunc(n.srv.sessions.conns(), func(a, b *client.Conn) int { return cmp.Compare(a.Owner().ID(), b.Owner().ID()) })
	return first.Status(time.Now()).BytesOut
}

func TestMarkSurvivesAnUpgrade(t *testing.T) {
	t.Parallel()
	p := startProcesses(t, func(o *setup) { o.limit, o.transaction.ExtensionLimit = 1, time.Nanosecond })
	c := manualCommit{version: tds.V71, begin: "BEGIN TRANSACTION"}.connect(t, p.from)
	holder := p.from.connect(credentials())
	query(t, holder, beginOnServer)
	p.from.timesOutInQueue(c, "INSERT items VALUES (1)", time.Millisecond)
	// Earlier releases decline a client with a field that they do not know.
	if state := p.pass(); !strings.Contains(string(state), `"Incomplete":{"Cause":50004`) {
		t.Errorf("the state lacks the mark: %s", state)
	}
	p.from.expectMarks(1)
	sendBatch(t, c, "COMMIT")
	expectFailedCommit(t, c, "error 50004")
	p.from.expectMarks(0)
}

func TestTimeoutDuringAPauseInSessionPooling(t *testing.T) {
	t.Parallel()
	for name, m := range map[string]manualCommit{
		"request":  {version: tds.V74},
		"implicit": {version: tds.V71, begin: "SET IMPLICIT_TRANSACTIONS ON"},
	} {
		t.Run(name, virtual(func(t *testing.T) {
			n, srv, _ := startPrepared(t, 1, func(o *setup) { o.transaction = nil })
			s := skipping{n, t, connectDirectly(t, srv)}
			query(t, s.direct, createStock)
			n.setIgnoresErrors(true) // so that the wait is extended
			c := m.connect(t, n)
			timeOut := func(text string, marks int) {
				n.srv.SetPauses([]Pause{{Kind: PauseUser, Name: credentials().Login.UserName}})
				sendBatch(t, c, text)
				n.awaitExtendedWaits(1)
				testwait.Pause(t.Context(), unserved.BlameAfter+time.Millisecond)
				s.cancel(c)
				n.srv.SetPauses(nil)
				n.expectMarks(marks)
			}
			timeOut(readStock, 1)
			m.end(t, c, tds.TMRollback)
			timeOut(addStock, 1)
			query(t, c, readStock)
			m.end(t, c, tds.TMRollback)
			query(t, c, addStock)
			m.end(t, c, tds.TMCommit)
			timeOut(addStock, 1)
			expectRefused(t, c, addStock+" COMMIT", "canceled")
			n.expectMarks(0)
			s.expectStored(1)
		}))
	}
}
