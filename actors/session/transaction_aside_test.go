package session

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"sluice.internal/sluice.git/actors/admission"
	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/queue/patience"
	"sluice.internal/sluice.git/actors/session/resident"
	"sluice.internal/sluice.git/analysis/inspect/lockqueue"
	"sluice.internal/sluice.git/analysis/storedcode"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

const (
	readLocked   = "SELECT n FROM accounts WHERE id = 1"
	lockLocked   = "SELECT n FROM accounts WITH (UPDLOCK) WHERE id = 1"
	updateLocked = "UPDATE accounts SET n = n + 1 WHERE id = 1"
	readFree     = "SELECT n FROM accounts WHERE id = 2"
	lockFree     = "SELECT n FROM accounts WITH (UPDLOCK) WHERE id = 2"
	updateFree   = "UPDATE accounts SET n = n + 100 WHERE id = 2"
)

// asideRig is a pool of two connections, so that stored code can be read beside a blocked request. The test
// takes the place of the bucket's lock queue.
type asideRig struct {
	*node
	t           *testing.T
	server      *sandbox.Server
	blocker     *tdstest.Client
	ticket      *lockqueue.Ticket
	onAttention atomic.Pointer[func(spid int)]
}

func startAside(t *testing.T, change ...func(*setup)) *asideRig {
	t.Helper()
	r := &asideRig{t: t}
	r.server = startSandbox(t, sandbox.Options{
		Databases: []string{"db"}, Logins: map[string]sandbox.Login{"u": {Password: "p"}}, RowLocks: true,
		OnAttention: func(spid int) {
			if f := r.onAttention.Swap(nil); f != nil {
				(*f)(spid)
			}
		},
	})
	r.node = startNode(t, r.server.Addr().String(), func(o *setup) {
		transactionPooled(2)(o)
		o.transaction.StoredCode = new(storedcode.Library)
		for _, f := range change {
			f(o)
		}
	})
	r.blocker = connectDirectly(t, r.server)
	query(t, r.blocker, "CREATE TABLE accounts (id int PRIMARY KEY, n int) INSERT accounts VALUES (1, 0), (2, 0) "+createStock)
	query(t, r.blocker, "CREATE PROCEDURE read_locked AS "+readLocked)
	query(t, r.blocker, "CREATE PROCEDURE read_free AS "+readFree)
	query(t, r.blocker, "CREATE PROCEDURE report AS CREATE TABLE #r (n int) INSERT #r "+readFree+" SELECT n FROM #r")
	query(t, r.blocker, "CREATE PROCEDURE update_free AS "+updateFree)
	query(t, r.blocker, "CREATE PROCEDURE lock_free AS "+lockFree)
	pause(time.Second) // the node does not trust the date of code that has only just changed
	return r
}

func (r *asideRig) lock() {
	r.t.Helper()
	query(r.t, r.blocker, "BEGIN TRAN SELECT n FROM accounts WITH (XLOCK) WHERE id = 1")
}

func (r *asideRig) unlock() {
	r.t.Helper()
	query(r.t, r.blocker, "COMMIT")
}

// offer offers a new ticket to the running request, and reports whether that has given up its connection.
func (r *asideRig) offer() bool {
	r.t.Helper()
	r.ticket = lockqueue.NewTicket()
	for range 3 { // the request declines while its code is being read
		pause(100 * time.Millisecond)
		r.offerOnce()
		pause(100 * time.Millisecond)
		if _, waiting := r.srv.Find("", 0, 1, func(i Info) bool { return i.Request == "waiting" }); waiting == 1 {
			return true
		}
	}
	return false
}

func (r *asideRig) offerOnce() {
	r.t.Helper()
	listing, err := bucket.List(r.t.Context(), r.srv.Routing.Load().Buckets["b1"].Governor)
	if err != nil {
		r.t.Fatal(err)
	}
	for _, conn := range listing.Connections {
		if conn.Run != nil {
			conn.Run.Offer(r.ticket)
		}
	}
}

