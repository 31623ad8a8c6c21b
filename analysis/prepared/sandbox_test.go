package prepared

import (
	"testing"
	"time"

	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// connection is a connection to an embedded server.
type connection struct {
	*tdstest.Client
	cache *Cache
}

// connections returns a function that opens connections to an embedded server.
func connections(t *testing.T, s *Store) (connect func() connection) {
	srv, err := sandbox.Start(sandbox.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = srv.Close() })
	return func() connection {
		c, err := tdstest.Dial(srv.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = c.Close() })
		_ = c.Conn().SetDeadline(time.Now().Add(20 * time.Second))
		if err := c.Connect(tdstest.ClientConfig{Encryption: tds.EncryptNotSupported, Login: tds.Login7{UserName: "sa"}}); err != nil {
			t.Fatal(err)
		}
		return connection{c, s.NewCache()}
	}
}

func (on connection) exchange(t *testing.T, payload []byte) []byte {
	t.Helper()
	if err := on.Send(tds.PacketRPC, 0, payload); err != nil {
		t.Fatal(err)
	}
	r, err := on.Read()
	if err != nil {
		t.Fatal(err)
	}
	return r.Message.Payload
}

// run executes a session's request on the connection.
func (on connection) run(t *testing.T, c *client, payload []byte) parsedResponse {
	t.Helper()
	r, err := Inspect(payload, true, c.v)
	if err != nil {
		t.Fatal(err)
	}
	d := Decide(&r, &c.handles, nil)
	if c.pin = d.Pin; d.Answer != nil {
		return parseResponse(t, d.Answer, c.v)
	}
	c.plan.Prepare(payload, &r, &c.handles, on.cache, c.scope, 0)
	defer c.plan.End()
	if before := c.plan.Before(); before != nil {
		c.walker.Handler = handlerFunc(func(t tds.Token, body []byte, _ int) error { return c.plan.BeforeToken(t, body) })
		c.feed(on.exchange(t, before), func(w *tds.Walker, p []byte) (bool, error) { return false, w.Walk(p) })
		answer, err := c.plan.BeforeEnd(payload, &r)
		if err != nil {
			t.Fatal(err)
		}
		if answer != nil {
			return parseResponse(t, answer, c.v)
		}
	}
	c.walker.Handler = handlerFunc(c.plan.Token)
	return parseResponse(t, c.feed(on.exchange(t, payload), c.plan.Walk), c.v)
}

// freeEvicted frees the connection's evicted handles.
func (on connection) freeEvicted(t *testing.T) {
	t.Helper()
	for on.cache.Due(); on.cache.Garbage() > 0; {
		if a := parseResponse(t, on.exchange(t, on.cache.Cleanup(nil, tds.V74)), tds.V74); len(a.errors) > 0 {
			t.Errorf("%+v", a)
		}
	}
}

// A statement that was prepared on one server connection can be executed on another. The test uses
// two sessions and two connections.
func TestOnSandbox(t *testing.T) {
	s := NewStore(Limits{Cached: 2})
	connect := connections(t, s)
	run := func(c *client, on connection, calls ...callSpec) parsedResponse {
		return on.run(t, c, message(c.v, 0, calls...))
	}
	ok := func(a parsedResponse) parsedResponse {
		t.Helper()
		if len(a.errors) > 0 {
			t.Fatalf("%+v", a)
		}
		return a
	}
	one, two := connect(), connect()
	a, b := newClient(t, s), newClient(t, s)
	ha := oneHandle(t, run(a, one, prepare("SELECT @a AS a")))
	hb := oneHandle(t, run(b, two, prepExec("SELECT @a * 2 AS b", nil, 1)))
	for range 3 {
		ok(run(a, two, execute(ha, 7)))
		ok(run(b, one, execute(hb, 7)))
		ok(run(a, one, execute(ha, 7), execute(ha, 8)))
		h := oneHandle(t, run(b, one, prepExec("SELECT @a * 2 AS b", &hb, 1)))
		hb = h
		h = oneHandle(t, run(a, two, prepare("SELECT @a * 3 AS c")))
		ok(run(a, one, execute(h, 7)))
		ok(run(a, two, unprepare(h)))
	}
	if a := run(a, one, prepare("SELECT FROM")); len(a.errors) == 0 {
		t.Errorf("%+v", a)
	}
	one.freeEvicted(t)
	two.freeEvicted(t)
}

