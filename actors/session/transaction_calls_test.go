package session

import (
	"bytes"
	"encoding/binary"
	"testing"

	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// prepExecRPC returns the parameters of sp_prepexecrpc, without the called procedure's arguments.
func prepExecRPC(text string) []byte {
	return textParam(append(tds.ParamHeader{Status: tds.ParamByRef, Type: intN}.Append(nil), 0), "", text)
}

// Clients that call procedures as ODBC does share one backend, whether or not the procedure exists.
func TestTransactionODBCCalls(t *testing.T) { inVirtualTime(t, testTransactionODBCCalls) }

func testTransactionODBCCalls(t *testing.T) {
	n, _, pins := startPrepared(t, 1)
	clients := []*tdstest.Client{n.connect(credentials()), n.connect(credentials())}
	query(t, clients[0], "CREATE PROCEDURE dbo.p @a int AS SELECT @a AS a")
	handles := make([]int32, len(clients))
	for i, c := range clients {
		if handles[i] = rpc(t, c, tds.ProcPrepExecRPC, intParam(prepExecRPC("{call dbo.p(?)}"), 1)); handles[i] == 0 {
			t.Fatal("no handle")
		}
	}
	for range 3 {
		for i, c := range clients {
			rpc(t, c, tds.ProcExecute, intParam(intParam(nil, handles[i]), 2))
			if err := c.RPC(tds.RPCHeader{ProcID: tds.ProcPrepExecRPC}, intParam(prepExecRPC("{call dbo.nobody(?)}"), 1), 0); err != nil {
				t.Fatal(err)
			}
			if r, err := c.Read(); err != nil || r.Err() == nil {
				t.Errorf("a procedure that is not there: %v, %v", err, r.Err())
			}
		}
	}
	for i, c := range clients {
		rpc(t, c, tds.ProcUnprepare, intParam(nil, handles[i]))
	}
	if got := pins.get(); got != "" {
		t.Errorf("pinned: %s", got)
	}
}

// A cursor pins its client while it is open, and no longer.
func TestTransactionCursorEnds(t *testing.T) { inVirtualTime(t, testTransactionCursorEnds) }

func testTransactionCursorEnds(t *testing.T) {
	n, _, pins := startPrepared(t, 1)
	a, b := n.connect(credentials()), n.connect(credentials())
	output := append(tds.ParamHeader{Status: tds.ParamByRef, Type: intN}.Append(nil), 0)
	for range 3 {
		r := call(t, a, tds.ProcCursorOpen, textParam(output[:len(output):len(output)], "", "SELECT 1 AS a"))
		cursor := int32(0)
		for _, token := range r.Tokens {
			if rv, err := tds.DecodeReturnValue(token.Body, a.Version, false); token.Kind == tds.TokenReturnValue && err == nil && rv.Ordinal == 0 {
				cursor, _ = rv.Int()
			}
		}
		if cursor == 0 {
			t.Fatal("no cursor")
		}
		call(t, a, tds.ProcCursorFetch, intParam(intParam(intParam(intParam(nil, cursor), 2), 0), 1))
		call(t, a, tds.ProcCursorClose, intParam(nil, cursor))
		query(t, b, "SELECT 1 AS one") // succeeds only if the pool's single backend was released
	}
	if got := pins.get(); got != "cursor,cursor,cursor" {
		t.Errorf("pinned: %s", got)
	}
}

// A cursor whose open was canceled does not pin. The client has no handle for it, and any leftover
// state is cleared before the next request.
func TestCursorThatWasCancelled(t *testing.T) {
	t.Parallel()
	for _, proc := range []tds.ProcID{tds.ProcCursorOpen, tds.ProcCursorExecute, tds.ProcCursorPrepExec, tds.ProcCursorPrepare} {
		begun := make(chan struct{}, 1)
		srv := newServer(t, sqlServer(func(c *tdstest.ServerConn, m tds.Message, _ string) error {
			if m.Type != tds.PacketRPC {
				return replyOneRowWithReset(c, m)
			}
			begun <- struct{}{}
			return untilAttention(c, nil)
		}))
		n := startNode(t, srv.Addr(), transactionPooled(1))
		a, b := n.connect(credentials()), n.connect(credentials())
		output := append(tds.ParamHeader{Status: tds.ParamByRef, Type: intN}.Append(nil), 0)
		params := append(output[:len(output):len(output)], output...)
		switch proc {
		case tds.ProcCursorOpen:
			params = textParam(output, "", "SELECT a FROM t")
		case tds.ProcCursorExecute:
			params = intParam(nil, 1<<30)
			params = append(params, output...)
		case tds.ProcCursorPrepare:
			params = textParam(textParam(output, "", ""), "", "SELECT a FROM t")
		default:
			params = textParam(textParam(params, "", ""), "", "SELECT a FROM t")
		}
		if err := a.RPC(tds.RPCHeader{ProcID: proc}, params, 0); err != nil {
			t.Fatal(err)
		}
		<-begun
		if err := a.Attention(); err != nil {
			t.Fatal(err)
		}
		readDoneStatuses(t, a, 2)
		if got := pinReasons(n); got != "" {
			t.Fatalf("%v: pinned by %q", proc, got)
		}
		for _, c := range []*tdstest.Client{a, b} {
			query(t, c, "SELECT 1")
		}
		if k := len(received(srv, tds.PacketLogin7)); k != 1 {
			t.Errorf("%v: %d backends", proc, k)
		}
		resets := 0
		for _, m := range srv.Received() {
			if m.Message.Status&tds.StatusReset != 0 {
				resets++
			}
		}
		if resets == 0 {
			t.Errorf("%v: a cursor may be left", proc)
		}
	}
}

func call(t *testing.T, c *tdstest.Client, proc tds.ProcID, params []byte) tdstest.Response {
	t.Helper()
	if err := c.RPC(tds.RPCHeader{ProcID: proc}, params, 0); err != nil {
		t.Fatal(err)
	}
	r, err := c.Read()
	if err != nil || r.Err() != nil {
		t.Fatal(err, r.Err())
	}
	return r
}

// Cursor rows can arrive without metadata: ODBC, PHP and jTDS ask the server to omit it, and this
// test's server complies.
func TestCursorRowsWithoutMetadata(t *testing.T) {
	t.Parallel()
	const cursor = 180150003
	row := []byte{byte(tds.TokenRow), 1, 2, 3, 4}
	ended := []byte{byte(tds.TokenReturnStatus), 0, 0, 0, 0, byte(tds.TokenDoneProc), 0, 0, 0xE0, 0, 0, 0, 0, 0, 0, 0, 0, 0}
	rows := append(row[:len(row):len(row)], ended...)
	server := func() string {
		return newServer(t, sqlServer(func(c *tdstest.ServerConn, m tds.Message, _ string) error {
			if m.Type != tds.PacketRPC {
				return replyOneRowWithReset(c, m)
			}
			headers, err := tds.DecodeAllHeaders(m.Payload, c.Version)
			if err != nil {
				return err
			}
			h, err := tds.DecodeRPCHeader(m.Payload[headers.Size:])
			switch {
			case err != nil:
				return err
			case h.ProcID == tds.ProcCursorOpen:
				b := []byte{byte(tds.TokenColMetadata), 1, 0, 0, 0, 0, 0, 0, 0, byte(tds.TypeInt4), 1, 'a', 0}
				b = append(b, byte(tds.TokenReturnValue), 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, byte(tds.TypeIntN), 4, 4)
				return c.Reply(append(binary.LittleEndian.AppendUint32(b, cursor), ended...))
			case h.ProcID == tds.ProcCursorPrepExec:
				b := []byte{byte(tds.TokenColMetadata), 1, 0, 0, 0, 0, 0, 0, 0, byte(tds.TypeInt4), 1, 'a', 0}
				for i, n := range [...]uint32{1 << 30, cursor} {
					b = append(b, byte(tds.TokenReturnValue), byte(i), 0, 0, 1, 0, 0, 0, 0, 0, 0, byte(tds.TypeIntN), 4, 4)
					b = binary.LittleEndian.AppendUint32(b, n)
				}
				return c.Reply(append(b, ended...))
			case h.ProcID == tds.ProcCursorFetch && h.Options == tds.RPCNoMetadata:
				return c.Reply(rows)
			}
			return c.Reply(ended)
		})).Addr()
	}
	for i := range 4 {
		shared, prepares := i%2 == 0, i >= 2
		n := startNode(t, server(), func(o *setup) {
			if shared {
				transactionPooled(1)(o)
			}
		})
		c := n.connect(credentials())
		output := append(tds.ParamHeader{Status: tds.ParamByRef, Type: intN}.Append(nil), 0)
		if prepares {
			twice := append(output[:len(output):len(output)], output...)
			call(t, c, tds.ProcCursorPrepExec, textParam(textParam(twice, "", ""), "", "SELECT a FROM t"))
		} else {
			call(t, c, tds.ProcCursorOpen, textParam(output, "", "SELECT a FROM t"))
		}
		for range 2 {
			if err := c.RPC(tds.RPCHeader{ProcID: tds.ProcCursorFetch, Options: tds.RPCNoMetadata}, intParam(nil, cursor), 0); err != nil {
				t.Fatal(err)
			}
			if m, err := tds.ReadMessage(c.Conn(), nil, 1<<16); err != nil || !bytes.Equal(m.Payload, rows) {
				t.Errorf("shared %v, prepares %v: %x, %v", shared, prepares, m.Payload, err)
			}
		}
		if got := pinReasons(n); shared && got != "cursor" {
			t.Errorf("an open cursor: pinned by %q", got)
		}
		call(t, c, tds.ProcCursorClose, intParam(nil, cursor))
		query(t, c, "SELECT 1")
		if got := pinReasons(n); got != "" {
			t.Errorf("shared %v: a closed cursor: pinned by %q", shared, got)
		}
		if shared {
			n.awaitGauges(1, 1, 0)
		}
	}
}