// occupyAll takes both connections.
func (r *asideRig) occupyAll() (leave func()) {
	first, second := r.occupy(), r.occupy()
	return func() {
		first()
		second()
	}
}

// setAside sets the running request aside, and lets other clients use both connections.
func (r *asideRig) setAside() {
	r.t.Helper()
	if !r.offer() {
		r.t.Fatal("the request has kept its connection")
	}
	r.occupyAll()()
	expectTrue(r.t, r.blocker, "(SELECT n FROM accounts WHERE id = 2) >= 0") // the request has left no lock
}

// finish ends the lock, and returns the response to the blocked request.
func (r *asideRig) finish(c *tdstest.Client) tdstest.Response {
	r.t.Helper()
	r.unlock()
	r.ticket.Return()
	return r.response(c)
}

func (r *asideRig) response(c *tdstest.Client) tdstest.Response {
	r.t.Helper()
	response, err := c.Read()
	if err != nil || response.Err() != nil {
		r.t.Fatal(err, response.Err())
	}
	return response
}

func (r *asideRig) expectSum(want int) {
	r.t.Helper()
	expectTrue(r.t, r.blocker, fmt.Sprint("(SELECT SUM(n) FROM accounts) = ", want))
}

func (r *asideRig) cancel(c *tdstest.Client) {
	r.t.Helper()
	skipping{node: r.node, t: r.t}.cancel(c)
}

// eachAside runs a test for each way to turn autocommit off.
func eachAside(t *testing.T, test func(*asideRig, manualCommit, *tdstest.Client)) {
	t.Parallel()
	eachManualCommit(t, virtualWith(func(t *testing.T, m manualCommit) {
		r := startAside(t)
		test(r, m, m.connect(t, r.node))
	}))
}

func TestWhatIsSetAsideInATransaction(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		before  []string
		request string
		keeps   bool
		sum     int
	}{
		"read":                 {request: readLocked},
		"lock":                 {request: lockLocked},
		"write":                {request: updateLocked, sum: 1},
		"two writes":           {request: updateFree + " " + updateLocked, sum: 101},
		"procedure":            {request: "EXEC read_locked"},
		"after a read":         {before: []string{readFree}, request: updateLocked, sum: 1},
		"after a call":         {before: []string{"EXEC read_free"}, request: updateLocked, sum: 1},
		"after reports":        {before: []string{"EXEC report", readFree, "EXEC dbo.report"}, request: "EXEC read_locked"},
		"write after a report": {before: []string{"EXEC report"}, request: updateLocked, sum: 1},
		"after a called write": {before: []string{"EXEC update_free"}, request: updateLocked, keeps: true, sum: 101},
		"after a called lock":  {before: []string{"EXEC lock_free"}, request: readLocked, keeps: true},
		"XACT_ABORT":           {before: []string{"SET XACT_ABORT ON", readFree}, request: updateLocked, sum: 1},
		"no lock timeout":      {before: []string{"SET LOCK_TIMEOUT 9000", "SET LOCK_TIMEOUT -1"}, request: readLocked},
		"lock timeout":         {before: []string{"SET LOCK_TIMEOUT 9000"}, request: readLocked, keeps: true},
		"after a write":        {before: []string{updateFree}, request: updateLocked, keeps: true, sum: 101},
		"after a lock":         {before: []string{lockFree}, request: readLocked, keeps: true},
		"after a savepoint":    {before: []string{readFree, "SAVE TRAN s"}, request: readLocked, keeps: true},
		"after a kept read":    {before: []string{"SET TRANSACTION ISOLATION LEVEL REPEATABLE READ", readFree}, request: readLocked, keeps: true},
		"after a nested BEGIN": {before: []string{readFree, "BEGIN TRAN"}, request: readLocked, keeps: true},
		"pinned":               {before: []string{"SELECT RAND(1)"}, request: readLocked, keeps: true},
		"commit":               {request: updateFree + " COMMIT BEGIN TRAN " + readLocked + " COMMIT BEGIN TRAN", keeps: true, sum: 100},
		"identity":             {request: "INSERT stock VALUES (4) " + readLocked, keeps: true},
		"response has begun":   {request: "SELECT REPLICATE('x', 8000), REPLICATE('y', 8000), REPLICATE('z', 8000) " + readLocked, keeps: true},
	} {
		t.Run(name, func(t *testing.T) {
			eachAside(t, func(r *asideRig, m manualCommit, c *tdstest.Client) {
				t := r.t
				r.lock()
				for _, text := range test.before {
					query(t, c, text)
				}
				descriptor := c.Transaction
				sendBatch(t, c, test.request)
				if !test.keeps {
					r.setAside()
				} else if r.offer() {
					t.Fatal("the request was set aside")
				}
				if got := r.finish(c); got.Rows == 0 && test.sum == 0 {
					t.Error("the response has no row")
				}
				if name == "commit" {
					_ = c.Close()
					r.expectSum(test.sum)
					return
				}
				if descriptor != 0 && c.Transaction != descriptor {
					t.Errorf("the descriptor changed from %x to %x", descriptor, c.Transaction)
				}
				if !test.keeps {
					expectTrue(t, c, "@@ROWCOUNT = 1 AND @@TRANCOUNT = 1")
				}
				m.end(t, c, tds.TMCommit)
				r.expectSum(test.sum)
			})
		})
	}
}

