package session

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"testing"

	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// tokensOf formats the tokens of a response.
func tokensOf(r tdstest.Response) string {
	var all strings.Builder
	fmt.Fprintln(&all, r.Rows, "rows")
	for _, token := range r.Tokens {
		fmt.Fprintf(&all, "%v %x\n", token.Kind, token.Body)
	}
	return all.String()
}

// A client calls sp_execute after another client has used the connection. The node sends the reset and
// the call in one message. The response must equal that of a direct connection.
func TestExecuteAfterAReset(t *testing.T) { inVirtualTime(t, testExecuteAfterAReset) }

func testExecuteAfterAReset(t *testing.T) {
	output := append(tds.ParamHeader{Status: tds.ParamByRef, Type: intN}.Append(nil), 0)
	for _, v := range []tds.Version{tds.V71, tds.V74} {
		n, srv, pins := startPrepared(t, 1)
		login := credentials()
		login.Login.Version = v
		direct := dial(t, srv.Addr().String())
		if err := direct.Connect(login); err != nil {
			t.Fatal(err)
		}
		pooled, other := n.connect(login), n.connect(login)
		separator := byte(tds.RPCBatchFlag)
		if v == tds.V71 {
			separator = tds.RPCBatchFlag71
		}
		var answers [2][]string
		for i, c := range []*tdstest.Client{direct, pooled} {
			double := rpc(t, c, tds.ProcPrepare, prepareParams("@a int, @b int OUTPUT", "SELECT @a AS a SET @b = @a * 2"))
			triple := rpc(t, c, tds.ProcPrepare, prepareParams("@b int OUTPUT", "SET @b = 3"))
			first := append(intParam(intParam(nil, double), 21), output...)
			second := append(intParam(tds.RPCHeader{ProcID: tds.ProcExecute}.Append([]byte{separator}), triple), output...)
			for _, params := range [][]byte{first, slices.Concat(first, second), slices.Concat(first, second, second)} {
				query(t, other, "SELECT 1 AS one")
				answers[i] = append(answers[i], tokensOf(call(t, c, tds.ProcExecute, params)), tokensOf(call(t, c, tds.ProcExecute, params)))
			}
		}
		if !slices.Equal(answers[0], answers[1]) || pins.get() != "" {
			t.Errorf("%v: pins %q, answers\n%s\nnot\n%s", v, pins.get(), answers[1], answers[0])
		}
	}
}

// The server's handle is removed from the response at any packet boundaries, and a request
// whose reset is refused is repeated on another connection.
func TestHandleIsOmittedAcrossPackets(t *testing.T) {
	t.Parallel()
	value := func(ordinal uint16, n uint32) []byte {
		return tds.ReturnValue{Ordinal: ordinal, Status: 1, Type: intN, Value: binary.LittleEndian.AppendUint32([]byte{4}, n)}.Append(nil, tds.V74)
	}
	status, end := []byte{byte(tds.TokenReturnStatus), 0, 0, 0, 0}, tds.Done{Kind: tds.TokenDoneProc}.Append(nil, tds.V74)
	splits := make(chan []int, 1) // packet boundaries for the next sp_prepexec response; nil refuses the reset
	srv := newServer(t, sqlServer(func(c *tdstest.ServerConn, m tds.Message, _ string) error {
		var body []byte
		if m.Status&tds.StatusReset != 0 {
			body = tds.EnvChange{Type: tds.EnvResetConnection}.Append(nil)
		}
		if m.Type != tds.PacketRPC {
			return c.Reply(tds.Done{}.Append(body, c.Version))
		}
		headers, _ := tds.DecodeAllHeaders(m.Payload, c.Version)
		if h, _ := tds.ScanRPC(m.Payload[headers.Size:]); h.ProcID != tds.ProcPrepExec {
			return c.Reply(slices.Concat(body, status, value(0, 1), end))
		}
		ends := <-splits
		if ends == nil {
			splits <- []int{}
			refusal := tds.ServerError{Number: 18056, Class: 20, Text: "the reset failed"}
			return c.Reply(tds.Done{Status: tds.DoneError}.Append(refusal.Append(nil, c.Version), c.Version))
		}
		base, done := len(body)+len(status), 0
		body = slices.Concat(body, status, value(0, 1), value(3, 42), end)
		var packets []byte
		for _, at := range ends {
			packets = tds.AppendMessage(packets, tds.PacketReply, 0, 0, 4096, body[done:base+at])
			packets[len(packets)-(base+at-done)-tds.HeaderSize+1] = 0 // clear the EOM bit
			done = base + at
		}
		_, err := c.Conn().Write(tds.AppendMessage(packets, tds.PacketReply, 0, 0, 4096, body[done:]))
		return err
	}))
	n := startNode(t, srv.Addr(), transactionPooled(1))
	c, other := n.connect(credentials()), n.connect(credentials())
	h := rpc(t, c, tds.ProcPrepare, prepareParams("@b int OUTPUT", "SET @b = 42"))
	params := append(tds.ParamHeader{Status: tds.ParamByRef, Type: intN}.Append(intParam(nil, h)), 0)
	cases := [][]int{nil, {0, 1, 2, 9}, {3, 17, 20}}
	for at := range 2*len(value(0, 1)) + 1 {
		cases = append(cases, []int{at})
	}
	want := slices.Concat(status, value(1, 42), end)
	for _, ends := range cases {
		query(t, other, "SELECT 1")
		splits <- ends
		before := len(received(srv, tds.PacketRPC))
		if got := call(t, c, tds.ProcExecute, params).Message.Payload; !bytes.Equal(got, want) {
			t.Fatalf("packets that end at %v: %x, not %x", ends, got, want)
		}
		if sent := received(srv, tds.PacketRPC)[before:]; ends != nil && (len(sent) != 1 || sent[0].Message.Status&tds.StatusReset == 0) {
			t.Fatalf("%d messages, or none with the reset", len(sent))
		}
	}
}

// BenchmarkExecuteAfterAReset has two clients run their prepared statements in turns on
// one connection, which is reset each time.
func BenchmarkExecuteAfterAReset(b *testing.B) {
	srv := startSandbox(b, sandbox.Options{Databases: []string{"db"}, Logins: map[string]sandbox.Login{"u": {Password: "p"}}})
	n := startNode(b, srv.Addr().String(), transactionPooled(1))
	exchange := func(c *tdstest.Client, proc tds.ProcID, params []byte) tdstest.Response {
		if err := c.RPC(tds.RPCHeader{ProcID: proc}, params, 0); err != nil {
			b.Fatal(err)
		}
		r, err := c.Read()
		if err != nil || r.Err() != nil {
			b.Fatal(err, r.Err())
		}
		return r
	}
	var clients [2]*tdstest.Client
	var params [2][]byte
	for i := range clients {
		clients[i] = n.connect(credentials())
		for _, token := range exchange(clients[i], tds.ProcPrepare, prepareParams("@a int", "SELECT @a * 2 AS r")).Tokens {
			if rv, err := tds.DecodeReturnValue(token.Body, tds.V74, false); token.Kind == tds.TokenReturnValue && err == nil {
				h, _ := rv.Int()
				params[i] = intParam(intParam(nil, h), 7)
			}
		}
	}
	for i := 0; b.Loop(); i++ {
		exchange(clients[i%2], tds.ProcExecute, params[i%2])
	}
}
