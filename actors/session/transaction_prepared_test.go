package session

import (
	"encoding/binary"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"sluice.internal/sluice.git/analysis/storedcode"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// pinsSeen remembers why sessions were pinned.
type pinsSeen struct {
	mu      sync.Mutex
	reasons []string
}

func (p *pinsSeen) Pinned(reason string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.reasons = append(p.reasons, reason)
}

func (p *pinsSeen) Unpinned(string, time.Duration) {}

func (p *pinsSeen) get() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return strings.Join(p.reasons, ",")
}

// startPrepared starts a node in transaction pooling, in front of a server that supports prepared
// statements.
func startPrepared(t testing.TB, limit int, change ...func(*setup)) (*node, *sandbox.Server, *pinsSeen) {
	t.Helper()
	srv := startSandbox(t, sandbox.Options{Databases: []string{"db"}, Logins: map[string]sandbox.Login{"u": {Password: "p"}}})
	pins := &pinsSeen{}
	n := startNode(t, srv.Addr().String(), func(o *setup) {
		transactionPooled(limit)(o)
		o.transaction.Pins, o.transaction.StoredCode = pins, new(storedcode.Library)
		for _, f := range change {
			f(o)
		}
	})
	return n, srv, pins
}

// connectDirectly logs a client in to the server, without a node.
func connectDirectly(t testing.TB, srv *sandbox.Server) *tdstest.Client {
	t.Helper()
	c := dial(t, srv.Addr().String())
	if err := c.Connect(credentials()); err != nil {
		t.Fatal(err)
	}
	return c
}

var intN = tds.TypeInfo{ID: tds.TypeIntN, Size: 4}

func intParam(b []byte, n int32) []byte {
	b = append(tds.ParamHeader{Type: intN}.Append(b), 4)
	return binary.LittleEndian.AppendUint32(b, uint32(n))
}

func textParam(b []byte, name, text string) []byte {
	b = tds.ParamHeader{Name: name, Type: tds.TypeInfo{ID: tds.TypeNVarChar, Size: 8000}}.Append(b)
	u := tds.AppendUTF16(nil, text)
	return append(binary.LittleEndian.AppendUint16(b, uint16(len(u))), u...)
}

// prepareParams returns the parameters of sp_prepare, which sp_prepexec extends with values.
func prepareParams(declared, text string) []byte {
	b := append(tds.ParamHeader{Status: tds.ParamByRef, Type: intN}.Append(nil), 0)
	return textParam(textParam(b, "", declared), "", text)
}

// rpc runs one call and returns the handle from its response, if any.
func rpc(t *testing.T, c *tdstest.Client, proc tds.ProcID, params []byte) (handle int32) {
	t.Helper()
	if err := c.RPC(tds.RPCHeader{ProcID: proc}, params, 0); err != nil {
		t.Fatal(err)
	}
	return handleOf(t, c)
}

func handleOf(t *testing.T, c *tdstest.Client) (handle int32) {
	t.Helper()
	r, err := c.Read()
	if err != nil || r.Err() != nil {
		t.Fatal(err, r.Err())
	}
	for _, token := range r.Tokens {
		if token.Kind != tds.TokenReturnValue {
			continue
		}
		rv, err := tds.DecodeReturnValue(token.Body, c.Version, false)
		if err != nil {
			t.Fatal(err)
		}
		handle, _ = rv.Int()
	}
	return handle
}

// A timeout reports the statement's text, however the statement was run.
func TestPreparedStatementThatTookTooLong(t *testing.T) {
	inVirtualTime(t, testPreparedStatementThatTookTooLong)
}

func testPreparedStatementThatTookTooLong(t *testing.T) {
	n, _, _ := startPrepared(t, 1, func(o *setup) { o.timeouts.IdleTransaction = 100 * time.Millisecond })
	log := new(capturedLog)
	n.log.to(log)
	c := n.connect(credentials())
	h := rpc(t, c, tds.ProcPrepare, prepareParams("@a int", "SELECT @a * 2 AS r"))
	query(t, c, beginOnServer)
	rpc(t, c, tds.ProcExecute, intParam(intParam(nil, h), 7))
	n.expire("the log tells the statement", func() bool { return strings.Contains(log.String(), `statement="SELECT @a * ? AS r"`) })
}