func TestWhatIsSetAsideWithAutocommit(t *testing.T) {
	t.Parallel()
	for request, keeps := range map[string]bool{readLocked: false, lockLocked: false, updateLocked: true, updateFree + " " + readLocked: true} {
		t.Run(request, func(t *testing.T) {
			inBothVersions(t, func(t *testing.T, v tds.Version) {
				r := startAside(t)
				r.lock()
				c := r.connect(credentialsFor(v))
				sendBatch(t, c, request)
				if aside := r.offer(); aside == keeps {
					t.Errorf("set aside: %v", aside)
				}
				r.finish(c)
				expectTrue(t, c, "@@ROWCOUNT = 1 AND @@TRANCOUNT = 0")
				r.expectSum(strings.Count(request, updateLocked) + 100*strings.Count(request, updateFree))
			})
		})
	}
}

// The response to a request that has completed is discarded, and its write is rolled back.
func TestLockEndsAsTheCancelIsSent(t *testing.T) {
	eachAside(t, func(r *asideRig, m manualCommit, c *tdstest.Client) {
		r.lock()
		sendBatch(r.t, c, updateLocked)
		r.onAttention.Store(new(func(int) {
			_, _ = r.blocker.Query("COMMIT")
			pause(time.Millisecond)
		}))
		defer r.onAttention.Store(nil)
		r.setAside()
		r.expectSum(0)
		r.ticket.Return()
		r.response(c)
		m.end(r.t, c, tds.TMCommit)
		r.expectSum(1)
	})
}

// TDS 7.1 does not announce that the procedure has ended the transaction, so that the write commits by itself.
func TestWriteAfterACalledCommitKeepsItsConnection(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		r := startAside(t)
		query(t, r.blocker, "CREATE PROCEDURE finish AS SET NOCOUNT ON CREATE TABLE #r (n int) INSERT #r VALUES (1) COMMIT")
		pause(time.Second)
		r.lock()
		c := r.connect(credentialsFor(tds.V71))
		query(t, c, "BEGIN TRAN")
		outcomeOf(t, c, tds.V71, "EXEC finish")
		sendBatch(t, c, updateFree+" "+readLocked)
		if r.offer() {
			t.Error("the request was set aside")
		}
		r.finish(c)
		r.expectSum(100)
	})
}