// A prepared cursor does not pin. It is prepared again on other connections with the
// same options, and is freed by sp_cursorunprepare.
func TestPreparedCursorsOnSandbox(t *testing.T) {
	s := NewStore(Limits{Cached: 1})
	connect := connections(t, s)
	one, two := connect(), connect()
	c := newClient(t, s)
	call := func(p tds.ProcID, params ...any) []byte {
		b := tds.RPCHeader{ProcID: p}.Append(tds.AppendAllHeaders(nil, 0, c.v))
		for _, v := range params {
			switch v := v.(type) {
			case int32:
				b = appendIntParam(b, v)
			case string:
				b = appendTextParam(b, tds.AppendUTF16(nil, v), false, c.v)
			default: // an output parameter
				b = append(tds.ParamHeader{Status: tds.ParamByRef, Type: intType}.Append(b), 0)
			}
		}
		return b
	}
	const forward, readOnly = int32(4), int32(1)
	closed := func(on connection, a parsedResponse, cursor int) {
		t.Helper()
		if len(a.errors) > 0 || len(a.handles) <= cursor || c.pin != "" {
			t.Fatalf("%+v, pin %q", a, c.pin)
		}
		if a := on.run(t, c, call(tds.ProcCursorClose, a.handles[cursor])); len(a.errors) > 0 {
			t.Errorf("no such cursor: %+v", a)
		}
	}
	var handles []int32
	for _, text := range []string{"SELECT 1 AS a", "SELECT 2 AS b"} {
		a := one.run(t, c, call(tds.ProcCursorPrepExec, nil, nil, "", text, forward, readOnly, nil))
		closed(one, a, 1)
		if handles = append(handles, a.handles[0]); a.handles[0] <= firstHandle {
			t.Errorf("the client has the connection's own handle %d", a.handles[0])
		}
		if p := c.plan.onlyCall(); p.preparesCursor() {
			t.Errorf("the plan goes on with cursor %d", p.preparedHandle)
		}
	}
	for range 2 {
		for _, on := range []connection{two, one} {
			for _, h := range handles {
				closed(on, on.run(t, c, call(tds.ProcCursorExecute, h, nil, forward, readOnly, nil)), 0)
			}
		}
	}
	// A statement that is not a query runs without a cursor. Some drivers run it again by sp_execute,
	// some by sp_cursorexecute, and each procedure gets a handle of its own kind.
	direct := one.run(t, c, call(tds.ProcCursorPrepExec, nil, nil, "", "PRINT 'no query'", forward, readOnly|0x2000, nil))
	if len(direct.handles) == 0 {
		t.Fatalf("%+v", direct)
	}
	h := direct.handles[0]
	handles = append(handles, h)
	for _, on := range []connection{two, one} {
		for _, again := range [][]byte{call(tds.ProcExecute, h), call(tds.ProcCursorExecute, h, nil, forward, readOnly|0x2000, nil)} {
			r, err := Inspect(again, true, c.v)
			if err != nil {
				t.Fatal(err)
			}
			if a := on.run(t, c, again); len(a.errors) > 0 {
				t.Errorf("%+v", a)
			}
			if _, ok := on.cache.use(key{c.handles.statement(h), c.scope, r.First.Proc == tds.ProcCursorExecute}); !ok {
				t.Errorf("%v ran by a handle of the other kind", r.First.Proc)
			}
		}
	}
	for _, h := range handles {
		if a := one.run(t, c, call(tds.ProcCursorUnprepare, h)); len(a.errors) > 0 {
			t.Errorf("%+v", a)
		}
	}
	if c.handles.Len() > 0 || c.handles.detail != nil {
		t.Errorf("%d handles are left, and columns %v", c.handles.Len(), c.handles.detail)
	}
	for _, on := range []connection{one, two} {
		on.cache.request++ // start a new request, so that the last one's statements can be evicted
		on.cache.trim(1)
		if on.cache.Garbage() == 0 {
			t.Error("nothing is left to be freed")
		}
		on.freeEvicted(t)
	}
}
