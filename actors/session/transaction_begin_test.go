package session

import (
	"fmt"
	"io"
	"slices"
	"sync"
	"testing"
	"time"

	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// runTransMgr runs a request to the transaction manager.
func runTransMgr(t testing.TB, c *tdstest.Client, m tds.TransMgr) tdstest.Response {
	t.Helper()
	if err := c.TransMgr(m); err != nil {
		t.Fatal(err)
	}
	r, err := c.Read()
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// mustBegin begins a transaction, and checks that the response has nothing else.
func mustBegin(t testing.TB, c *tdstest.Client) {
	t.Helper()
	if r := runTransMgr(t, c, tds.TransMgr{Type: tds.TMBegin}); r.Err() != nil || c.Transaction == 0 {
		t.Fatalf("%+v", r)
	}
}

// commitAndBegin commits, and begins the next transaction as drivers with autocommit
// off do.
func commitAndBegin(t testing.TB, c *tdstest.Client) {
	t.Helper()
	was := c.Transaction
	r := runTransMgr(t, c, tds.TransMgr{Type: tds.TMCommit, BeginNext: true})
	if r.Err() != nil || c.Transaction == 0 || c.Transaction == was {
		t.Fatalf("%+v, %x after %x", r, c.Transaction, was)
	}
}

// Clients with autocommit off hold a backend only once their transaction has run a statement.
func TestIdleTransactionsHoldNothing(t *testing.T) { inVirtualTime(t, testIdleTransactionsHoldNothing) }

func testIdleTransactionsHoldNothing(t *testing.T) {
	n, srv, _ := startPrepared(t, 5)
	query(t, n.connect(credentials()), "CREATE TABLE t (a int)")
	clients := make([]*tdstest.Client, 100)
	for i := range clients {
		clients[i] = n.connect(credentials())
		mustBegin(t, clients[i])
	}
	n.awaitGauges(1, 1, 0)
	var wg sync.WaitGroup
	for _, c := range clients {
		wg.Go(func() {
			for range 3 {
				for _, text := range []string{"SELECT 1", "INSERT t VALUES (1)"} {
					if r, err := c.Query(text); err != nil || r.Err() != nil {
						t.Error(r, err)
						return
					}
				}
				commitAndBegin(t, c)
			}
		})
	}
	wg.Wait()
	eventually(t, "idle clients take no backend", func() bool { return n.governor.Gauges.InUse() == 0 })
	if most := srv.Stats().PeakSessions; most > 5 {
		t.Errorf("%d sessions at the server", most)
	}
	if r := query(t, clients[0], "SELECT a FROM t"); r.Rows != 300 {
		t.Errorf("%d rows", r.Rows)
	}
}

// beginServer is a server that counts BEGIN requests and answers them as the test directs.
type beginServer struct {
	mu    sync.Mutex
	count int
	do    func(c *tdstest.ServerConn, n int) (done bool, err error)
}

func (b *beginServer) script() tdstest.Script {
	return sqlServer(func(c *tdstest.ServerConn, m tds.Message, text string) error {
		switch m.Type {
		case tds.PacketAttention:
			return tdstest.AcknowledgeAttention(c)
		case tds.PacketTransMgr:
		default:
			return replyOneRow(c, m)
		}
		tm, err := tds.DecodeTransMgr(m.Payload, c.Version)
		if err != nil {
			return err
		}
		e := tds.EnvChange{Type: tds.EnvCommitTransaction, OldBytes: tds.TransactionBytes(tm.Headers.Transaction)}
		if tm.Type == tds.TMBegin {
			b.mu.Lock()
			b.count++
			n := b.count
			b.mu.Unlock()
			if done, err := b.do(c, n); done {
				return err
			}
			e = tds.EnvChange{Type: tds.EnvBeginTransaction, NewBytes: tds.TransactionBytes(uint64(n))}
		}
		var head []byte
		if m.Status&tds.StatusReset != 0 {
			head = tds.EnvChange{Type: tds.EnvResetConnection}.Append(nil)
		}
		return c.Reply(tds.Done{}.Append(e.Append(head), c.Version))
	})
}

// If the server refuses a deferred BEGIN, the node repeats it on another connection, and the transaction
// stays open.
func TestBeginIsRefused(t *testing.T) {
	t.Parallel()
	s := &beginServer{do: func(c *tdstest.ServerConn, n int) (bool, error) {
		if n > 1 {
			return false, nil
		}
		e := tds.ServerError{Number: 40549, State: 1, Class: 16, Text: "the session has a long transaction"}
		return true, c.Reply(tds.Done{Status: tds.DoneError}.Append(e.Append(nil, c.Version), c.Version))
	}}
	n := startNode(t, newServer(t, s.script()).Addr(), transactionPooled(1))
	c := n.connect(credentials())
	mustBegin(t, c)
	r, err := c.Query(holdingQuery)
	if err != nil || r.Err() != nil || c.Transaction == 0 || s.count != 2 {
		t.Errorf("%v, %v, transaction %x, %d begins", r, err, c.Transaction, s.count)
	}
	n.awaitGauges(1, 0, 1)
}

// Losing the server does not affect a client whose transaction is empty.
func TestServerGoesBeforeTheBegin(t *testing.T) {
	t.Parallel()
	s := &beginServer{do: func(_ *tdstest.ServerConn, n int) (bool, error) { return n%2 == 1, io.EOF }}
	n := startNode(t, newServer(t, s.script()).Addr(), transactionPooled(1))
	c := n.connect(credentials())
	mustBegin(t, c)
	for range 3 {
		query(t, c, holdingQuery)
		commitAndBegin(t, c)
	}
	if s.count != 6 {
		t.Errorf("%d begins", s.count)
	}
	n.awaitGauges(1, 1, 0)
}

// A request that is refused or canceled in the queue leaves the transaction open and empty.
func TestEmptyTransactionOutlivesRequests(t *testing.T) {
	inVirtualTime(t, testEmptyTransactionOutlivesRequests)
}

func testEmptyTransactionOutlivesRequests(t *testing.T) {
	n, _, _ := startPrepared(t, 1)
	other, c := n.connect(credentials()), n.connect(credentials())
	mustBegin(t, c)
	query(t, other, beginOnServer)
	if err := c.Batch("SELECT 1", 0); err != nil {
		t.Fatal(err)
	}
	eventually(t, "it waits", func() bool { return n.governor.Gauges.Waiting.Load() == 1 })
	if err := c.Attention(); err != nil {
		t.Fatal(err)
	}
	if got := readDoneStatuses(t, c, 2); got[1]&tds.DoneAttention == 0 {
		t.Errorf("%v", got)
	}
	query(t, other, "COMMIT")
	if r := query(t, c, holdingQuery+" WHERE @@TRANCOUNT = 1"); r.Rows != 1 {
		t.Error("it is not in its transaction")
	}
	n.awaitGauges(1, 0, 1)
	commitAndBegin(t, c)
	n.awaitGauges(1, 1, 0)
}

// The client sees its own descriptor wherever a transaction ends, however the response is split
// into packets.
func TestDescriptorsInPieces(t *testing.T) {
	t.Parallel()
	const real = 0x0102030405060708
	size := 0
	srv := newServer(t, sqlServer(func(c *tdstest.ServerConn, m tds.Message, text string) error {
		begun := tds.EnvChange{Type: tds.EnvBeginTransaction, NewBytes: tds.TransactionBytes(real)}
		switch {
		case m.Type == tds.PacketAttention:
			return tdstest.AcknowledgeAttention(c)
		case m.Type == tds.PacketTransMgr:
			return c.Reply(tds.Done{}.Append(begun.Append(nil), c.Version))
		case m.Type == tds.PacketSQLBatch:
			h, err := tds.DecodeAllHeaders(m.Payload, c.Version)
			if err != nil || h.Transaction != real {
				return fmt.Errorf("a request of transaction %x, %w", h.Transaction, err)
			}
		}
		b := stateToken(1, true, 70, 3)
		b = tds.EnvChange{Type: tds.EnvRollbackTransaction, OldBytes: tds.TransactionBytes(real)}.Append(b)
		b = append(b, tdstest.IntRows(1, 2)(c, m)...)
		return replyInPackets(c, b, size)
	}))
	n := startNode(t, srv.Addr(), transactionPooled(1))
	c := n.connect(credentials())
	for size = 1; size < 60; size++ {
		mustBegin(t, c)
		told := c.Transaction
		r := query(t, c, "SELECT 1")
		if r.Rows != 2 || len(r.Tokens) == 0 || r.Tokens[0].Kind != tds.TokenEnvChange {
			t.Fatalf("packets of %d: %+v", size, r)
		}
		e, err := tds.DecodeEnvChange(r.Tokens[0].Body)
		if err != nil || e.Type != tds.EnvRollbackTransaction || e.Descriptor() != told {
			t.Fatalf("packets of %d: %+v instead of %x, %v", size, e, told, err)
		}
	}
}

// The isolation level of a BEGIN stays with the client.
func TestIsolationComesWithTheBegin(t *testing.T) { inVirtualTime(t, testIsolationComesWithTheBegin) }

func testIsolationComesWithTheBegin(t *testing.T) {
	const level = "SELECT 1 WHERE @@TRANCOUNT = %d AND 4 = (SELECT transaction_isolation_level FROM sys.dm_exec_sessions WHERE session_id = @@SPID)"
	n, srv, _ := startPrepared(t, 1, func(o *setup) { o.transaction.StoredCode = nil }) // catalog queries would be counted
	c, o := n.connect(credentials()), n.connect(credentials())
	query(t, o, "SET TRANSACTION ISOLATION LEVEL READ COMMITTED")
	before := srv.Stats().Requests
	runTransMgr(t, c, tds.TransMgr{Type: tds.TMBegin, Isolation: 4})
	if r := query(t, c, fmt.Sprintf(level, 1)); r.Rows != 1 {
		t.Error("it is not in a serializable transaction")
	}
	if n := srv.Stats().Requests - before; n != 2 {
		t.Errorf("%d requests at the server", n)
	}
	runTransMgr(t, c, tds.TransMgr{Type: tds.TMCommit})
	for _, text := range []string{"SET TRANSACTION ISOLATION LEVEL READ COMMITTED", "SELECT 1"} {
		query(t, o, text)
		if r := query(t, c, fmt.Sprintf(level, 0)); r.Rows != 1 {
			t.Error("the level has not stayed")
		}
	}
}

// A request that names a deferred transaction which has already ended is refused.
func TestStrayEmptyTransaction(t *testing.T) { inVirtualTime(t, testStrayEmptyTransaction) }

func testStrayEmptyTransaction(t *testing.T) {
	n, _, _ := startPrepared(t, 2)
	c := n.connect(credentials())
	mustBegin(t, c)
	told := c.Transaction
	runTransMgr(t, c, tds.TransMgr{Type: tds.TMRollback})
	if got := errorNumbers(inTran(t, c, "SELECT 1", told)); !slices.Equal(got, []int32{int32(refusal.StrayTransaction)}) {
		t.Errorf("got %v", got)
	}
	query(t, c, "SELECT 1")
	n.awaitGauges(1, 1, 0)
}

// A client with an empty transaction counts as idle for drains and session_timeout, in both pooling
// modes.
func TestEmptyTransactionIsIdle(t *testing.T) {
	t.Parallel()
	for _, pooled := range []bool{true, false} {
		for _, way := range []string{"begin", "commit and begin", "text"} {
			for _, expires := range []bool{false, true} {
				t.Run(fmt.Sprint("shared ", pooled, ", ", way, ", expires ", expires), virtual(func(t *testing.T) {
					_, srv, _ := startPrepared(t, 1)
					n := startNode(t, srv.Addr().String(), func(o *setup) {
						if o.limit = 3; pooled {
							transactionPooled(3)(o)
						}
						if expires {
							o.timeouts.Session = time.Millisecond
						}
					})
					cfg := credentials()
					if way == "text" {
						cfg.Login.CltIntName = dbLibrary
					}
					c := n.connect(cfg)
					if way == "text" {
						query(t, c, "BEGIN TRAN")
					} else {
						mustBegin(t, c)
					}
					if way == "commit and begin" {
						query(t, c, "SELECT 1")
						commitAndBegin(t, c)
					}
					p := n.srv.sessions.conns()[0]
					eventually(t, "the client is idle", func() bool { return p.Info().Phase == "idle" })
					if i := p.Info(); i.InTx || !i.EmptyTx || i.Wait.For != WaitClient || i.Wait.Why != whyEmpty {
						t.Errorf("%+v", i)
					}
					n.srv.Census(func(s Standing) {
						if s.State != "idle" || s.InTransaction != 0 {
							t.Errorf("%+v", s)
						}
					})
					if expires {
						n.srv.KeepTime()
					} else {
						n.srv.Drain()
					}
					expectClosed(t, c)
					n.awaitNoClients()
				}))
			}
		}
	}
}

// A client whose transaction has run a statement is not idle.
func TestUsedTransactionIsNotIdle(t *testing.T) {
	t.Parallel()
	for _, pooled := range []bool{true, false} {
		t.Run(fmt.Sprint("shared ", pooled), virtual(func(t *testing.T) {
			_, srv, _ := startPrepared(t, 1)
			n := startNode(t, srv.Addr().String(), func(o *setup) {
				if pooled {
					transactionPooled(1)(o)
				}
			})
			c := n.connect(credentials())
			mustBegin(t, c)
			query(t, c, holdingQuery)
			n.srv.Drain()
			query(t, c, "SELECT 1") // the session stays open, whether the drain has reached it yet or not
			if i := n.srv.sessions.conns()[0].Info(); !i.InTx || i.EmptyTx {
				t.Errorf("%+v", i)
			}
			if r := runTransMgr(t, c, tds.TransMgr{Type: tds.TMCommit}); r.Err() != nil {
				t.Error(r.Err())
			}
			expectClosed(t, c)
			n.awaitNoClients()
		}))
	}
}

// A client that gets no backend receives an error, and stays in its transaction.
func TestEmptyTransactionInTheQueue(t *testing.T) { inVirtualTime(t, testEmptyTransactionInTheQueue) }

func testEmptyTransactionInTheQueue(t *testing.T) {
	s := &txServer{}
	n, _ := startTransactionPooling(t, s, transactionPooled(1))
	a, b := n.connect(credentials()), n.connect(credentials())
	query(t, a, beginOnServer)
	mustBegin(t, b)
	told := b.Transaction
	n.timesOutInQueue(b, "SELECT 1", 50*time.Millisecond)
	if b.Transaction != told {
		t.Errorf("the transaction is %d, want %d", b.Transaction, told)
	}
	query(t, a, "COMMIT")
	query(t, b, "SELECT 1")
	query(t, b, holdingQuery)
	n.awaitGauges(1, 0, 1)
}

// The identity value of an INSERT can be read after the commit too.
func TestIdentityAfterCommit(t *testing.T) { inVirtualTime(t, testIdentityAfterCommit) }

func testIdentityAfterCommit(t *testing.T) {
	_, srv, _ := startPrepared(t, 1)
	n := startNode(t, srv.Addr().String(), func(o *setup) {
		transactionPooled(1)(o)
		o.transaction.IdentityHold = time.Hour
	})
	c := n.connect(credentials())
	query(t, c, "CREATE TABLE numbered (id int IDENTITY(1, 1), a int)")
	mustBegin(t, c)
	for range 3 {
		query(t, c, "INSERT numbered (a) VALUES (1)")
		commitAndBegin(t, c)
		n.awaitGauges(1, 0, 1)
		if r := query(t, c, "SELECT 1 WHERE @@IDENTITY IS NOT NULL AND @@TRANCOUNT = 1"); r.Rows != 1 {
			t.Error("the identity is gone")
		}
		commitAndBegin(t, c)
	}
}

// A client keeps a connection on which another client has generated an identity value. It then runs an
// INSERT that adds no rows. SCOPE_IDENTITY() must not return the other client's value. Each case keeps
// the connection for a different reason.
func TestIdentityOfOthersInAKeptConnection(t *testing.T) {
	t.Parallel()
	for name, keep := range map[string]func(*testing.T, *tdstest.Client){
		"a transaction that began late": func(t *testing.T, c *tdstest.Client) { mustBegin(t, c) },
		"one that a commit has begun": func(t *testing.T, c *tdstest.Client) {
			mustBegin(t, c)
			commitAndBegin(t, c)
		},
		"implicit transactions": func(t *testing.T, c *tdstest.Client) { query(t, c, "SET IMPLICIT_TRANSACTIONS ON") },
		"@@ROWCOUNT was read":   func(t *testing.T, c *tdstest.Client) { query(t, c, "SELECT @@ROWCOUNT") },
	} {
		t.Run(name, virtual(func(t *testing.T) {
			_, srv, _ := startPrepared(t, 1)
			n := startNode(t, srv.Addr().String(), func(o *setup) {
				transactionPooled(1)(o)
				o.transaction.IdentityHold = 100 * time.Millisecond
			})
			c, other := n.connect(credentials()), n.connect(credentials())
			query(t, other, "CREATE TABLE numbered (id int IDENTITY(1, 1), a int)")
			keep(t, c)
			query(t, other, "INSERT numbered (a) VALUES (1)")
			query(t, c, "SELECT COUNT(*) FROM numbered")
			query(t, c, "INSERT numbered (a) SELECT 1 WHERE 1 = 0")
			if r := query(t, c, "SELECT 1 WHERE SCOPE_IDENTITY() IS NOT NULL"); r.Rows != 0 {
				t.Error("it has got the key of another client")
			}
		}))
	}
}

// The isolation level of a BEGIN stays with the client: for empty transactions, on any backend, and in
// TDS versions that begin transactions by SQL text.
func TestLevelOfATransactionBegunLate(t *testing.T) {
	t.Parallel()
	const serializable = 4
	level := func(t *testing.T, c *tdstest.Client, v tds.Version) string {
		t.Helper()
		r := query(t, c, "SELECT CAST(transaction_isolation_level AS nvarchar(2)) FROM sys.dm_exec_sessions WHERE session_id = @@SPID")
		got, err := tds.Texts(r.Message.Payload, v, false)
		if err != nil || len(got) != 1 {
			t.Fatal(got, err)
		}
		return got[0]
	}
	for _, v := range []tds.Version{tds.V71, tds.V74} {
		for name, before := range map[string]string{"without a backend": "SELECT 1", "with one": "CREATE TABLE #t (a int)"} {
			for _, runs := range []bool{false, true} {
				t.Run(fmt.Sprint(v, " ", name, ", something runs ", runs), virtual(func(t *testing.T) {
					n, _, _ := startPrepared(t, 2)
					cfg := credentials()
					cfg.Login.Version = v
					c := n.connect(cfg)
					query(t, c, before)
					runTransMgr(t, c, tds.TransMgr{Type: tds.TMBegin, Isolation: serializable})
					if runs {
						if got := level(t, c, v); got != "4" {
							t.Errorf("in the transaction the level is %s", got)
						}
					}
					runTransMgr(t, c, tds.TransMgr{Type: tds.TMRollback})
					if got := level(t, c, v); got != "4" {
						t.Errorf("after the transaction the level is %s", got)
					}
				}))
			}
		}
	}
}

// If a cancel arrives while the server begins the transaction, the transaction still belongs to the
// client, and ends when the client ends it.
func TestCancelWhileATransactionIsBegun(t *testing.T) {
	inVirtualTime(t, testCancelWhileATransactionIsBegun)
}

func testCancelWhileATransactionIsBegun(t *testing.T) {
	n, _, _ := startPrepared(t, 2)
	c := n.connect(credentials())
	query(t, c, "CREATE TABLE #t (a int)") // pins the client to its backend
	for i := range rounds(200) {
		mustBegin(t, c)
		if err := c.Batch("SELECT 1", 0); err != nil {
			t.Fatal(err)
		}
		testwait.Pause(t.Context(), time.Duration(i%20)*20*time.Microsecond)
		if err := c.Attention(); err != nil {
			t.Fatal(err)
		}
		for acknowledged := false; !acknowledged; {
			r, err := c.Read()
			if err != nil {
				t.Fatal(err)
			}
			d, _ := r.Done()
			acknowledged = d.Status&tds.DoneAttention != 0
		}
		if r := runTransMgr(t, c, tds.TransMgr{Type: tds.TMRollback}); r.Err() != nil {
			t.Fatalf("turn %d: %v", i, r.Err())
		}
		query(t, c, "SELECT 1") // fails with error 3989 if a transaction is open without the client's knowledge
	}
}

// The query for type information, which ODBC drivers send when they connect, does not begin the
// client's transaction. The next statement does.
func TestTypeInformationHoldsNothing(t *testing.T) { inVirtualTime(t, testTypeInformationHoldsNothing) }

func testTypeInformationHoldsNothing(t *testing.T) {
	n, _, _ := startPrepared(t, 1)
	c, other := n.connect(credentials()), n.connect(credentials())
	mustBegin(t, c)
	told := c.Transaction
	query(t, c, "sp_datatype_info_100 12, @ODBCVer = 3")
	query(t, other, "SELECT 1")
	if err := c.RPC(tds.RPCHeader{Name: "[sys].sp_datatype_info_100"}, intParam(nil, 4), 0); err != nil {
		t.Fatal(err)
	}
	if r, err := c.Read(); err != nil || r.Err() != nil || r.Rows == 0 || c.Transaction != told {
		t.Fatalf("%d rows, %v, %v", r.Rows, r.Err(), err)
	}
	query(t, other, "SELECT 1")
	query(t, c, holdingQuery)
	assertCondition(t, c, "@@TRANCOUNT = 1")
	n.awaitGauges(1, 0, 1)
	commitAndBegin(t, c)
}