// The node's analysis says that the procedure only reads.
func TestWriteOfAnAlteredProcedureIsKept(t *testing.T) {
	eachAside(t, func(r *asideRig, m manualCommit, c *tdstest.Client) {
		t := r.t
		query(t, c, "EXEC read_free")
		m.end(t, c, tds.TMCommit)
		pause(time.Second)
		query(t, r.blocker, "ALTER PROCEDURE read_free AS "+updateFree)
		r.lock()
		query(t, c, "EXEC read_free")
		sendBatch(t, c, readLocked)
		if r.offer() {
			t.Fatal("the request was set aside")
		}
		r.finish(c)
		m.end(t, c, tds.TMCommit)
		r.expectSum(100)
	})
}

// A procedure gains a COMMIT between the decision and the cancel. A repeat would store its write twice.
func TestDiscardedCommitDisconnects(t *testing.T) {
	eachAside(t, func(r *asideRig, _ manualCommit, c *tdstest.Client) {
		t, log := r.t, r.captureLog(0, 0)
		r.lock()
		sendBatch(t, c, updateLocked+" EXEC read_free")
		r.onAttention.Store(new(func(int) {
			_, _ = r.blocker.Query("ALTER PROCEDURE read_free AS COMMIT BEGIN TRAN")
			_, _ = r.blocker.Query("COMMIT")
			pause(time.Millisecond)
		}))
		defer r.onAttention.Store(nil)
		if r.offer() {
			t.Fatal("the request waits for its repeat")
		}
		r.expectDisconnect(c, refusal.BackendLost)
		r.expectSum(1)
		expectLostWrites(t, log, "accounts,read_free unknown")
	})
}

func (r *asideRig) expectDisconnect(c *tdstest.Client, cause refusal.Cause) {
	r.t.Helper()
	response, err := c.Read()
	if errs := response.Errors(); err != nil || len(errs) != 1 || errs[0].Number != int32(cause) {
		r.t.Errorf("got %v and %v, want error %d", errs, err, cause)
	}
	if _, err := c.Read(); err == nil {
		r.t.Error("the client is still connected")
	}
}

func TestDrainDeadlineRefusesQueuedAndSetAsideRequests(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(*Server){
		"node": func(s *Server) { s.KillAll(refusal.Draining) },
		"previous process": func(s *Server) {
			waiting, _ := s.Find("", 0, 2, func(i Info) bool { return i.Request == "waiting" })
			for _, i := range waiting {
				s.DrainResident(resident.Client{ID: uint64(i.ID)}, time.Time{})
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			eachAside(t, func(r *asideRig, m manualCommit, c *tdstest.Client) {
				t, log, queued := r.t, r.captureLog(0, 0), m.connect(r.t, r.node)
				r.lock()
				sendBatch(t, c, updateLocked)
				r.setAside()
				for range 2 {
					sendBatch(t, r.connect(credentials()), "WAITFOR DELAY '01:00'")
					pause(time.Millisecond)
				}
				sendBatch(t, queued, updateFree)
				pause(time.Second)
				end(r.srv)
				r.expectDisconnect(c, refusal.Draining)
				r.expectDisconnect(queued, refusal.Draining)
				expectLostWrites(t, log, "accounts skipped", "accounts skipped")
			})
		})
	}
}

func TestCanceledWriteThatIsSetAsideIsLoggedAsSkipped(t *testing.T) {
	eachAside(t, func(r *asideRig, _ manualCommit, c *tdstest.Client) {
		log := r.captureLog(0, 0)
		r.lock()
		sendBatch(r.t, c, updateLocked)
		r.setAside()
		r.cancel(c)
		expectLostWrites(r.t, log, "accounts skipped")
	})
}

func TestClientCancelsAsTheCancelIsSent(t *testing.T) {
	eachAside(t, func(r *asideRig, m manualCommit, c *tdstest.Client) {
		r.lock()
		sendBatch(r.t, c, updateLocked)
		r.onAttention.Store(new(func(int) {
			_ = c.Attention()
			pause(time.Millisecond)
		}))
		defer r.onAttention.Store(nil)
		r.offer()
		if got := readDoneStatuses(r.t, c, 2); got[0] != tds.DoneError || got[1] != tds.DoneAttention {
			r.t.Errorf("got %v", got)
		}
		r.unlock()
		query(r.t, c, updateFree)
		m.end(r.t, c, tds.TMCommit)
		r.expectSum(100)
	})
}

