package prepared

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"sluice.internal/sluice.git/tds"
)

// sendLong streams a request: Decide sees only a prefix of the given window size,
// and the rest follows in packets.
func (c *client) sendLong(b *backend, payload []byte, window, packet int) []byte {
	c.t.Helper()
	first := slices.Clone(payload[:window])
	headers, err := tds.DecodeAllHeaders(first, c.v)
	if err != nil {
		c.t.Fatal(err)
	}
	var r Request
	var w tds.RPCWalker
	r.Begin(headers, false, c.v)
	w.Reset(c.v, true)
	for w.Feed(first, false); w.Next(); {
		r.Take(&w)
	}
	if err := r.Err(); err != nil {
		c.t.Fatal(err)
	}
	d := Decide(&r, &c.handles, nil)
	c.pin = d.Pin
	if d.Answer != nil {
		c.t.Fatalf("%+v", d)
	}
	c.plan.Prepare(first, &r, &c.handles, b.cache, c.scope, c.tran)
	defer c.plan.End()
	if before := c.plan.Before(); before != nil {
		c.walker.Handler = handlerFunc(func(t tds.Token, body []byte, _ int) error { return c.plan.BeforeToken(t, body) })
		c.feed(b.serve(before), func(w *tds.Walker, p []byte) (bool, error) { return false, w.Walk(p) })
		if answer, err := c.plan.BeforeEnd(first, &r); answer != nil || err != nil {
			c.t.Fatal(err)
		}
	}
	c.plan.Add(first)
	var sent []byte
	for rest := payload[window:]; ; {
		b, err := c.plan.Ready(&w, len(rest) == 0)
		if err != nil {
			c.t.Fatal(err)
		}
		sent = append(sent, b...)
		if len(rest) == 0 {
			break
		}
		n := min(packet, len(rest))
		p := slices.Clone(rest[:n])
		rest = rest[n:]
		c.plan.Add(p)
		for w.Feed(p, len(rest) == 0); w.Next(); {
			c.plan.Take(&w)
		}
		clear(p) // the plan must not retain the reader's buffer
	}
	if p := c.plan.Pin(); p != "" {
		c.pin = p
	}
	c.walker.Handler = handlerFunc(c.plan.Token)
	return c.feed(b.serve(sent), c.plan.Walk)
}

// A driver's batch of many parameter sets can exceed the inspected prefix, and so can a
// single set.
func TestLongBatch(t *testing.T) {
	s, one, two := rig(t, Limits{})
	c := newClient(t, s)
	h := oneHandle(t, c.do(one, prepare("a")))
	oneHandle(t, newClient(t, s).do(two, prepare("other")))
	var calls []callSpec
	var want []string
	for i := range int32(200) {
		calls = append(calls, execute(h, i))
		want = append(want, fmt.Sprint("@a int|a", []int32{i}))
	}
	payload := message(c.v, 0, calls...)
	// The inspected prefix may end even before the first handle.
	for _, window := range []int{37, 28, 30, 32, 34, 36, 44, 51, 58, 65, 72, 79, 86, 93, 100, 300, 1000} {
		two.ran = nil
		a := parseResponse(t, c.sendLong(two, payload, window, 64+window%50), c.v)
		if !slices.Equal(two.ran, want) || len(a.errors) > 0 || c.pin != "" {
			t.Fatalf("window %d: ran %d calls, %d errors, pin %q", window, len(two.ran), len(a.errors), c.pin)
		}
	}
}

// Later calls of a long request may use statements that the connection lacks, drop
// handles and prepare, wherever the request is cut.
func TestLongBatchOfSeveralStatements(t *testing.T) {
	for _, v := range []tds.Version{tds.V71, tds.V74} {
		t.Run(v.String(), func(t *testing.T) { testLongBatchOfSeveralStatements(t, v) })
	}
}

func testLongBatchOfSeveralStatements(t *testing.T, v tds.Version) {
	s, one, _ := rig(t, Limits{})
	one.v = v
	for window := 28; window < 500; window++ {
		two := &backend{newServer(t), s.NewCache()}
		c := newClient(t, s)
		c.v, two.v = v, v
		c.walker.Reset(v)
		h, h2, h3 := oneHandle(t, c.do(one, prepare("a"))), oneHandle(t, c.do(one, prepare("b"))), oneHandle(t, c.do(one, prepare("d")))
		calls := []callSpec{execute(h, 1), execute(h2, 2), execute(1, 3), execute(h, 4), unprepare(h2), prepExec("c", &h3, 5), execute(h2, 6)}
		calls[3].options, calls[6].name = tds.RPCNoMetadata, "sp_execute"
		payload := message(c.v, 0, calls...)
		if window >= len(payload) {
			break
		}
		a := parseResponse(t, c.sendLong(two, payload, window, 16+window%90), c.v)
		two.wantRan("@a int|a[1]", "@a int|b[2]", "@a int|a[4]", "@a int|c[5]", "@a int|b[6]")
		if !slices.Equal(a.errors, []int32{errUnknownHandle}) || len(a.handles) != 1 || a.handles[0] <= h3 || c.pin != "" || c.handles.Len() != 2 {
			t.Fatalf("window %d: answer %+v, pin %q, %d handles", window, a, c.pin, c.handles.Len())
		}
		two.ran = nil
		c.do(two, execute(a.handles[0], 7))
		two.wantRan("@a int|c[7]")
		if t.Failed() {
			t.Fatalf("window %d", window)
		}
	}
}

// A text that is prepared gets a handle of the node, wherever it is split.
func TestLongText(t *testing.T) {
	s, one, _ := rig(t, Limits{})
	text := tds.AppendUTF16(nil, strings.Repeat("x", 5000))
	for window := 28; window < 10100; window += 1 + window/50 {
		c := newClient(t, s)
		b := tds.RPCHeader{ProcID: tds.ProcPrepare}.Append(tds.AppendAllHeaders(nil, 0, c.v))
		b = appendText(appendInt(b, tds.ParamByRef, nil), ptr("@a int"))
		b = appendTextParam(b, text, false, c.v)
		b = appendIntParam(b, 1)
		h := oneHandle(t, parseResponse(t, c.sendLong(one, b, min(window, len(b)-1), 512), c.v))
		if c.pin != "" || h < firstHandle || !slices.Equal(c.handles.statement(h).Text, text) {
			t.Fatalf("window %d of %d: handle %d, pin %q", window, len(b), h, c.pin)
		}
	}
}

// An sp_prepexec whose values extend beyond the inspected prefix still returns a
// handle that the node issued.
func TestLongValues(t *testing.T) {
	s, one, two := rig(t, Limits{})
	c := newClient(t, s)
	values := make([]int32, 500)
	h := oneHandle(t, parseResponse(t, c.sendLong(one, message(c.v, 0, prepExec("a", nil, values...)), 300, 512), c.v))
	if h < firstHandle || c.pin != "" {
		t.Errorf("handle %d, pin %q", h, c.pin)
	}
	c.sendLong(two, message(c.v, 0, execute(h, values...)), 300, 512)
	if len(two.ran) != 1 || c.pin != "" {
		t.Errorf("ran %d, pin %q", len(two.ran), c.pin)
	}
}
