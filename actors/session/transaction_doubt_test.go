package session

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

func expectServerError(t *testing.T, c *tdstest.Client, text string, number int32) {
	t.Helper()
	if r, err := c.Query(text); err != nil || !slices.Contains(errorNumbers(r), number) {
		t.Fatalf("%s: got %v, %v, want error %d", text, r.Errors(), err, number)
	}
}

func TestErrorNumberCanBeReadInATransaction(t *testing.T) {
	t.Parallel()
	eachManualCommit(t, virtualWith(func(t *testing.T, m manualCommit) {
		n, srv, _ := startPrepared(t, 8)
		direct := connectDirectly(t, srv)
		query(t, direct, "CREATE TABLE k (n int PRIMARY KEY) INSERT k VALUES (0)")
		c := m.connect(t, n)
		for i := 1; i <= 2; i++ { // as the first statement, and after a write
			expectServerError(t, c, "INSERT k VALUES (0)", 2627)
			expectTrue(t, c, "@@ERROR = 2627")
			query(t, c, fmt.Sprintf("INSERT k VALUES (%d)", i))
		}
		m.end(t, c, tds.TMCommit)
		expectTrue(t, direct, "(SELECT COUNT(*) FROM k) = 3")
	}))
}

func TestEndOfATransactionClearsTheErrorNumber(t *testing.T) {
	inVirtualTime(t, testEndOfATransactionClearsTheErrorNumber)
}

func testEndOfATransactionClearsTheErrorNumber(t *testing.T) {
	n, _, _ := startPrepared(t, 4, withHold(time.Hour))
	for _, c := range []*tdstest.Client{n.connect71(), n.connect(credentials())} {
		for _, steps := range [][]string{
			{"SELECT 1", "BEGIN TRAN", "COMMIT"},
			{"BEGIN TRAN", "IF @@TRANCOUNT > 0 ROLLBACK"},
			{"BEGIN TRAN", "IF @@TRANCOUNT > 0 ROLLBACK BEGIN TRAN"},
		} {
			query(t, c, steps[0])
			expectServerError(t, c, "SELECT 1 / 0", 8134)
			runSteps(t, c, steps[1:]...)
			if got := mustValueOrLost(t, c, "SELECT CONCAT(@@ERROR, '/', @@ROWCOUNT)"); got != "0/0" {
				t.Errorf("%v, %q: got %s", c.Version, steps, got)
			}
		}
	}
}

func TestErrorNumberCanBeReadAfterAProcedure(t *testing.T) {
	inVirtualTime(t, testErrorNumberCanBeReadAfterAProcedure)
}

func testErrorNumberCanBeReadAfterAProcedure(t *testing.T) {
	n, srv, _ := startPrepared(t, 1, withHold(time.Hour))
	query(t, connectDirectly(t, srv), "CREATE PROCEDURE fails AS SELECT 1 / 0")
	c := n.connect71()
	expectServerError(t, c, "EXEC fails", 8134)
	expectTrue(t, c, "@@ERROR = 8134")
}

// A client whose transaction an error has ended gives up its connection without another request.
func TestDoubtEndsWhileTheClientIsIdle(t *testing.T) {
	inVirtualTime(t, testDoubtEndsWhileTheClientIsIdle)
}

func testDoubtEndsWhileTheClientIsIdle(t *testing.T) {
	n, srv, _ := startPrepared(t, 1)
	query(t, connectDirectly(t, srv), createStock)
	c, other := n.connect71(), n.connect71()
	query(t, c, "SET XACT_ABORT ON BEGIN TRAN "+addStock)
	expectServerError(t, c, "SELECT 1 / 0", 8134)
	expectTrue(t, other, "(SELECT MAX(n) FROM stock) = 3")
	expectTrue(t, c, "@@TRANCOUNT = 0")

	query(t, c, "SET IMPLICIT_TRANSACTIONS ON")
	query(t, c, "IF 1 = 0 DELETE stock")
	query(t, other, "SELECT 1")
	expectTrue(t, c, "@@TRANCOUNT = 0")
}

func TestImplicitWritePinsIfTheNodeMayNotAsk(t *testing.T) {
	inVirtualTime(t, testImplicitWritePinsIfTheNodeMayNotAsk)
}

func testImplicitWritePinsIfTheNodeMayNotAsk(t *testing.T) {
	n, srv, _ := startPrepared(t, 1, func(o *setup) { o.transaction.Transactions = AskNever })
	query(t, connectDirectly(t, srv), createStock)
	c := n.connect71()
	query(t, c, "SET IMPLICIT_TRANSACTIONS ON")
	query(t, c, addStock)
	if got := pinReasons(n); got != "out_of_step" {
		t.Errorf("pinned by %q", got)
	}
}

// holdsResponse returns a server that answers the first batch that contains text only once it is resumed.
func holdsResponse(text string, armed *atomic.Bool, reached chan<- struct{}, resume <-chan struct{}) tdstest.Script {
	return resettingServer(func(c *tdstest.ServerConn, m tds.Message, got string) error {
		if m.Type == tds.PacketAttention {
			return tdstest.AcknowledgeAttention(c)
		}
		if strings.Contains(got, text) && armed.Swap(false) {
			reached <- struct{}{}
			<-resume
		}
		if strings.Contains(got, "SUBSTRING(CONTEXT_INFO()") || strings.Contains(got, "SELECT @@TRANCOUNT") {
			return c.Reply(tdstest.IntRows(0)(c, m))
		}
		return c.Reply(tds.Done{}.Append(nil, c.Version))
	})
}