func TestTimeoutOfARequestThatIsSetAside(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		before, request string
		returned        bool // the lock has ended, and the request waits for a connection
		marks           int
	}{
		"read":       {request: lockLocked},
		"write":      {request: updateLocked},
		"two writes": {request: updateFree + " " + updateLocked, marks: 1},
		"XACT_ABORT": {before: "SET XACT_ABORT ON", request: updateLocked, marks: 1},
		"lock ended": {request: updateLocked, returned: true, marks: 1},
	} {
		t.Run(name, func(t *testing.T) {
			eachAside(t, func(r *asideRig, m manualCommit, c *tdstest.Client) {
				t := r.t
				r.lock()
				if test.before != "" {
					query(t, c, test.before)
				}
				sendBatch(t, c, test.request)
				r.setAside()
				leave := func() {}
				if test.returned {
					leave = r.occupyAll()
					r.ticket.Return()
					synctest.Wait()
				}
				r.cancel(c)
				leave()
				r.unlock()
				r.expectMarks(test.marks)
				if test.marks == 0 {
					expectTrue(t, c, "@@TRANCOUNT = 1")
					query(t, c, updateFree)
					m.end(t, c, tds.TMCommit)
				}
				r.expectSum(100 * (1 - test.marks))
			})
		})
	}
}

// SQLRDD tries to lock a record again, without a rollback.
func TestFailedLockIsNoEarlierLock(t *testing.T) {
	t.Parallel()
	timeOut := func(r *asideRig, c *tdstest.Client) {
		sendBatch(r.t, c, lockLocked)
		pause(time.Second)
		r.cancel(c)
	}
	run := func(text string) func(*asideRig, *tdstest.Client) {
		return func(r *asideRig, c *tdstest.Client) {
			if _, err := c.Query(text); err != nil {
				r.t.Fatal(err)
			}
		}
	}
	type steps []func(*asideRig, *tdstest.Client)
	const fails = "SELECT n / 0 FROM accounts WITH (UPDLOCK) WHERE id = 2"
	for name, test := range map[string]struct {
		steps
		keeps bool
	}{
		"timeouts and reads": {steps: steps{run(readFree), timeOut, run(readFree), timeOut}},
		"error":              {steps: steps{run(fails)}},
		"lock, timeout":      {steps: steps{run(lockFree), timeOut}, keeps: true},
		"timeout, lock":      {steps: steps{timeOut, run(lockFree), timeOut}, keeps: true},
		"timeout, write":     {steps: steps{timeOut, run(updateFree)}, keeps: true},
		"lock and error":     {steps: steps{run(lockFree + " " + fails)}, keeps: true},
		"failed write":       {steps: steps{run("UPDATE accounts SET n = n / 0 WHERE id = 2")}, keeps: true},
	} {
		t.Run(name, func(t *testing.T) {
			eachAside(t, func(r *asideRig, _ manualCommit, c *tdstest.Client) {
				r.lock()
				for _, step := range test.steps {
					step(r, c)
				}
				sendBatch(r.t, c, lockLocked)
				if aside := r.offer(); aside == test.keeps {
					r.t.Errorf("set aside: %v", aside)
				}
				r.finish(c)
				expectTrue(r.t, c, "@@TRANCOUNT = 1")
			})
		})
	}
}

func TestRepeatHasTheValuesOfEarlierRequests(t *testing.T) {
	inBothVersions(t, func(t *testing.T, v tds.Version) {
		r := startAside(t)
		r.lock()
		c := r.connect(credentialsFor(v))
		query(t, c, "INSERT stock VALUES (4), (5)")
		sendBatch(t, c, readLocked+" AND @@ROWCOUNT = 2 AND @@IDENTITY = 5")
		r.setAside()
		if rows := r.finish(c).Rows; rows != 1 {
			t.Errorf("%d rows", rows)
		}
		expectTrue(t, c, "SCOPE_IDENTITY() = 5")
	})
}

