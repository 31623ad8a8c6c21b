package prepared

import (
	"runtime"
	"slices"
	"strings"
	"testing"

	"sluice.internal/sluice.git/tds"
)

// walkOmitting splits a response into packets and returns it without the tokens that Omit selects.
func (c *client) walkOmitting(response []byte) []byte {
	c.t.Helper()
	var omitted [][2]int
	begin, sent := 0, 0 // offset of the current packet, and number of bytes already sent to the client
	c.walker.Handler = handlerFunc(func(t tds.Token, body []byte, at int) error {
		err := c.plan.Token(t, body, at)
		if from, to, ok := c.plan.Omit(); ok {
			if begin+from < sent {
				c.t.Fatalf("byte %d is omitted after it was sent", begin+from)
			}
			omitted = append(omitted, [2]int{begin + from, begin + to})
		}
		return err
	})
	got := c.feed(response, func(w *tds.Walker, p []byte) (bool, error) {
		hold, err := c.plan.Walk(w, p)
		if begin += len(p); !hold {
			sent = begin
		}
		return hold, err
	})
	for _, o := range slices.Backward(omitted) {
		got = slices.Delete(got, o[0], o[1])
	}
	return got
}

func TestCombinedMessages(t *testing.T) {
	s, one, _ := rig(t, Limits{})
	c := newClient(t, s)
	a, b := oneHandle(t, c.do(one, prepare("a"))), oneHandle(t, c.do(one, prepare("b")))
	c.combines = true
	for name, tc := range map[string]struct {
		calls    []callSpec
		messages int
	}{
		"one call":          {[]callSpec{execute(a, 1)}, 1},
		"by name":           {[]callSpec{{proc: tds.ProcExecute, name: "sp_execute", handle: &a, values: []int32{1}}}, 1},
		"among others":      {[]callSpec{executeSQL("x", 1), execute(b, 2), execute(a, 3), executeSQL("y", 4)}, 1},
		"a statement twice": {[]callSpec{execute(a, 1), execute(b, 2), execute(a, 3)}, 2},
	} {
		one.ran = nil
		want := c.send(one, tc.calls...)
		for c.packet = 20; c.packet < 120; c.packet++ {
			fresh := &backend{newServer(t), s.NewCache()}
			if got := c.send(fresh, tc.calls...); !slices.Equal(got, want) || len(fresh.trans) != tc.messages {
				t.Fatalf("%s, packets of %d: %d messages, response %x", name, c.packet, len(fresh.trans), got)
			}
			fresh.wantRan(one.ran...)
			prepared := fresh.last
			c.send(fresh, tc.calls...)
			if fresh.last != prepared {
				t.Fatalf("%s: prepared again", name)
			}
		}
	}
}

// A client that keeps its connection does not pile up evicted handles there.
func TestWhenASeparatePrepareGoesFirst(t *testing.T) {
	s, one, _ := rig(t, Limits{})
	c := newClient(t, s)
	handleOf := func(text string) int32 { return oneHandle(t, c.do(one, prepare(text))) }
	a, freed, long := handleOf("a"), handleOf("b"), handleOf(strings.Repeat("c", 3000))
	c.combines = true
	const valueSize = 9 // the bytes of one int parameter
	nearlyTooMany := make([]int32, (maxCombinedBytes-1000)/valueSize)
	for name, tc := range map[string]struct {
		calls    []callSpec
		messages int
	}{
		"an sp_unprepare among other calls":     {[]callSpec{execute(a, 1), unprepare(freed)}, 2},
		"the handle is an output parameter":     {[]callSpec{{proc: tds.ProcExecute, handle: &a, status: tds.ParamByRef}}, 2},
		"the text makes the request too long":   {[]callSpec{execute(long, nearlyTooMany...)}, 2},
		"the same values fit with a short text": {[]callSpec{execute(a, nearlyTooMany...)}, 1},
	} {
		fresh := &backend{newServer(t), s.NewCache()}
		if got := c.do(fresh, tc.calls...); len(got.errors) > 0 || len(fresh.trans) != tc.messages {
			t.Errorf("%s: %d messages, want %d; errors %v", name, len(fresh.trans), tc.messages, got.errors)
		}
	}
}

