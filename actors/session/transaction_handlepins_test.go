package session

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"testing"

	"sluice.internal/sluice.git/analysis/prepared"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// handleClient is a client that never resets, on a node with one backend.
type handleClient struct {
	*tdstest.Client
	t *testing.T
	n *node
}

// withHandleClient runs a test in TDS 7.1 and 7.4.
func withHandleClient(t *testing.T, limits prepared.Limits, test func(handleClient)) {
	t.Parallel()
	for _, v := range []tds.Version{tds.V71, tds.V74} {
		t.Run(v.String(), virtual(func(t *testing.T) {
			n, _, _ := startPrepared(t, 1, func(o *setup) { o.transaction.Statements = prepared.NewStore(limits) })
			login := credentials()
			login.Login.Version = v
			test(handleClient{n.connect(login), t, n})
		}))
	}
}

// encodedCall returns a call whose parameters are integers, texts, or nil for an output.
func encodedCall(proc tds.ProcID, params ...any) []byte {
	header := tds.RPCHeader{ProcID: proc}
	if proc == tds.ProcCursorFetch {
		header.Options = tds.RPCNoMetadata
	}
	b := header.Append(nil)
	for _, p := range params {
		switch p := p.(type) {
		case int:
			b = intParam(b, int32(p))
		case string:
			b = tds.ParamHeader{Type: tds.TypeInfo{ID: tds.TypeNText, Size: 2 * len(p)}}.Append(b)
			b = tds.AppendUTF16(binary.LittleEndian.AppendUint32(b, uint32(2*len(p))), p)
		default:
			b = append(tds.ParamHeader{Status: tds.ParamByRef, Type: intN}.Append(b), 0)
		}
	}
	return b
}

// send sends calls in one message.
func (c handleClient) send(calls ...[]byte) {
	c.t.Helper()
	separator := tds.RPCBatchFlag
	if c.Version == tds.V71 {
		separator = tds.RPCBatchFlag71
	}
	b := append(tds.AppendAllHeaders(nil, 0, c.Version), calls[0]...)
	for _, call := range calls[1:] {
		b = append(append(b, separator), call...)
	}
	if err := c.Send(tds.PacketRPC, 0, b); err != nil {
		c.t.Fatal(err)
	}
}

// run sends calls that must succeed, and returns the values of their output parameters.
func (c handleClient) run(calls ...[]byte) (outputs []int) {
	c.t.Helper()
	c.send(calls...)
	r, err := c.Read()
	if err != nil || r.Err() != nil {
		c.t.Fatal(err, r.Err())
	}
	for _, token := range r.Tokens {
		if rv, err := tds.DecodeReturnValue(token.Body, c.Version, false); token.Kind == tds.TokenReturnValue && err == nil {
			n, _ := rv.Int()
			outputs = append(outputs, int(n))
		}
	}
	return outputs
}

// runUnchecked sends calls whose response may have errors, or rows without metadata.
func (c handleClient) runUnchecked(calls ...[]byte) {
	c.t.Helper()
	c.send(calls...)
	if _, err := tds.ReadMessage(c.Conn(), nil, 1<<20); err != nil {
		c.t.Fatal(err)
	}
}

// wantPins checks the reasons of the pins. Without a pin, another client then uses the backend.
func (c handleClient) wantPins(want ...string) {
	c.t.Helper()
	got := strings.FieldsFunc(pinReasons(c.n), func(r rune) bool { return r == ',' || r == ' ' })
	if !slices.Equal(slices.Compact(got), want) {
		c.t.Fatalf("pinned by %q, want %q", pinReasons(c.n), want)
	}
	if len(want) == 0 {
		query(c.t, c.n.connect(credentials()), "EXEC sp_executesql N'SELECT 1 AS one'")
	}
}

func TestCursorPinsEndWithTheLastClose(t *testing.T) {
	withHandleClient(t, prepared.Limits{}, func(c handleClient) {
		numbers := encodedCall(tds.ProcCursorOpen, nil, "SELECT 1 AS a")
		texts := encodedCall(tds.ProcCursorOpen, nil, "SELECT N'abc' AS a, N'd' AS b")
		cursors := c.run(slices.Repeat([][]byte{numbers, texts}, 100)...) // more than a client may have pins
		var calls [][]byte
		for _, h := range cursors {
			calls = append(calls, encodedCall(tds.ProcCursorOption, h, 2, fmt.Sprint("c", h)), encodedCall(tds.ProcCursorFetch, h, 2, 0, 1), encodedCall(tds.ProcCursorClose, h))
		}
		c.runUnchecked(calls[:len(calls)-1]...)
		c.wantPins("cursor")
		c.runUnchecked(encodedCall(tds.ProcExecuteSQL, "SELECT 1/0"), calls[len(calls)-1])
		c.wantPins()

		c.run(numbers, texts)
		c.run(encodedCall(tds.ProcCursorClose, -1))
		c.wantPins()

		query(c.t, c.Client, fmt.Sprint("EXEC sp_cursorclose ", c.run(numbers)[0]))
		c.wantPins()

		prepare := encodedCall(tds.ProcCursorPrepExec, nil, nil, "", "SELECT 1 AS a", 8, 1)
		h := c.run(prepare, prepare)
		c.run(encodedCall(tds.ProcCursorClose, h[1]), encodedCall(tds.ProcCursorClose, h[3]))
		c.wantPins()
		c.run(encodedCall(tds.ProcCursorExecute, h[2], nil, 8, 1))
		c.wantPins("cursor")
	})
}