func TestRequestThatNeedsTheServersErrorKeepsItsConnection(t *testing.T) {
	inBothVersions(t, func(t *testing.T, v tds.Version) {
		r := startAside(t)
		r.lock()
		c := r.connect(credentialsFor(v))
		outcomeOf(t, c, v, "SELECT 1 / 0")
		sendBatch(t, c, readLocked+" AND @@ERROR = 8134")
		if r.offer() {
			t.Error("the request was set aside")
		}
		if rows := r.finish(c).Rows; rows != 1 {
			t.Errorf("%d rows", rows)
		}
	})
}

func TestPreparedStatementsAreSetAside(t *testing.T) {
	eachAside(t, func(r *asideRig, m manualCommit, c *tdstest.Client) {
		t := r.t
		const text = "UPDATE accounts SET n = n + @n WHERE id = 1"
		var handle int32
		call := func(proc tds.ProcID, params []byte) {
			t.Helper()
			r.lock()
			if err := c.RPC(tds.RPCHeader{ProcID: proc}, params, 0); err != nil {
				t.Fatal(err)
			}
			r.setAside()
			r.unlock()
			r.ticket.Return()
			if h := handleOf(t, c); h != 0 {
				handle = h
			}
			m.end(t, c, tds.TMCommit)
			pause(time.Second)
		}
		call(tds.ProcPrepExec, intParam(prepareParams("@n int", text), 1))
		call(tds.ProcExecute, intParam(intParam(nil, handle), 10))
		call(tds.ProcPrepExec, intParam(prepareParams("@n int", text), 100))
		r.expectSum(111)
	})
}

// A batch that names a handle needs the node's own sp_prepare, which waits for a schema change.
func TestOwnPrepareIsSetAside(t *testing.T) {
	eachAside(t, func(r *asideRig, m manualCommit, c *tdstest.Client) {
		t := r.t
		handle := rpc(t, c, tds.ProcPrepare, prepareParams("", updateFree))
		m.end(t, c, tds.TMCommit)
		pause(time.Second)
		r.occupyAll()() // the connections are reset
		r.lock()
		dba := connectDirectly(t, r.server)
		sendBatch(t, dba, "ALTER TABLE accounts ADD fax int")
		synctest.Wait()
		sendBatch(t, c, fmt.Sprint("EXEC sp_execute ", handle))
		if !r.offer() {
			t.Fatal("the request has kept its connection")
		}
		r.unlock()
		r.response(dba)
		r.ticket.Return()
		r.response(c)
		m.end(t, c, tds.TMCommit)
		r.expectSum(100)
	})
}

func TestCursorIsSetAside(t *testing.T) {
	eachAside(t, func(r *asideRig, _ manualCommit, c *tdstest.Client) {
		t := r.t
		r.lock()
		open := func() {
			params := textParam(append(tds.ParamHeader{Status: tds.ParamByRef, Type: intN}.Append(nil), 0), "", lockLocked)
			if err := c.RPC(tds.RPCHeader{ProcID: tds.ProcCursorOpen}, intParam(intParam(params, 8), 1), 0); err != nil {
				t.Fatal(err)
			}
		}
		open()
		r.setAside()
		r.unlock()
		r.ticket.Return()
		const next = 2
		if err := c.RPC(tds.RPCHeader{ProcID: tds.ProcCursorFetch}, intParam(intParam(nil, handleOf(t, c)), next), 0); err != nil {
			t.Fatal(err)
		}
		if rows := r.response(c).Rows; rows != 1 {
			t.Errorf("%d rows", rows)
		}
	})
}

