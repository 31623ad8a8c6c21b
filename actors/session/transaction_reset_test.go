package session

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// leftoverStates lists state that the previous user of a driver's pooled connection can leave, each
// with a query that returns a row if the state is visible.
var leftoverStates = []struct{ name, leave, see string }{
	{"session context", "EXEC sp_set_session_context N'tenant', N'first'", "SELECT 1 WHERE SESSION_CONTEXT(N'tenant') IS NOT NULL"},
	{"CONTEXT_INFO", "SET CONTEXT_INFO 0x01", "SELECT 1 WHERE CONTEXT_INFO() = 0x01"},
	{"in a procedure", "EXEC p_context", "SELECT 1 WHERE SESSION_CONTEXT(N'tenant') IS NOT NULL"},
	{"a setting", "SET XACT_ABORT ON", "SELECT 1 WHERE @@OPTIONS & 16384 <> 0"},
	{"a temporary table", "CREATE TABLE #t (a int)", "SELECT 1 WHERE OBJECT_ID('tempdb..#t') IS NOT NULL"},
	{"an identity", "INSERT numbered (a) VALUES (1)", "SELECT 1 WHERE @@IDENTITY IS NOT NULL"},
	{"a transaction", "BEGIN TRAN INSERT numbered (a) VALUES (1)", "SELECT 1 WHERE @@TRANCOUNT > 0"},
	{"a number of rows", "SELECT 1 AS a", "SELECT 1 WHERE @@ROWCOUNT > 0"},
}

// sendReset sends a request with a reset, as a driver's pool does for the next user: outside any
// transaction of the previous one.
func sendReset(t *testing.T, c *tdstest.Client, typ tds.PacketType, extra tds.Status, body []byte) {
	t.Helper()
	if err := c.Send(typ, tds.StatusReset|extra, body); err != nil {
		t.Fatal(err)
	}
	c.Transaction = 0
}

func batchOf(text string, tran uint64) []byte {
	return tds.SQLBatch{Headers: tds.AllHeaders{Transaction: tran}, Text: text}.Append(nil, tds.V74)
}

// A driver sends a reset only once. If that request reaches no server, in any of these ways, the next
// request must still see none of the previous user's state.
func TestResetThatReachesNoServer(t *testing.T) {
	t.Parallel()
	read := func(t *testing.T, c *tdstest.Client) {
		t.Helper()
		if _, err := c.Read(); err != nil {
			t.Fatal(err)
		}
	}
	// begin starts a long request. If it is streamed, its first part reaches a server.
	begin := func(t *testing.T, c *tdstest.Client, n *node) {
		t.Helper()
		b := tds.AppendMessage(nil, tds.PacketSQLBatch, tds.StatusReset, 0, 4096, batchOf(longText("SELECT 1"), 0))
		b = b[:len(b)/4096*4096]
		b[len(b)-4096+1] &^= byte(tds.StatusEOM)
		if _, err := c.Conn().Write(b); err != nil {
			t.Fatal(err)
		}
		c.Transaction = 0
		synctest.Wait()
		if n.srv.limits().marsBytes == 1 { // streamingRequests
			eventually(t, "a backend is taken", func() bool { return n.governor.Gauges.InUse() == 1 })
		}
	}
	for _, way := range []struct {
		name  string
		taken bool // other clients hold all free connections
		lose  func(t *testing.T, n *node, c *tdstest.Client)
	}{
		{"refused in the queue", true, func(t *testing.T, n *node, c *tdstest.Client) {
			n.withQueueTimeout(100*time.Millisecond, func() {
				sendReset(t, c, tds.PacketSQLBatch, 0, batchOf("SELECT 1", 0))
				read(t, c)
			})
		}},
		{"cancelled in the queue", true, func(t *testing.T, _ *node, c *tdstest.Client) {
			sendReset(t, c, tds.PacketSQLBatch, 0, batchOf("SELECT 1", 0))
			if err := c.Attention(); err != nil {
				t.Fatal(err)
			}
			for {
				r, err := c.Read()
				if err != nil {
					t.Fatal(err)
				}
				if d, _ := r.Done(); d.Status&tds.DoneAttention != 0 {
					return
				}
			}
		}},
		{"taken back by the client", false, func(t *testing.T, _ *node, c *tdstest.Client) {
			sendReset(t, c, tds.PacketSQLBatch, tds.StatusIgnore, batchOf("SELECT 1", 0))
			read(t, c)
		}},
		{"given up halfway", false, func(t *testing.T, n *node, c *tdstest.Client) {
			begin(t, c, n)
			if err := c.Attention(); err != nil {
				t.Fatal(err)
			}
			if got := readDoneStatuses(t, c, 1); got[0]&tds.DoneAttention == 0 {
				t.Errorf("%v", got)
			}
		}},
		{"taken back at its end", false, func(t *testing.T, n *node, c *tdstest.Client) {
			begin(t, c, n)
			last := tds.Header{Type: tds.PacketSQLBatch, Status: tds.StatusEOM | tds.StatusIgnore, Length: tds.HeaderSize}
			if _, err := c.Conn().Write(last.Append(nil)); err != nil {
				t.Fatal(err)
			}
			read(t, c)
		}},
		{"in a transaction that is over", false, func(t *testing.T, _ *node, c *tdstest.Client) {
			sendReset(t, c, tds.PacketSQLBatch, 0, batchOf("SELECT 1", 4711))
			read(t, c)
		}},
		{"answered by the node", false, func(t *testing.T, _ *node, c *tdstest.Client) {
			sendReset(t, c, tds.PacketTransMgr, 0, tds.TransMgr{Type: tds.TMBegin}.Append(nil, tds.V74))
			r, err := c.Read()
			if err != nil || r.Tokens[0].Kind != tds.TokenEnvChange || tds.EnvType(r.Tokens[0].Body[0]) != tds.EnvResetConnection {
				t.Fatalf("the reset is not acknowledged: %+v, %v", r, err)
			}
			runTransMgr(t, c, tds.TransMgr{Type: tds.TMRollback})
		}},
	} {
		run := func(t *testing.T, memory func(*setup)) {
			_, srv, _ := startPrepared(t, 1)
			n := startNode(t, srv.Addr().String(), func(o *setup) {
				transactionPooled(2)(o)
				memory(o)
			})
			c := n.connect(credentials())
			query(t, c, "CREATE TABLE numbered (id int IDENTITY(1, 1), a int)")
			query(t, c, "CREATE PROCEDURE p_context AS EXEC sp_set_session_context N'tenant', N'first'")
			for _, left := range leftoverStates {
				t.Log(left.name)
				query(t, c, "IF @@TRANCOUNT > 0 ROLLBACK") // ends the mark of the previous round
				query(t, c, left.leave)
				if r := query(t, c, left.see); r.Rows != 1 {
					t.Fatal("it was not left")
				}
				var others []*tdstest.Client
				if way.taken {
					for range 2 {
						o := n.connect(credentials())
						n.withQueueTimeout(100*time.Millisecond, func() { // c may be pinned to one of the two backends
							if r, err := o.Query(beginOnServer); err != nil {
								t.Fatal(err)
							} else if r.Err() == nil {
								others = append(others, o)
							}
						})
					}
				}
				way.lose(t, n, c)
				for _, o := range others {
					query(t, o, "COMMIT")
					_ = o.Close()
				}
				n.awaitGauges(n.governor.Gauges.Open.Load(), n.governor.Gauges.Open.Load(), 0)
				if r := query(t, c, left.see); r.Rows != 0 {
					t.Error("the next user sees it")
				}
			}
		}
		t.Run(way.name, func(t *testing.T) { bufferedAndStreamed(t, run) })
	}
}