func paddedSelect(characters int) string { return "SELECT 1 AS a --" + strings.Repeat(".", characters) }

func TestLongStatementsFollowTheClient(t *testing.T) {
	withHandleClient(t, prepared.Limits{}, func(c handleClient) {
		declaration := "@a int," + strings.Repeat(" ", 40000) + "@b int OUTPUT"
		h := c.run(encodedCall(tds.ProcPrepExec, nil, declaration, paddedSelect(200000)+"\nSET @b = @a + 1", 1, nil))[0]
		c.wantPins()
		if got := c.run(encodedCall(tds.ProcExecute, h, 7, nil)); !slices.Equal(got, []int{8}) {
			c.t.Errorf("outputs %v", got)
		}
		c.wantPins()
	})
}

func TestServerHandlesPinUntilTheyAreFreed(t *testing.T) {
	withHandleClient(t, prepared.Limits{Handles: 1, Bytes: 4000}, func(c handleClient) {
		query(c.t, c.Client, "CREATE PROCEDURE dbo.p @a int AS SELECT @a AS a")
		c.run(encodedCall(tds.ProcPrepare, nil, "", "SELECT 0"))
		for _, prepare := range [][]byte{
			encodedCall(tds.ProcPrepare, nil, "", paddedSelect(0)),       // too many
			encodedCall(tds.ProcPrepExec, nil, "", paddedSelect(4000)),   // the store is full
			encodedCall(tds.ProcPrepExec, nil, "", paddedSelect(530000)), // too long
			encodedCall(tds.ProcPrepExecRPC, nil, "{call dbo.p(1)}"),
		} {
			h := c.run(prepare, prepare)
			c.run(encodedCall(tds.ProcUnprepare, h[0]))
			c.run(encodedCall(tds.ProcExecute, h[1]))
			c.wantPins("prepared_statement")
			query(c.t, c.Client, fmt.Sprint("EXEC sp_unprepare ", h[1]))
			c.wantPins()
		}
	})
}

// The state that a statement leaves keeps the client pinned after the statement is freed.
func TestStateOutlastsItsHandle(t *testing.T) {
	const seeds = "SELECT RAND(1) AS a "
	for name, tc := range map[string]struct {
		text, before, pin string
	}{
		"server handle":          {seeds + paddedSelect(4000), "", "rand_seed"},
		"late in a long request": {seeds, paddedSelect(40000), "rand_seed"},
		"text that was not kept": {seeds + paddedSelect(2<<20), "", "too_long"},
	} {
		t.Run(name, func(t *testing.T) {
			withHandleClient(t, prepared.Limits{Bytes: 4000}, func(c handleClient) {
				h := c.run(encodedCall(tds.ProcPrepare, nil, "", tc.text))[0]
				c.run(encodedCall(tds.ProcExecuteSQL, tc.before), encodedCall(tds.ProcExecute, h))
				c.run(encodedCall(tds.ProcUnprepare, h))
				c.wantPins(tc.pin)
			})
		})
	}
}

// A backend that lacks the handle of an ODBC call runs it in a message of any shape.
func TestODBCCallsInLongMessages(t *testing.T) {
	withHandleClient(t, prepared.Limits{}, func(c handleClient) {
		query(c.t, c.Client, "CREATE PROCEDURE dbo.p @a nvarchar(max), @b int OUTPUT AS SET @b = LEN(@a)")
		h := c.run(encodedCall(tds.ProcPrepExecRPC, nil, "{call dbo.p(?, ?)}", "", nil))[0]
		other := c.run(encodedCall(tds.ProcPrepare, nil, "", "SELECT 1 AS a"))[0]
		for _, lengths := range [][]int{{1, 2}, {40000}, {1, 40000, 2}} {
			c.wantPins()
			calls := [][]byte{encodedCall(tds.ProcExecute, other)}
			for _, n := range lengths {
				calls = append(calls, encodedCall(tds.ProcExecute, h, strings.Repeat("x", n), nil))
			}
			if got := c.run(calls...); !slices.Equal(got, lengths) {
				c.t.Errorf("outputs %v, want %v", got, lengths)
			}
		}
	})
}

func TestHandleInABatch(t *testing.T) {
	withHandleClient(t, prepared.Limits{}, func(c handleClient) {
		const prepare = "DECLARE @h int EXEC sp_prepare @h OUTPUT, NULL, N'SELECT 1 AS a' EXEC sp_execute @h "
		query(c.t, c.Client, prepare+"EXEC sp_unprepare @h")
		c.wantPins()
		query(c.t, c.Client, prepare)
		query(c.t, c.Client, prepare+"EXEC sp_unprepare @h")
		c.wantPins("prepared_statement")
	})
}
