package session

import (
	"encoding/binary"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// stuckServer answers every request except those for which stuck returns true. It answers such a
// request only after an attention, or never if deaf is set.
func stuckServer(deaf *atomic.Bool, stuck func(c *tdstest.ServerConn, m tds.Message, text string) bool) tdstest.Script {
	return resettingServer(func(c *tdstest.ServerConn, m tds.Message, text string) error {
		switch {
		case m.Type == tds.PacketAttention && deaf.Load():
			return nil
		case m.Type == tds.PacketAttention:
			return cancelInTwoMessages(c)
		case stuck(c, m, text):
			return nil
		case m.Type == tds.PacketRPC:
			return c.Reply(responseWithHandle(c, 7))
		case text == beginOnServer:
			b := tds.EnvChange{Type: tds.EnvBeginTransaction, NewBytes: tds.TransactionBytes(9)}.Append(nil)
			return c.Reply(tds.Done{CurCmd: tds.CurCmdBegin}.Append(b, c.Version))
		}
		return replyOneRow(c, m)
	})
}

// responseWithHandle returns a response with a handle, for sp_prepare and for calls that also execute.
func responseWithHandle(c *tdstest.ServerConn, handle int32) []byte {
	b := []byte{byte(tds.TokenReturnStatus), 0, 0, 0, 0}
	b = tds.ReturnValue{Status: tds.ParamByRef, Type: intN, Value: binary.LittleEndian.AppendUint32([]byte{4}, uint32(handle))}.Append(b, c.Version)
	return tds.Done{Kind: tds.TokenDoneProc, CurCmd: tds.CurCmdExecute}.Append(b, c.Version)
}

// A cancel while the node prepares a backend is answered immediately, whatever the server does. A
// backend that is still usable is kept.
func TestCancelWhilePreparing(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name string
		deaf bool
		open int64 // expected number of open backends
	}{{"acknowledged", false, 2}, {"the server is deaf", true, 1}} {
		t.Run(tt.name, virtual(func(t *testing.T) {
			var deaf atomic.Bool
			deaf.Store(tt.deaf)
			reached := make(chan struct{}, 4)
			srv := newServer(t, stuckServer(&deaf, func(c *tdstest.ServerConn, _ tds.Message, text string) bool {
				if c.Number == 0 || !strings.HasPrefix(text, "SET DATEFIRST") {
					return false
				}
				reached <- struct{}{}
				return true
			}))
			n := startNode(t, srv.Addr(), transactionPooled(2))
			c, other := n.connect(credentials()), n.connect(credentials())
			query(t, c, "SET DATEFIRST 3")
			query(t, other, "CREATE TABLE #mine (a int)") // occupies the backend that has the setting
			if err := c.Batch("SELECT 1", 0); err != nil {
				t.Fatal(err)
			}
			<-reached
			if err := c.Attention(); err != nil {
				t.Fatal(err)
			}
			if got := readDoneStatuses(t, c, 2); got[0] != tds.DoneError || got[1] != tds.DoneAttention {
				t.Errorf("got %v", got)
			}
			n.awaitGauges(tt.open, tt.open-1, 1)
			for _, m := range received(srv, tds.PacketSQLBatch) {
				if b, err := tds.DecodeSQLBatch(m.Message.Payload, tds.V74); err != nil || b.Text == "SELECT 1" {
					t.Errorf("%q reached the server, %v", b.Text, err)
				}
			}
		}))
	}
}

// The node may block while it prepares a backend for a request, for example on a schema lock. That
// wait has no timeout of its own. It ends when the server responds or the client cancels.
func TestPreparationWaitsAsTheClientDoes(t *testing.T) {
	inVirtualTime(t, testPreparationWaitsAsTheClientDoes)
}

func testPreparationWaitsAsTheClientDoes(t *testing.T) {
	var deaf, locked atomic.Bool
	reached := make(chan struct{}, 4)
	unlock := make(chan struct{})
	srv := newServer(t, stuckServer(&deaf, func(c *tdstest.ServerConn, m tds.Message, _ string) bool {
		if m.Type != tds.PacketRPC || !locked.Load() {
			return false
		}
		reached <- struct{}{}
		select {
		case <-unlock:
			return false
		default:
			return true
		}
	}))
	n := startNode(t, srv.Addr(), func(o *setup) {
		transactionPooled(2)(o)
		o.cleanTimeout = 20 * time.Millisecond
	})
	c, other := n.connect(credentials()), n.connect(credentials())
	handle := rpc(t, c, tds.ProcPrepare, prepareParams("@a int", "UPDATE t SET a = @a"))
	query(t, other, "CREATE TABLE #mine (a int)")
	query(t, c, beginOnServer)
	locked.Store(true)
	execute := func() {
		t.Helper()
		if err := c.RPC(tds.RPCHeader{ProcID: tds.ProcExecute}, intParam(intParam(nil, handle), 7), 0); err != nil {
			t.Fatal(err)
		}
		<-reached
	}
	execute()
	if err := c.Attention(); err != nil {
		t.Fatal(err)
	}
	if got := readDoneStatuses(t, c, 2); got[0] != tds.DoneError || got[1] != tds.DoneAttention {
		t.Errorf("got %v", got)
	}
	if c.Transaction == 0 {
		t.Fatal("the transaction is gone")
	}
	n.awaitGauges(2, 0, 2)
	close(unlock)
	execute()
	if got := readDoneStatuses(t, c, 1); got[0]&tds.DoneError != 0 {
		t.Errorf("got %v", got)
	}
	_ = c.Close()
	_ = other.Close()
	n.awaitNoClients()
	n.awaitGauges(2, 2, 0)
}

// A client that disconnects frees the backend that is being prepared for it, even if its request is
// incomplete. The test runs in real time, because only a socket shows a disconnect behind unread data.
func TestLeavingWhilePreparing(t *testing.T) {
	t.Parallel()
	t.Run("buffered", func(t *testing.T) { testLeavingWhilePreparing(t, func(*setup) {}) })
	t.Run("streamed", func(t *testing.T) { testLeavingWhilePreparing(t, streamingRequests) })
}

func testLeavingWhilePreparing(t *testing.T, memory func(*setup)) {
	for _, text := range []string{"SELECT 1", "SELECT 1 --" + strings.Repeat("x", maxReadAhead/2)} {
		var deaf atomic.Bool
		reached := make(chan struct{}, 4)
		srv := newServer(t, stuckServer(&deaf, func(c *tdstest.ServerConn, _ tds.Message, text string) bool {
			if c.Number == 0 || !strings.HasPrefix(text, "SET DATEFIRST") {
				return false
			}
			reached <- struct{}{}
			return true
		}))
		n := startNode(t, srv.Addr(), func(o *setup) {
			transactionPooled(2)(o)
			memory(o)
			// cleanTimeout is also the interval of the disconnect check during an unfinished request.
			if len(text) > maxReadAhead/2 {
				o.cleanTimeout = 20 * time.Millisecond
			}
		})
		c, other := n.connect(credentials()), n.connect(credentials())
		query(t, c, "SET DATEFIRST 3")
		query(t, other, "CREATE TABLE #mine (a int)")
		if err := c.Batch(text, 0); err != nil {
			t.Fatal(err)
		}
		<-reached
		_ = c.Close()
		n.awaitGauges(2, 1, 1)
		eventually(t, "its session ends", func() bool { return n.srv.Connections() == 1 })
	}
}
