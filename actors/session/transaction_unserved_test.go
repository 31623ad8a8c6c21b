package session

import (
	"slices"
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

const addStock = "UPDATE stock SET n = n + 10"

func (n *node) setIgnoresErrors(on bool) {
	r := *n.srv.Routing.Load()
	r.Generation++
	r.Terms = func(Client) Terms { return Terms{IgnoresErrors: on} }
	n.srv.Routing.Store(&r)
}

func (n *node) awaitExtendedWaits(want int64) {
	n.t.Helper()
	eventually(n.t, "requests wait beyond queue_timeout", func() bool { return n.srv.Routing.Load().Buckets["b1"].Metrics.ExtendedWaits() == want })
}

func expectFatal(t *testing.T, c *tdstest.Client, text string, cause refusal.Cause) {
	t.Helper()
	if r, err := c.Query(text); err != nil || !slices.Equal(errorNumbers(r), []int32{int32(cause)}) || r.Errors()[0].Class < 20 {
		t.Fatalf("got %v, %v, want a fatal %v", r.Errors(), err, cause)
	}
	expectClosed(t, c)
}

// occupy takes a connection until the returned function is called.
func (n *node) occupy() (leave func()) {
	c := n.connect(credentials())
	query(n.t, c, "BEGIN TRAN "+holdingQuery)
	return func() { query(n.t, c, "COMMIT") }
}

func TestRequestsThatKeepWaitingInABusyPool(t *testing.T) {
	inVirtualTime(t, testRequestsThatKeepWaitingInABusyPool)
}

func testRequestsThatKeepWaitingInABusyPool(t *testing.T) {
	const implicit = "SET IMPLICIT_TRANSACTIONS ON"
	n, srv, _ := startPrepared(t, 1)
	direct := connectDirectly(t, srv)
	query(t, direct, createStock)
	connect := func(m manualCommit, before string) *tdstest.Client {
		c := m.connect(t, n)
		if before != "" {
			query(t, c, before)
		}
		return c
	}
	driver := manualCommit{version: tds.V74}
	aborts := connect(driver, "SET XACT_ABORT ON")
	commitAndBegin(t, aborts)
	waiters := []*tdstest.Client{
		aborts,
		connect(driver, "SELECT n FROM stock"),
		connect(manualCommit{version: tds.V71, begin: implicit}, "SELECT n FROM stock"),
		connect(manualCommit{version: tds.V71, begin: "BEGIN TRANSACTION"}, ""),
		connect(manualCommit{version: tds.V74, begin: implicit + " SET XACT_ABORT ON"}, ""),
	}
	firsts := []*tdstest.Client{connect(driver, ""), connect(manualCommit{version: tds.V71, begin: implicit}, "")}
	autocommit, sets, cancels := n.connect(credentials()), n.connect(credentials()), connect(driver, "SELECT n FROM stock")
	writes := n.connect(credentials())
	leave := n.occupy()
	for _, c := range firsts {
		n.timesOutInQueue(c, addStock+" COMMIT", time.Millisecond)
	}
	n.withQueueTimeout(0, func() {
		for _, c := range append(waiters, cancels) {
			sendBatch(t, c, addStock+" COMMIT")
		}
		eventually(t, "all wait", func() bool { return n.governor.Gauges.Waiting.Load() == 6 })
		n.setIgnoresErrors(true)
		for _, c := range firsts {
			sendBatch(t, c, addStock+" COMMIT")
		}
		sendBatch(t, sets, "SET DATEFIRST 3")
		sendBatch(t, writes, addStock)
		sendBatch(t, autocommit, "SELECT n FROM stock")
		n.awaitExtendedWaits(11)
	})
	if err := cancels.Attention(); err != nil {
		t.Fatal(err)
	}
	readDoneStatuses(t, cancels, 2)
	leave()
	for _, c := range append(slices.Concat(waiters, firsts), sets, writes, autocommit) {
		readSuccess(t, c)
	}
	expectTrue(t, direct, "(SELECT MIN(n) FROM stock) = 81")
	n.awaitExtendedWaits(0)
}

func TestTransactionsOutlastAnOutage(t *testing.T) { inVirtualTime(t, testTransactionsOutlastAnOutage) }

func testTransactionsOutlastAnOutage(t *testing.T) {
	const resolving = 983
	n, srv, other := startForOutage(t)
	query(t, other, createStock)
	clients := []*tdstest.Client{manualCommit{version: tds.V74}.connect(t, n), manualCommit{version: tds.V71, begin: "SET IMPLICIT_TRANSACTIONS ON"}.connect(t, n)}
	srv.SetRole(sandbox.RoleResolving)
	srv.KillAll()
	n.awaitGauges(0, 0, 0)
	n.failsInOutage(other, "SELECT 1", resolving, false)
	n.withQueueTimeout(time.Millisecond, func() {
		for _, c := range clients {
			sendBatch(t, c, addStock+" COMMIT")
		}
		n.awaitExtendedWaits(2)
	})
	srv.SetRole(sandbox.RolePrimary)
	for _, c := range clients {
		readSuccess(t, c)
	}
	expectTrue(t, other, "(SELECT MIN(n) FROM stock) = 21")
}

func TestExecutionContinuesTheWaitOfItsPrepare(t *testing.T) {
	inVirtualTime(t, testExecutionContinuesTheWaitOfItsPrepare)
}

func testExecutionContinuesTheWaitOfItsPrepare(t *testing.T) {
	n, srv, _ := startPrepared(t, 1)
	query(t, connectDirectly(t, srv), createStock)
	c := manualCommit{version: tds.V71, begin: "SET IMPLICIT_TRANSACTIONS ON"}.connect(t, n)
	n.occupy()()
	n.setIgnoresErrors(true) // extends the wait, as an outage would
	handle := rpc(t, c, tds.ProcPrepare, prepareParams("@a int", "UPDATE stock SET n = @a"))
	leave := n.occupy()
	n.setIgnoresErrors(false)
	n.withQueueTimeout(time.Millisecond, func() {
		if err := c.RPC(tds.RPCHeader{ProcID: tds.ProcExecute}, intParam(intParam(nil, handle), 7), 0); err != nil {
			t.Fatal(err)
		}
		n.awaitExtendedWaits(1)
	})
	leave()
	readSuccess(t, c)
}

func TestExtendedWaitEnds(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(*testing.T, *node, *tdstest.Client){
		"limit": func(t *testing.T, n *node, c *tdstest.Client) {
			n.timesOutInQueue(c, addStock+" SET DATEFIRST 3", time.Millisecond)
			n.expectMarks(1)
		},
		"deadline of a drain": func(t *testing.T, n *node, c *tdstest.Client) {
			sendBatch(t, c, addStock)
			eventually(t, "the request waits", func() bool { return n.governor.Gauges.Waiting.Load() == 1 })
			if err := n.srv.Routing.Load().Buckets["b1"].Governor.Tell(bucket.Pause{}); err != nil { // so that no connection becomes free
				t.Fatal(err)
			}
			n.srv.KillAll(refusal.Draining)
			n.awaitNoClients()
		},
	} {
		t.Run(name, virtual(func(t *testing.T) {
			n, _, _ := startPrepared(t, 1, func(o *setup) { o.transaction.ExtensionLimit = time.Nanosecond })
			c := manualCommit{version: tds.V71, begin: "BEGIN TRANSACTION"}.connect(t, n)
			n.occupy()
			end(t, n, c)
		}))
	}
}

// The pause outlasts both queue_timeout, which is 0 for pauses here, and the limit of the extension.
func TestPausedRequestIsNotSkipped(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		before string
		pooled bool
	}{
		"shared":          {"SELECT 1", true},
		"pinned":          {"CREATE TABLE #t (a int)", true},
		"session pooling": {"SELECT 1", false},
	} {
		t.Run(name, virtual(func(t *testing.T) {
			n, _, _ := startPrepared(t, 2, func(o *setup) {
				o.transaction.ExtensionLimit = time.Nanosecond
				if !tc.pooled {
					o.transaction = nil
				}
			})
			c := n.connect(credentials())
			query(t, c, tc.before)
			n.srv.SetPauses([]Pause{{Kind: PauseUser, Name: credentials().Login.UserName}})
			query(t, c, "SET DATEFIRST 4") // it takes effect instead of failing
			if tc.pooled {
				n.srv.SetPauses(nil)
				expectTrue(t, c, "@@DATEFIRST = 4")
				n.srv.SetPauses([]Pause{{Kind: PauseUser, Name: credentials().Login.UserName}})
			}
			if r, err := c.Query("SET DATEFIRST 3 SELECT 1"); err != nil || !slices.Equal(errorNumbers(r), []int32{int32(refusal.ClientPaused)}) {
				t.Fatalf("got %v, %v", r.Errors(), err)
			}
			n.setIgnoresErrors(true)
			sendBatch(t, c, "SET LOCK_TIMEOUT 3")
			n.awaitExtendedWaits(1)
			n.srv.SetPauses(nil)
			readSuccess(t, c)
			n.awaitExtendedWaits(0)
			if tc.pooled { // the option of the refused batch has taken effect too
				expectTrue(t, c, "@@DATEFIRST = 3")
			} else {
				expectTrue(t, c, "@@DATEFIRST = 4")
			}
		}))
	}
}

func TestOtherRefusalsMarkWhateverTheSetting(t *testing.T) {
	inVirtualTime(t, testOtherRefusalsMarkWhateverTheSetting)
}

func testOtherRefusalsMarkWhateverTheSetting(t *testing.T) {
	n, _, _ := startPrepared(t, 2)
	n.setIgnoresErrors(true)
	stray, homeless, other := n.connect(credentials()), n.connect(credentials()), n.connect(credentials())
	stray.Transaction = 7
	if r, err := stray.Query("SELECT 1"); err != nil || !slices.Equal(errorNumbers(r), []int32{int32(refusal.StrayTransaction)}) {
		t.Fatalf("got %v, %v", r.Errors(), err)
	}

	query(t, other, "CREATE DATABASE gone")
	query(t, homeless, "USE gone")
	mustBegin(t, homeless)
	query(t, other, "DROP DATABASE gone")
	if r, err := homeless.Query("SELECT 1"); err != nil || !slices.Equal(errorNumbers(r), []int32{911}) {
		t.Fatalf("got %v, %v", r.Errors(), err)
	}
	n.expectMarks(2)
}