func TestClientWithSavedTablesIsSetAside(t *testing.T) {
	inBothVersions(t, func(t *testing.T, v tds.Version) {
		r := startAside(t)
		c := r.connect(credentialsFor(v))
		query(t, c, createCart)
		r.occupyAll()() // the tables are saved
		r.lock()
		sendBatch(t, c, readLocked+" AND "+cartIsIntact)
		r.setAside()
		if rows := r.finish(c).Rows; rows != 1 {
			t.Errorf("%d rows", rows)
		}
	})
}

func TestSetAsideRequestOutlastsTheLimitsOfTheQueue(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		r := startAside(t, func(o *setup) { o.queue = bucket.QueueSettings{Timeout: 5 * time.Second, MaxSize: 1} })
		r.lock()
		c, queued := r.connect(credentials()), r.connect(credentials())
		sendBatch(t, c, readLocked)
		r.setAside()
		pause(time.Hour)
		leave := r.occupyAll()
		sendBatch(t, queued, "SELECT 1")
		synctest.Wait()
		r.unlock()
		r.ticket.Return()
		pause(time.Minute)
		leave()
		r.response(c)
	})
}

func TestPauseHoldsARequestThatIsSetAside(t *testing.T) {
	eachAside(t, func(r *asideRig, m manualCommit, c *tdstest.Client) {
		r.lock()
		sendBatch(r.t, c, updateLocked)
		r.setAside()
		resume := r.pauseAll()
		r.awaitPausedRequest()
		r.unlock()
		pause(time.Second)
		resume()
		r.response(c)
		m.end(r.t, c, tds.TMCommit)
		r.expectSum(1)
	})
}

func TestClientLeavesWhileSetAside(t *testing.T) {
	eachAside(t, func(r *asideRig, _ manualCommit, c *tdstest.Client) {
		r.lock()
		sendBatch(r.t, c, updateLocked)
		r.setAside()
		_ = c.Close()
		eventually(r.t, "the request has ended", func() bool {
			_, waiting := r.srv.Find("", 0, 1, func(i Info) bool { return i.Request == "waiting" })
			return waiting == 0
		})
		r.unlock()
		r.expectSum(0)
	})
}

// A request cannot have committed, so it is repeated even if its connection fails at the cancel.
func TestServerFailsAsTheCancelIsSent(t *testing.T) {
	eachAside(t, func(r *asideRig, m manualCommit, c *tdstest.Client) {
		r.lock()
		query(r.t, c, readFree)
		sendBatch(r.t, c, updateLocked)
		r.onAttention.Store(new(func(spid int) {
			go r.server.KillSession(spid)
			pause(time.Millisecond)
		}))
		r.setAside()
		r.finish(c)
		m.end(r.t, c, tds.TMCommit)
		r.expectSum(1)
	})
}

func TestFullMemoryRefusesNoRequestThatWasSetAside(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		const limit = 100 << 20
		var inUse atomic.Int64
		r := startAside(t, func(o *setup) { o.admission.MemoryLimit, o.admission.MemoryInUse = limit, inUse.Load })
		r.lock()
		c := r.connect(credentials())
		sendBatch(t, c, readLocked)
		r.setAside()
		leave := r.occupyAll()
		owner := admission.Owner{Bucket: "b1", Tenant: patience.Source{User: credentials().Login.UserName, Database: credentials().Login.Database}}
		for range 1000 {
			r.srv.Admission.TakePlace(owner)
		}
		inUse.Store(limit)
		eventually(t, "the memory is full", func() bool { return r.srv.Admission.Full(owner) })
		r.ticket.Return()
		pause(time.Second)
		leave()
		if r.offer() {
			t.Error("the request was set aside again")
		}
		r.finish(c)
	})
}

func TestRepeatsAreBounded(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		r := startAside(t)
		r.lock()
		c, repeats := r.connect(credentials()), 0
		sendBatch(t, c, readLocked)
		for ; repeats < 2000 && r.offer(); repeats++ {
			r.ticket.Return()
		}
		r.finish(c)
		if repeats != 1000 {
			t.Errorf("the request was set aside %d times", repeats)
		}
	})
}
