package prepared

import (
	"bytes"
	"path/filepath"
	"strings"
	"testing"

	"sluice.internal/sluice.git/tds"
)

func addRequests(f *testing.F, add func([]byte)) {
	names, err := filepath.Glob("../../tds/testdata/captured/*rpc*.bin")
	if err != nil {
		f.Fatal(err)
	}
	for _, name := range names {
		if name = strings.TrimSuffix(filepath.Base(name), ".bin"); !strings.HasSuffix(name, "-reply") {
			add(captured(f, name))
		}
	}
	add(message(tds.V74, 1, execute(firstHandle+1, 2), prepExec("x", ptr(int32(firstHandle+1)), 3), unprepare(firstHandle+2)))
	add(message(tds.V74, 1, unprepare(firstHandle+1)))
	add(message(tds.V71, 1, callSpec{proc: tds.ProcExecute, name: "sys.sp_execute", handle: ptr(int32(firstHandle + 1))}))
}

// FuzzInspect passes arbitrary bytes to Inspect, Decide and Prepare. Offsets must lie inside the
// payload, its length must not change, and an unparsable request must have no effect.
func FuzzInspect(f *testing.F) {
	addRequests(f, func(b []byte) { f.Add(b, true, true); f.Add(b, false, false) })
	s := NewStore(Limits{Cached: 4, Handles: 8})
	f.Fuzz(func(t *testing.T, b []byte, whole, modern bool) {
		v := tds.V71
		if modern {
			v = tds.V74
		}
		if len(b) > 1<<16 {
			return
		}
		payload := bytes.Clone(b)
		r, err := Inspect(payload, whole, v)
		if err != nil {
			return
		}
		for i := range r.Len() {
			c := r.At(i)
			if c.OptionsAt+2 > len(b) || c.End > len(b) || c.ValuesAt > len(b) || c.Handle.Kind == HandleInt && c.Handle.At+4 > len(b) {
				t.Fatalf("call %d: %+v of %d bytes", i, c, len(b))
			}
		}
		h, cache := s.NewHandles(), s.NewCache()
		for _, text := range []string{"a", "b"} {
			h.issue(s.intern(Text{Present: true}, Text{UTF16: tds.AppendUTF16(nil, text), Present: true}, prepareForm{}, 0), 1)
		}
		cache.put(key{stmt: h.held[0].stmt, scope: Scope{}}, 5)
		if d := Decide(&r, &h, nil); d.Answer == nil {
			var p Plan
			p.Prepare(payload, &r, &h, cache, Scope{}, 0)
			if before := p.Before(); before != nil {
				if _, err := Inspect(before, true, v); err != nil {
					t.Fatalf("message before: %v", err)
				}
			}
			var w tds.Walker
			w.Handler = handlerFunc(p.Token)
			w.Reset(v)
			_, _ = p.Walk(&w, b)
			p.End()
		}
		if len(payload) != len(b) {
			t.Fatal("the length changed")
		}
		h.Close()
		cache.Forget()
		if st := s.Stats(); st != (StoreStats{}) {
			t.Fatalf("%+v", st)
		}
	})
}