// Clients that take turns on one backend keep their prepared statements, although each
// handoff resets the session.
func TestTransactionPreparedAcrossResets(t *testing.T) {
	inVirtualTime(t, testTransactionPreparedAcrossResets)
}

func testTransactionPreparedAcrossResets(t *testing.T) {
	n, srv, pins := startPrepared(t, 1)
	clients := []*tdstest.Client{n.connect(credentials()), n.connect(credentials())}
	turn := func() {
		handles := make([]int32, len(clients))
		for i, c := range clients {
			proc, params := tds.ProcPrepare, prepareParams("@a int", "SELECT @a * 2 AS r")
			if i == 1 {
				proc, params = tds.ProcPrepExec, intParam(params, 7)
			}
			if handles[i] = rpc(t, c, proc, params); handles[i] == 0 {
				t.Fatal("no handle")
			}
		}
		for i, c := range clients {
			rpc(t, c, tds.ProcExecute, intParam(intParam(nil, handles[i]), 7))
		}
		for i, c := range clients {
			rpc(t, c, tds.ProcUnprepare, intParam(nil, handles[i]))
		}
	}
	turn()
	before := srv.Stats().Resets
	for range 5 {
		turn()
	}
	if resets := srv.Stats().Resets - before; resets != 5*4 {
		t.Errorf("%d resets in 5 turns of two clients", resets)
	}
	if got := pins.get(); got != "" {
		t.Errorf("pinned: %s", got)
	}
}

// A prepared statement cannot read state that another client left.
func TestTransactionPreparedReadsNothingOfAnother(t *testing.T) {
	inVirtualTime(t, testTransactionPreparedReadsNothingOfAnother)
}

func testTransactionPreparedReadsNothingOfAnother(t *testing.T) {
	n, srv, _ := startPrepared(t, 1)
	a, b := n.connect(credentials()), n.connect(credentials())
	query(t, a, "SELECT 1 AS one UNION ALL SELECT 2")
	before := srv.Stats().Resets
	rpc(t, b, tds.ProcPrepExec, prepareParams("", "SELECT @@ROWCOUNT AS n"))
	if srv.Stats().Resets == before {
		t.Error("the backend was not reset")
	}
}

// All calls of a streamed message are analyzed, not only the prepared statement at its start.
func TestTransactionLongCallBeforeAnother(t *testing.T) {
	inVirtualTime(t, testTransactionLongCallBeforeAnother)
}

func testTransactionLongCallBeforeAnother(t *testing.T) {
	for _, more := range []bool{false, true} {
		n, _, pins := startPrepared(t, 1)
		c := n.connect(credentials())
		h := rpc(t, c, tds.ProcPrepare, prepareParams("@a nvarchar(max)", "SELECT LEN(@a) AS n"))
		value := tds.AppendUTF16(nil, strings.Repeat("x", maxReadAhead))
		params := tds.ParamHeader{Type: tds.TypeInfo{ID: tds.TypeNVarChar, Size: tds.Max}}.Append(intParam(nil, h))
		params = binary.LittleEndian.AppendUint64(params, uint64(len(value)))
		params = append(binary.LittleEndian.AppendUint32(params, uint32(len(value))), value...)
		params = binary.LittleEndian.AppendUint32(params, 0)
		want := ""
		if more {
			want = "app_lock"
			params = tds.RPCHeader{Name: "sp_getapplock"}.Append(append(params, tds.RPCBatchFlag))
			params = textParam(textParam(textParam(params, "@Resource", "r"), "@LockMode", "Exclusive"), "@LockOwner", "Session")
		}
		rpc(t, c, tds.ProcExecute, params)
		if got := pins.get(); got != want {
			t.Errorf("with another call %v: pinned for %q, not for %q", more, got, want)
		}
	}
}