// A reset rolls back the client's transaction, and the node must report that. Until then, a driver
// keeps sending the old transaction descriptor, even in the request with the reset. If that request is
// discarded, the rollback must still be reported by the end of the next response.
func TestUndoneTransactionIsTold(t *testing.T) { inVirtualTime(t, testUndoneTransactionIsTold) }

func testUndoneTransactionIsTold(t *testing.T) {
	n, _, _ := startPrepared(t, 1)
	c := n.connect(credentials())
	for name, open := range map[string]func(){
		"by a text":               func() { query(t, c, "BEGIN TRAN") },
		"empty":                   func() { mustBegin(t, c) },
		"begun late, and at work": func() { mustBegin(t, c); query(t, c, holdingQuery) },
	} {
		for _, lost := range []bool{false, true} {
			open()
			status := tds.StatusReset
			if lost {
				if err := c.Send(tds.PacketSQLBatch, status|tds.StatusIgnore, batchOf("SELECT 1", c.Transaction)); err != nil {
					t.Fatal(err)
				}
				if _, err := c.Read(); err != nil {
					t.Fatal(err)
				}
				status = 0
			}
			if err := c.Batch("SELECT 1 WHERE @@TRANCOUNT = 0", status); err != nil {
				t.Fatal(err)
			}
			r, err := c.Read()
			if err != nil || r.Err() != nil || r.Rows != 1 || c.Transaction != 0 {
				t.Errorf("%s, lost %v: %+v, %v, transaction %x", name, lost, r, err, c.Transaction)
			}
			query(t, c, "SELECT 1")
			n.awaitGauges(1, 1, 0)
		}
	}
}

// Only the server can answer the reset of an impersonating session. If the request with the reset is
// refused, the next request carries the reset to the same backend.
func TestRefusedResetOfAnImpersonationIsSentLater(t *testing.T) {
	t.Parallel()
	srv := newServer(t, (&txServer{}).script())
	c := startNode(t, srv.Addr(), transactionPooled(1)).connect(credentials())
	query(t, c, "EXECUTE AS USER = 'x'")
	const endedTransaction = 4711
	sendReset(t, c, tds.PacketSQLBatch, 0, batchOf("SELECT 1", endedTransaction))
	if r, err := c.Read(); err != nil || r.Err() == nil {
		t.Fatalf("the request is not refused: %+v, %v", r, err)
	}
	query(t, c, "SELECT 2")
	if got, want := batches(t, srv, tds.V74), []string{"EXECUTE AS USER = 'x'", "!SELECT 2"}; !slices.Equal(got, want) {
		t.Errorf("the server got %q, want %q", got, want)
	}
}

// Without an acknowledgement, the session may still have the state of the connection's previous user.
func TestUnacknowledgedResetOfAPinnedClientClosesTheBackend(t *testing.T) {
	t.Parallel()
	n, _ := startTransactionPooling(t, &txServer{ignoresResets: true}, transactionPooled(1))
	c := n.connect(credentials())
	query(t, c, "EXECUTE AS USER = 'x'")
	sendReset(t, c, tds.PacketSQLBatch, 0, batchOf("SELECT 1", 0))
	if _, err := c.Read(); err != nil {
		t.Fatal(err)
	}
	if r, err := c.Query("SELECT 2"); err == nil && r.Err() == nil {
		t.Fatal("the client goes on in a session that was not reset")
	}
	n.awaitGauges(0, 0, 0)
}