func TestResponsePrecedesTheQueryForATransaction(t *testing.T) {
	t.Parallel()
	var armed atomic.Bool
	reached, resume := make(chan struct{}, 1), make(chan struct{})
	n := startNode(t, newServer(t, holdsResponse("SELECT @@TRANCOUNT", &armed, reached, resume)).Addr(), transactionPooled(1))
	c := n.connect71()
	armed.Store(true)
	query(t, c, "IF 1 = 0 BEGIN TRAN")
	testwait.Returns(t, "the query", func() { <-reached })
	n.awaitGauges(1, 0, 1)
	close(resume)
	n.awaitGauges(1, 1, 0)
}

func TestOwnBeginIsNotCanceled(t *testing.T) { inVirtualTime(t, testOwnBeginIsNotCanceled) }

func testOwnBeginIsNotCanceled(t *testing.T) {
	var armed atomic.Bool
	reached, resume := make(chan struct{}, 1), make(chan struct{})
	srv := newServer(t, holdsResponse("BEGIN TRANSACTION", &armed, reached, resume))
	n := startNode(t, srv.Addr(), transactionPooled(1))
	c := n.connect71()
	query(t, c, "CREATE TABLE #work (n int)")
	query(t, c, "BEGIN TRAN")
	armed.Store(true)
	sendBatch(t, c, "SELECT 1")
	testwait.Returns(t, "the BEGIN", func() { <-reached })
	if err := c.Attention(); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the node has the cancel", func() bool { return n.srv.Routing.Load().Buckets["b1"].Metrics.Cancels.(*count).get() == 1 })
	testwait.Pause(t.Context(), 50*time.Millisecond) // the server stalls
	close(resume)
	readDoneStatuses(t, c, 2)
	query(t, c, "ROLLBACK")
	isRollback := func(r tdstest.Record) bool { return tds.DecodeUTF16(r.Message.Payload) == "ROLLBACK" }
	if !slices.ContainsFunc(received(srv, tds.PacketSQLBatch), isRollback) {
		t.Error("the server keeps the transaction")
	}
	if len(received(srv, tds.PacketAttention)) > 0 {
		t.Error("the BEGIN was canceled")
	}
}

func TestCancelInTheQueueRollsBackUnderXactAbort(t *testing.T) {
	inVirtualTime(t, testCancelInTheQueueRollsBackUnderXactAbort)
}

func testCancelInTheQueueRollsBackUnderXactAbort(t *testing.T) {
	for _, v := range []tds.Version{tds.V71, tds.V74} {
		for option, count := range map[string]int{"ON": 0, "OFF": 1} {
			n, _, _ := startPrepared(t, 1)
			c := manualCommit{version: v, begin: "SET XACT_ABORT " + option}.connect(t, n)
			query(t, c, "BEGIN TRAN")
			leave := n.occupy()
			sendBatch(t, c, "SELECT 1")
			eventually(t, "the request waits", func() bool { return n.governor.Gauges.Waiting.Load() == 1 })
			if err := c.Attention(); err != nil {
				t.Fatal(err)
			}
			readDoneStatuses(t, c, 2)
			leave()
			expectTrue(t, c, fmt.Sprint("@@TRANCOUNT = ", count))
		}
	}
}

func TestLoneBeginNeedsNoConnection(t *testing.T) { inVirtualTime(t, testLoneBeginNeedsNoConnection) }

func testLoneBeginNeedsNoConnection(t *testing.T) {
	n, srv, _ := startPrepared(t, 1)
	query(t, connectDirectly(t, srv), createStock)
	for _, c := range []*tdstest.Client{n.connect71(), n.connect(credentials())} {
		for _, name := range []string{"", "Transfer", "[a ]] B]"} {
			leave := n.occupy()
			for _, verb := range []string{"BEGIN", "ROLLBACK", "BEGIN", "COMMIT", "/* next */ BEGIN"} {
				query(t, c, verb+" TRAN "+name+";")
			}
			leave()
			query(t, c, "SELECT n FROM stock")
			n.occupy()()
			query(t, c, addStock)
			query(t, c, "ROLLBACK TRAN "+name)
			expectTrue(t, c, "@@TRANCOUNT = 0 AND (SELECT MAX(n) FROM stock) = 3")
		}
	}
}

func TestRollbackRestoresATableWhoseDropBeganTheTransaction(t *testing.T) {
	t.Parallel()
	for name, requests := range map[string][]string{
		"implicit": {"SET IMPLICIT_TRANSACTIONS ON", "DROP TABLE #k"},
		"explicit": {"BEGIN TRANSACTION DROP TABLE #k"},
	} {
		for _, end := range []string{"ROLLBACK", "COMMIT"} {
			t.Run(name+" "+end, virtual(func(t *testing.T) {
				n, _, _ := startPrepared(t, 1, pinningTables)
				other := n.connect(credentials())
				c := manualCommit{version: tds.V71, begin: "CREATE TABLE #k (n int) INSERT #k VALUES (7)"}.connect(t, n)
				for _, text := range append(requests, "IF @@TRANCOUNT > 0 "+end) {
					query(t, c, text)
				}
				if end == "COMMIT" {
					query(t, other, "SELECT 1")
					return
				}
				n.timesOutInQueue(other, "SELECT 1", 100*time.Millisecond)
				expectTrue(t, c, "(SELECT n FROM #k) = 7")
			}))
		}
	}
}