// A batch of prepared statement calls that is too long to buffer gets the same response as on a
// direct connection, even if its backend has prepared none of the statements.
func TestTransactionLongBatchOfStatements(t *testing.T) {
	inVirtualTime(t, testTransactionLongBatchOfStatements)
}

func testTransactionLongBatchOfStatements(t *testing.T) {
	n, srv, pins := startPrepared(t, 2)
	direct := connectDirectly(t, srv)
	var answers []string
	for _, c := range []*tdstest.Client{direct, n.connect(credentials())} {
		var handles []int32
		for _, text := range [][2]string{
			{"@a nvarchar(max)", "SELECT LEN(@a) AS n"},
			{"@a int, @b int OUTPUT", "SELECT @a AS a SET @b = @a * 2"},
			{"@a int", "SELECT @a * 3 AS r"},
		} {
			handles = append(handles, rpc(t, c, tds.ProcPrepare, prepareParams(text[0], text[1])))
		}
		if c != direct { // occupy the backend that has prepared the statements
			other := n.connect(credentials())
			query(t, other, beginOnServer)
			query(t, other, "SELECT 1 AS one")
		}
		value := tds.AppendUTF16(nil, strings.Repeat("x", maxReadAhead))
		b := tds.ParamHeader{Type: tds.TypeInfo{ID: tds.TypeNVarChar, Size: tds.Max}}.Append(intParam(nil, handles[0]))
		b = binary.LittleEndian.AppendUint64(b, uint64(len(value)))
		b = append(binary.LittleEndian.AppendUint32(b, uint32(len(value))), value...)
		b = binary.LittleEndian.AppendUint32(b, 0)
		next := func(proc tds.ProcID, params []byte) {
			b = append(tds.RPCHeader{ProcID: proc}.Append(append(b, tds.RPCBatchFlag)), params...)
		}
		for i := range int32(300) {
			out := append(tds.ParamHeader{Status: tds.ParamByRef, Type: intN}.Append(intParam(intParam(nil, handles[1]), i)), 0)
			next(tds.ProcExecute, out)
			next(tds.ProcExecute, intParam(intParam(nil, handles[2]), i))
		}
		next(tds.ProcUnprepare, intParam(nil, handles[1]))
		next(tds.ProcUnprepare, intParam(nil, handles[2]))
		next(tds.ProcPrepExec, intParam(prepareParams("@a int", "SELECT @a * 4 AS r"), 5))
		if err := c.RPC(tds.RPCHeader{ProcID: tds.ProcExecute}, b, 0); err != nil {
			t.Fatal(err)
		}
		r, err := c.Read()
		if err != nil || r.Err() != nil {
			t.Fatal(err, r.Err())
		}
		var all strings.Builder
		fmt.Fprintln(&all, r.Rows, "rows")
		last := tdstest.Token{}
		for _, token := range r.Tokens {
			if token.Kind == tds.TokenReturnValue {
				last = token
			}
			fmt.Fprintf(&all, "%v %x\n", token.Kind, token.Body)
		}
		rv, err := tds.DecodeReturnValue(last.Body, c.Version, false)
		if err != nil {
			t.Fatal(err)
		}
		h, _ := rv.Int() // the new handle
		answers = append(answers, strings.ReplaceAll(all.String(), fmt.Sprintf("%x", last.Body), ""))
		rpc(t, c, tds.ProcExecute, intParam(intParam(nil, h), 7))
	}
	if answers[0] != answers[1] {
		direct, pooled := strings.Split(answers[0], "\n"), strings.Split(answers[1], "\n")
		for i := range min(len(direct), len(pooled)) {
			if direct[i] != pooled[i] {
				t.Fatalf("token %d of %d is %s, not %s", i, len(direct), pooled[i], direct[i])
			}
		}
		t.Errorf("%d tokens, not %d", len(pooled), len(direct))
	}
	if got := pins.get(); got != "" {
		t.Errorf("pinned: %s", got)
	}
}