func TestCombinedEviction(t *testing.T) {
	s, one, _ := rig(t, Limits{Cached: 1})
	c := newClient(t, s)
	c.combines = true
	handles := []int32{oneHandle(t, c.do(one, prepare("a"))), oneHandle(t, c.do(one, prepare("b")))}
	for i := range 100 {
		if a := c.do(one, execute(handles[i%2])); len(a.errors) > 0 || len(one.handles) > 1+maxFreedPerBefore {
			t.Fatalf("%+v, %d handles on the server", a, len(one.handles))
		}
	}
}

// sendLongRequest sends a request that repeats the given calls up to the given size, and
// returns the largest number of bytes that the plan buffered at once. The plan is not ended.
func (c *client) sendLongRequest(b *backend, size int, calls []byte) (held int) {
	c.t.Helper()
	first := message(c.v, 0, executeSQL("SELECT 1"))
	r, err := Inspect(first, false, c.v)
	if err != nil {
		c.t.Fatal(err)
	}
	var w tds.RPCWalker
	w.Reset(c.v, true)
	for w.Feed(first, false); w.Next(); {
	}
	Decide(&r, &c.handles, nil)
	c.plan.Prepare(first, &r, &c.handles, b.cache, c.scope, 0)
	c.plan.Add(first)
	part := slices.Repeat(calls, maxPart/len(calls))
	for ; size > 0; size -= len(part) {
		c.plan.Add(part)
		for w.Feed(part, false); w.Next(); {
			c.plan.Take(&w)
		}
		ready, err := c.plan.Ready(&w, false)
		if err != nil {
			c.t.Fatal(err)
		}
		held = max(held, len(ready))
	}
	return held
}

// endlessCalls returns a client and encoded calls that make a plan's lists grow.
// Each call begins with a separator.
func endlessCalls(tb testing.TB) (*client, *backend, map[string][]byte) {
	s := NewStore(Limits{})
	c, has, other := newClient(tb, s), &backend{newServer(tb), s.NewCache()}, &backend{newServer(tb), s.NewCache()}
	cached, missing := c.do(has, prepare("a")).handles[0], c.do(other, prepare("b")).handles[0]
	long := c.do(other, prepare(strings.Repeat("c", 3900))).handles[0]
	call := func(c callSpec) []byte { return c.append([]byte{tds.RPCBatchFlag}) }
	output := appendInt(nil, tds.ParamByRef, nil)
	return c, has, map[string][]byte{
		"missing":     slices.Concat(call(execute(missing)), output, call(execute(cached))),
		"long text":   call(execute(long)),
		"unprepare":   call(unprepare(cached)),
		"prepare":     call(prepExec("d", &cached)),
		"alternating": slices.Concat(call(execute(missing)), output, call(execute(cached)), output),
	}
}

func TestLongRequestIsBounded(t *testing.T) {
	c, b, calls := endlessCalls(t)
	p := &c.plan
	for name, size := range map[string]int{"missing": 1 << 18, "long text": 1 << 14, "unprepare": 1 << 18, "prepare": 1 << 19, "alternating": 6 << 20} {
		held := c.sendLongRequest(b, size, calls[name])
		entries, pin := len(p.shifts)+len(p.expectedHandles)+len(p.handlesToFree)+len(p.moreUsed), Pin("")
		most := 2
		switch name {
		case "prepare":
			most, pin = maxExpectedHandles+1, PinTooMany
		case "alternating":
			most, pin = maxShifts+2, PinTooMany
		}
		if entries > most || p.Pin() != pin || held > 1<<20 {
			t.Errorf("%s: %d entries, pin %q, %d bytes held", name, entries, p.Pin(), held)
		}
		p.End()
	}
}

// BenchmarkLongRequest reports the memory that a plan holds after 200 MB of calls.
func BenchmarkLongRequest(b *testing.B) {
	c, on, calls := endlessCalls(b)
	heap := func() float64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return float64(m.HeapAlloc) / (1 << 20)
	}
	for _, name := range []string{"missing", "unprepare", "prepare", "alternating"} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				before := heap()
				c.sendLongRequest(on, 200<<20, calls[name])
				b.ReportMetric(heap()-before, "MB-held")
				c.plan.End()
			}
		})
	}
}
