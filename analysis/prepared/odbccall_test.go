package prepared

import (
	"bytes"
	"testing"
	"time"

	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// A procedure that was called by sp_prepexecrpc on one connection is called again on another, with
// the same response.
func TestODBCCallOnAnotherConnection(t *testing.T) {
	srv, err := sandbox.Start(sandbox.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = srv.Close() })
	s := NewStore(Limits{})
	c := newClient(t, s)
	type connection struct {
		*tdstest.Client
		cache *Cache
	}
	connect := func() connection {
		conn, err := tdstest.Dial(srv.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = conn.Close() })
		_ = conn.Conn().SetDeadline(time.Now().Add(20 * time.Second))
		if err := conn.Connect(tdstest.ClientConfig{Encryption: tds.EncryptNotSupported, Login: tds.Login7{UserName: "sa"}}); err != nil {
			t.Fatal(err)
		}
		return connection{conn, s.NewCache()}
	}
	exchange := func(on connection, typ tds.PacketType, payload []byte) []byte {
		if err := on.Send(typ, 0, payload); err != nil {
			t.Fatal(err)
		}
		r, err := on.Read()
		if err != nil {
			t.Fatal(err)
		}
		return r.Message.Payload
	}
	run := func(on connection, payload []byte) ([]byte, parsedResponse) {
		r, err := Inspect(payload, true, c.v)
		if err != nil {
			t.Fatal(err)
		}
		d := Decide(&r, &c.handles, nil)
		if d.Pin != "" {
			t.Fatalf("the session is pinned: %s", d.Pin)
		} else if d.Answer != nil {
			return nil, parseResponse(t, d.Answer, c.v)
		}
		c.plan.Prepare(payload, &r, &c.handles, on.cache, c.scope, 0)
		defer c.plan.End()
		if b := c.plan.Combined(); b != nil {
			payload = b
		}
		c.walker.Handler = handlerFunc(c.plan.Token)
		got := c.feed(exchange(on, tds.PacketRPC, payload), c.plan.Walk)
		return got, parseResponse(t, got, c.v)
	}
	one, two := connect(), connect()
	exchange(one, tds.PacketSQLBatch, tds.SQLBatch{Text: "CREATE PROCEDURE twice @a int, @b int OUTPUT AS SET @b = 2 * @a SELECT @a AS a RETURN 7"}.Append(nil, c.v))

	// The helper prepExecRPC builds the first call. The helper "again" repeats that call through the
	// returned handle.
	values := func(b []byte, n int32) []byte { return appendInt(appendInt(b, 0, &n), tds.ParamByRef, nil) }
	prepExecRPC := func(text string) []byte {
		b := tds.RPCHeader{ProcID: tds.ProcPrepExecRPC}.Append(tds.AppendAllHeaders(nil, 0, c.v))
		return values(appendText(appendInt(b, tds.ParamByRef, nil), &text), 4)
	}
	again := func(h int32) []byte {
		return values(appendInt(tds.RPCHeader{ProcID: tds.ProcExecute}.Append(tds.AppendAllHeaders(nil, 0, c.v)), 0, &h), 5)
	}
	_, first := run(one, prepExecRPC("{call twice(?, ?)}"))
	if len(first.errors) > 0 || len(first.handles) == 0 {
		t.Fatalf("the first call: %+v", first)
	}
	h := first.handles[0]
	if h < firstHandle {
		t.Errorf("the client got handle %d of the connection", h)
	}
	here, a := run(one, again(h))
	there, b := run(two, again(h))
	if len(a.errors)+len(b.errors) > 0 || !bytes.Equal(here, there) {
		t.Errorf("on its connection %x, %+v\non another      %x, %+v", here, a, there, b)
	}
	if _, a := run(two, message(c.v, 0, unprepare(h))); len(a.errors) > 0 {
		t.Errorf("to drop it: %+v", a)
	}
	if _, a := run(one, again(h)); len(a.errors) != 1 || a.errors[0] != errUnknownHandle {
		t.Errorf("after it was dropped: %+v", a)
	}
	_, first = run(one, prepExecRPC("dbo.twice")) // the form that Microsoft's driver sends
	if here, a := run(two, again(first.handles[0])); len(a.errors) > 0 || !bytes.Equal(here, there) {
		t.Errorf("called by its name alone, again on another connection: %x, %+v", here, a)
	}
	if _, a := run(one, prepExecRPC("{call nobody(?, ?)}")); len(a.errors) != 1 {
		t.Errorf("a procedure that is not there: %+v", a)
	}
}
