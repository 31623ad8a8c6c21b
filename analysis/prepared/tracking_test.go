package prepared

import (
	"encoding/binary"
	"slices"
	"testing"

	"sluice.internal/sluice.git/tds"
)

func TestChangesFollowTheResponse(t *testing.T) {
	const v = tds.V74
	done := func(s tds.DoneStatus) []byte { return tds.Done{Kind: tds.TokenDoneProc, Status: s}.Append(nil, v) }
	handle := func(n uint32) []byte {
		rv := tds.ReturnValue{Status: 1, Type: intType, Value: binary.LittleEndian.AppendUint32([]byte{4}, n)}
		return rv.Append(nil, v)
	}
	var (
		failure    = newServer(t).failure
		autoClosed = []byte{byte(tds.TokenReturnStatus), statusAutoClosed, 0, 0, 0}
		next       = done(tds.DoneMore | tds.DoneRPCInBatch)
		end        = done(tds.DoneFinal)
		open       = callSpec{proc: tds.ProcCursorOpen}
		fetch      = callSpec{proc: tds.ProcCursorFetch, values: []int32{7}}
		write      = callSpec{proc: tds.ProcCursor, values: []int32{7}}
		closing    = callSpec{proc: tds.ProcCursorClose, values: []int32{7}}
		opened     = Change{Handle: 7, Pin: PinCursor}
		closed     = Change{Handle: 7, Pin: PinCursor, Freed: true}
	)
	for name, tc := range map[string]struct {
		calls    []callSpec
		response [][]byte
		want     []Change
		pin      Pin
	}{
		"closed by a fetch":          {[]callSpec{fetch}, [][]byte{autoClosed, end}, []Change{closed}, ""},
		"closed by its open":         {[]callSpec{open}, [][]byte{autoClosed, handle(7), end}, []Change{opened, closed}, ""},
		"already closed":             {[]callSpec{closing}, [][]byte{failure(errUnknownCursor), end}, []Change{closed}, ""},
		"close refused":              {[]callSpec{closing}, [][]byte{failure(3971), end}, nil, ""},
		"close not reached":          {[]callSpec{fetch, closing}, [][]byte{failure(1205), end}, nil, ""},
		"number used again":          {[]callSpec{closing, open}, [][]byte{next, handle(7), end}, []Change{closed, opened}, ""},
		"after row changes":          {[]callSpec{write, write, closing}, [][]byte{next, next, end}, []Change{closed}, ""},
		"cancelled after its handle": {[]callSpec{open}, [][]byte{handle(7)}, []Change{opened}, ""},
		"calls not marked":           {[]callSpec{fetch, open}, [][]byte{done(tds.DoneMore), handle(7), end}, nil, PinUntracked},
	} {
		s := NewStore(Limits{})
		c := newClient(t, s)
		payload := message(v, 0, tc.calls...)
		r, err := Inspect(payload, true, v)
		if err != nil {
			t.Fatal(err)
		}
		Decide(&r, &c.handles, nil)
		c.plan.Prepare(payload, &r, &c.handles, s.NewCache(), c.scope, 0)
		c.walker.Handler = handlerFunc(c.plan.Token)
		c.feed(slices.Concat(tc.response...), c.plan.Walk)
		if got := c.plan.Changes(); !slices.Equal(got, tc.want) || c.plan.Pin() != tc.pin {
			t.Errorf("%s: changes %+v, pin %q", name, got, c.plan.Pin())
		}
	}
}

// JDBC frees a statement by passing its handle to the next sp_prepexec.
func TestReplacedServerHandleIsFreed(t *testing.T) {
	s, one, _ := rig(t, Limits{Bytes: 1})
	c := newClient(t, s)
	c.pinned = true
	old := oneHandle(t, c.do(one, prepExec("a", nil)))
	h := oneHandle(t, c.do(one, prepExec("b", &old)))
	if untranslated := one.cache.untranslated; len(untranslated.texts) != 1 || untranslated.bytes != untranslated.sizeOf(h) || len(one.handles) != 1 {
		t.Errorf("%+v; the server has %v", untranslated, one.handles)
	}
}