// FuzzLong streams an arbitrary request through a plan: first its beginning, then the rest in
// packets. The server must get as many calls as the client has sent.
func FuzzLong(f *testing.F) {
	addRequests(f, func(b []byte) { f.Add(b, 40, 16, true); f.Add(b, 60, 100, false) })
	s := NewStore(Limits{Cached: 4, Handles: 8})
	f.Fuzz(func(t *testing.T, b []byte, window, packet int, modern bool) {
		v := tds.V71
		if modern {
			v = tds.V74
		}
		if window <= 0 || window >= len(b) || packet <= 0 || len(b) > 1<<16 {
			return
		}
		var r Request
		var w tds.RPCWalker
		beginning := bytes.Clone(b[:window])
		headers, err := tds.DecodeAllHeaders(beginning, v)
		if err != nil {
			return
		}
		r.Begin(headers, false, v)
		w.Reset(v, true)
		for w.Feed(beginning, false); w.Next(); {
			r.Take(&w)
		}
		if r.Err() != nil {
			return
		}
		h, cache := s.NewHandles(), s.NewCache()
		for _, text := range []string{"a", "b", "{call p(?)}"} {
			h.issue(s.intern(Text{Present: true}, Text{UTF16: tds.AppendUTF16(nil, text), Present: true}, prepareForm{call: len(text) > 1}, 0), 1)
		}
		cache.put(key{stmt: h.held[0].stmt, scope: Scope{}}, 5)
		Decide(&r, &h, nil)
		var p Plan
		p.Prepare(beginning, &r, &h, cache, Scope{}, 0)
		p.Add(beginning)
		got, followed := []byte(nil), true
		for rest := b[window:]; ; {
			ready, err := p.Ready(&w, len(rest) == 0)
			got, followed = append(got, ready...), followed && err == nil
			if len(rest) == 0 {
				break
			}
			next := bytes.Clone(rest[:min(packet, len(rest))])
			rest = rest[len(next):]
			p.Add(next)
			for w.Feed(next, len(rest) == 0); w.Next(); {
				p.Take(&w)
			}
		}
		sent, err := Inspect(b, true, v)
		if arrived, err2 := Inspect(got, true, v); err == nil && followed && (err2 != nil || arrived.Len() != sent.Len()) {
			t.Fatalf("%d calls, then %d: %v", sent.Len(), arrived.Len(), err2)
		}
		p.End()
		h.Close()
		cache.Forget()
		if st := s.Stats(); st.Statements != 0 || st.Bytes != 0 {
			t.Fatalf("%+v", st)
		}
	})
}

func FuzzDecideText(f *testing.F) {
	for _, text := range []string{"EXEC sp_unprepare 536870913;EXEC sp_cursorunprepare 2;", "exec [sp_execute] 1", "_", "sp_", "EXEC sp_unprepare 1"} {
		f.Add(tds.AppendUTF16(nil, text))
	}
	s := NewStore(Limits{})
	f.Fuzz(func(t *testing.T, text []byte) {
		h := s.NewHandles()
		d := DecideText(text, &h, nil, tds.V74)
		if d.Answer != nil {
			parseResponse(t, d.Answer, tds.V74)
			if d.Pin != "" || d.Text != "" {
				t.Fatalf("%+v", d)
			}
		}
		if d.Text != "" && !strings.Contains(tds.DecodeUTF16(text), strings.TrimSuffix(strings.SplitAfter(d.Text, ";")[0], ";")) {
			t.Fatalf("%q of %q", d.Text, text)
		}
	})
}

// FuzzResponse feeds an arbitrary response, in two packets, to a plan that awaits a handle.
func FuzzResponse(f *testing.F) {
	srv := newServer(f)
	b := srv.serve(message(tds.V74, 0, prepExec("a", nil, 1)))
	for _, at := range []int{0, 10, len(b) - 15, len(b) - 17, len(b) - 20, len(b)} {
		f.Add(b, at)
	}
	f.Add(srv.serve(message(tds.V74, 0, execute(99))), 3)
	s := NewStore(Limits{})
	f.Fuzz(func(t *testing.T, response []byte, at int) {
		c, cache := newClient(t, s), s.NewCache()
		payload := message(c.v, 0, prepExec("a", nil, 1))
		r, err := Inspect(payload, true, c.v)
		if err != nil {
			t.Fatal(err)
		}
		Decide(&r, &c.handles, nil)
		c.plan.Prepare(payload, &r, &c.handles, cache, Scope{}, 0)
		c.walker.Handler = handlerFunc(c.plan.Token)
		at = max(0, min(at, len(response)))
		for _, p := range [][]byte{response[:at:at], response[at:]} {
			if _, err := c.plan.Walk(&c.walker, p); err != nil {
				break
			}
		}
		c.plan.End()
		if c.handles.Len() > 1 || cache.Len() > 1 {
			t.Fatalf("%d handles, %d cached", c.handles.Len(), cache.Len())
		}
		c.handles.Close()
		cache.Forget()
		if st := s.Stats(); st != (StoreStats{}) {
			t.Fatalf("%+v", st)
		}
	})
}