// A request that is too long to buffer calls sp_cursorexecute once or several times. The node must
// translate the prepared handle in every call. Closing the cursors must unpin the client.
func TestTransactionLongCursorRequests(t *testing.T) {
	bufferedAndStreamed(t, testTransactionLongCursorRequests)
}

func testTransactionLongCursorRequests(t *testing.T, memory func(*setup)) {
	n, _, _ := startPrepared(t, 1, memory)
	c := n.connect(credentials())
	output := append(tds.ParamHeader{Status: tds.ParamByRef, Type: intN}.Append(nil), 0)
	prepare := textParam(textParam(output[:len(output):len(output)], "", "@a nvarchar(max)"), "", "SELECT LEN(@a) AS n")
	value := tds.AppendUTF16(nil, strings.Repeat("x", maxReadAhead))
	for _, calls := range []int{1, 3} {
		h := rpc(t, c, tds.ProcCursorPrepare, prepare)
		if got := pinReasons(n); got != "" {
			t.Fatalf("prepared: pinned by %q", got)
		}
		query(t, n.connect(credentials()), "EXEC sp_executesql N'SELECT 1 AS one'") // a reset discards the prepared cursor
		var b []byte
		for i := range calls {
			if i > 0 {
				b = tds.RPCHeader{ProcID: tds.ProcCursorExecute}.Append(append(b, tds.RPCBatchFlag))
			}
			b = append(intParam(b, h), output...)
			b = intParam(intParam(b, 0x1010), 1) // cursor options: fast forward with parameters, read only
			b = append(b, output...)
			b = tds.ParamHeader{Type: tds.TypeInfo{ID: tds.TypeNVarChar, Size: tds.Max}}.Append(b)
			b = binary.LittleEndian.AppendUint64(b, uint64(len(value)))
			b = append(binary.LittleEndian.AppendUint32(b, uint32(len(value))), value...)
			b = binary.LittleEndian.AppendUint32(b, 0)
		}
		r := call(t, c, tds.ProcCursorExecute, b)
		var cursors []int32
		for _, token := range r.Tokens {
			if rv, err := tds.DecodeReturnValue(token.Body, c.Version, false); token.Kind == tds.TokenReturnValue && err == nil && rv.Ordinal == 1 {
				cursor, _ := rv.Int()
				cursors = append(cursors, cursor)
			}
		}
		if len(cursors) != calls || !strings.HasPrefix(pinReasons(n), "cursor") {
			t.Fatalf("%d calls: cursors %v, pinned by %q", calls, cursors, pinReasons(n))
		}
		for _, cursor := range cursors {
			call(t, c, tds.ProcCursorClose, intParam(nil, cursor))
		}
		if got := pinReasons(n); got != "" {
			t.Errorf("closed: pinned by %q", got)
		}
	}
}

// The node translates a handle in a batch that runs sp_execute, directly or in dynamic SQL. It leaves
// the same words unchanged in a string that is only data.
func TestTransactionHandlesInTexts(t *testing.T) { inVirtualTime(t, testTransactionHandlesInTexts) }

func testTransactionHandlesInTexts(t *testing.T) {
	n, _, _ := startPrepared(t, 1)
	c := n.connect(credentials())
	h := rpc(t, c, tds.ProcPrepare, prepareParams("@a int", "SELECT CAST(@a * 2 AS nvarchar(20)) AS r"))
	for text, want := range map[string]string{
		"EXEC sp_execute %d, 7":         "14",
		"EXEC('EXEC sp_execute %d, 7')": "14",
		"SELECT N'sp_execute %d' AS s":  fmt.Sprintf("sp_execute %d", h),
	} {
		r := query(t, c, fmt.Sprintf(text, h))
		if got, err := tds.ScalarText(r.Message.Payload, c.Version, false); err != nil || got != want {
			t.Errorf("%s: %q, %v, not %q", text, got, err, want)
		}
	}
}
