package prepared

import (
	"bytes"
	"encoding/binary"
	"errors"
	"testing"

	"sluice.internal/sluice.git/tds"
)

// Cursor rows without metadata are parsed with the columns returned when the cursor was opened.
func TestCursorRowsWithoutMetadata(t *testing.T) {
	c := newClient(t, NewStore(Limits{}))
	cache := c.handles.store.NewCache()
	const cursor, made = 180150003, 1073741824
	output := func(b []byte, ordinal uint16, n int32) []byte {
		b = binary.LittleEndian.AppendUint16(append(b, byte(tds.TokenReturnValue)), ordinal)
		b = append(b, 0, 1, 0, 0, 0, 0, 0, 0, byte(tds.TypeIntN), 4, 4)
		return binary.LittleEndian.AppendUint32(b, uint32(n))
	}
	metadata := append([]byte{byte(tds.TokenColMetadata), 1, 0, 0, 0, 0, 0, 0, 0, byte(tds.TypeInt4)}, 1, 'a', 0)
	row := []byte{byte(tds.TokenRow), 1, 2, 3, 4}
	exchange := func(spec callSpec, handles []int32, response ...[]byte) error {
		payload := message(c.v, 0, spec)
		for i := range handles {
			payload = appendInt(payload, 0, &handles[i])
		}
		r, err := Inspect(payload, true, c.v)
		if err != nil {
			t.Fatal(err)
		}
		if d := Decide(&r, &c.handles, nil); d.Pin != "" {
			t.Fatalf("%+v: pinned by %s", spec, d.Pin)
		}
		c.plan.Prepare(payload, &r, &c.handles, cache, c.scope, 0)
		defer c.plan.End()
		if o := binary.LittleEndian.Uint16(payload[r.First.OptionsAt:]); o != spec.options {
			t.Errorf("%+v: options %d", spec, o)
		}
		c.walker.Handler = handlerFunc(c.plan.Token)
		c.walker.Reset(c.v)
		for _, b := range append(response, appendCallEnd(nil, tds.DoneFinal, c.v)) {
			if _, err := c.plan.Walk(&c.walker, b); err != nil {
				return err
			}
		}
		if err := c.walker.EndOfMessage(); err != nil {
			return err
		}
		if n, ok := c.plan.Cursor(); ok != (spec.proc == tds.ProcCursorOpen || spec.proc == tds.ProcCursorPrepExec) || ok && n != cursor {
			t.Errorf("%+v: cursor %d, %v", spec, n, ok)
		}
		if p := c.plan.onlyCall(); p.preparesCursor() != (spec.proc == tds.ProcCursorPrepExec) || p.preparesCursor() && p.preparedHandle != made {
			t.Errorf("%+v: prepared cursor %d", spec, p.preparedHandle)
		}
		return nil
	}
	fetch := callSpec{proc: tds.ProcCursorFetch, options: tds.RPCNoMetadata}
	if err := exchange(fetch, []int32{cursor}, row); !errors.Is(err, tds.ErrNeedsMetadata) {
		t.Errorf("rows of a cursor that was not opened: %v", err)
	}
	for _, open := range []struct {
		spec    callSpec
		outputs []byte
	}{
		{callSpec{proc: tds.ProcCursorOpen}, output(output(nil, 0, cursor), 2, 4)},
		{callSpec{proc: tds.ProcCursorPrepExec}, output(output(output(nil, 0, made), 1, cursor), 4, 8)},
	} {
		if err := exchange(open.spec, nil, metadata, open.outputs); err != nil {
			t.Fatal(err)
		}
		for range 2 {
			if err := exchange(fetch, []int32{cursor}, row, row); err != nil {
				t.Errorf("after %v: %v", open.spec.proc, err)
			}
		}
		if err := exchange(callSpec{proc: tds.ProcCursorClose}, []int32{cursor}); err != nil {
			t.Error(err)
		}
		if err := exchange(fetch, []int32{cursor}, row); !errors.Is(err, tds.ErrNeedsMetadata) {
			t.Errorf("rows of a closed cursor: %v", err)
		}
	}
	if err := exchange(callSpec{proc: tds.ProcCursorUnprepare}, []int32{made}); err != nil || c.handles.detail != nil {
		t.Errorf("cursors are left: %v, %v", c.handles.detail, err)
	}
}

// Rows without metadata are also parsed for a cursor that is prepared and opened in one
// call, although the response has a handle to translate, and at any packet boundary.
func TestColumnsOfPreparedCursors(t *testing.T) {
	for _, v := range []tds.Version{tds.V71, tds.V74} {
		t.Run(v.String(), func(t *testing.T) { testColumnsOfPreparedCursors(t, v) })
	}
}

func testColumnsOfPreparedCursors(t *testing.T, v tds.Version) {
	c := newClient(t, NewStore(Limits{}))
	c.v = v
	userType := make([]byte, 4)
	if v == tds.V71 {
		userType = userType[:2]
	}
	cache := c.handles.store.NewCache()
	const cursor, made = 180150003, 1073741824
	output := func(b []byte, ordinal uint16, n int32) []byte {
		b = binary.LittleEndian.AppendUint16(append(b, byte(tds.TokenReturnValue)), ordinal)
		b = append(append(b, 0, 1), userType...)
		b = append(b, 0, 0, byte(tds.TypeIntN), 4, 4)
		return binary.LittleEndian.AppendUint32(b, uint32(n))
	}
	metadata := append([]byte{byte(tds.TokenColMetadata), 1, 0}, userType...)
	metadata = append(metadata, 0, 0, byte(tds.TypeInt4), 1, 'a', 0)
	response := append(output(output(metadata, 0, made), 1, cursor), appendCallEnd(nil, tds.DoneFinal, c.v)...)
	row := append([]byte{byte(tds.TokenRow), 1, 2, 3, 4}, appendCallEnd(nil, tds.DoneFinal, c.v)...)
	exchange := func(payload []byte, packets ...[]byte) {
		t.Helper()
		r, err := Inspect(payload, true, c.v)
		if err != nil {
			t.Fatal(err)
		}
		Decide(&r, &c.handles, nil)
		c.plan.Prepare(payload, &r, &c.handles, cache, c.scope, 0)
		defer c.plan.End()
		c.walker.Handler = handlerFunc(c.plan.Token)
		c.walker.Reset(c.v)
		for _, b := range packets {
			if _, err := c.plan.Walk(&c.walker, b); err != nil {
				t.Fatal(err)
			}
		}
	}
	for cut := range response {
		b := tds.RPCHeader{ProcID: tds.ProcCursorPrepExec}.Append(tds.AppendAllHeaders(nil, 0, c.v))
		for range 2 {
			b = append(tds.ParamHeader{Status: tds.ParamByRef, Type: intType}.Append(b), 0)
		}
		b = appendTextParam(b, nil, false, c.v)
		b = appendTextParam(b, tds.AppendUTF16(nil, "SELECT 1 AS a"), false, c.v)
		got := append([]byte(nil), response...)
		exchange(b, got[:cut], got[cut:])
		if h := c.handles.held[len(c.handles.held)-1].number; !bytes.Contains(got, binary.LittleEndian.AppendUint32(nil, uint32(h))) || bytes.Contains(got, binary.LittleEndian.AppendUint32(nil, made)) {
			t.Fatalf("cut at %d: the client got %x", cut, got)
		}
		fetch := tds.RPCHeader{ProcID: tds.ProcCursorFetch, Options: tds.RPCNoMetadata}.Append(tds.AppendAllHeaders(nil, 0, c.v))
		exchange(appendIntParam(fetch, cursor), row)
		exchange(appendIntParam(tds.RPCHeader{ProcID: tds.ProcCursorClose}.Append(tds.AppendAllHeaders(nil, 0, c.v)), cursor), appendCallEnd(nil, tds.DoneFinal, c.v))
	}
}

// A session at its handle limit gets the server's own handle, and the old handle that the
// call replaces is freed. The server must never receive a handle that the node issued.
func TestFullSessionPreparesACursorAgain(t *testing.T) {
	c := newClient(t, NewStore(Limits{Handles: 1}))
	c.handles.issue(c.handles.store.intern(Text{Present: true}, Text{UTF16: tds.AppendUTF16(nil, "a"), Present: true}, prepareForm{cursor: true}, 0), 1)
	old := c.handles.held[0].number
	b := appendIntParam(tds.RPCHeader{ProcID: tds.ProcCursorPrepExec}.Append(tds.AppendAllHeaders(nil, 0, c.v)), old)
	b = append(tds.ParamHeader{Status: tds.ParamByRef, Type: intType}.Append(b), 0)
	b = appendTextParam(appendTextParam(b, nil, false, c.v), tds.AppendUTF16(nil, "b"), false, c.v)
	r, err := Inspect(b, true, c.v)
	if err != nil {
		t.Fatal(err)
	}
	Decide(&r, &c.handles, nil)
	c.plan.Prepare(b, &r, &c.handles, c.handles.store.NewCache(), c.scope, 0)
	if r, err = Inspect(b, true, c.v); err != nil || r.First.Handle.Value != 0 {
		t.Errorf("the server is asked for handle %d, %v", r.First.Handle.Value, err)
	}
	c.walker.Handler = handlerFunc(c.plan.Token)
	c.feed(appendCallEnd(nil, tds.DoneFinal, c.v), c.plan.Walk)
	c.plan.End()
	if c.handles.Len() > 0 {
		t.Error("the session keeps the old handle")
	}
}

// Cursor returns the handle of the cursor that a single-call request opened, or 0 if it got none.
// ok is false for other requests. Changes covers any request.
func (p *Plan) Cursor() (handle int32, ok bool) {
	c := p.onlyCall()
	return c.cursorHandle, c.opensCursor()
}

// onlyCall returns the tracked call of a single-call request, or the zero value.
func (p *Plan) onlyCall() (c trackedCall) {
	if p.isSingleCall && len(p.tracked) == 1 {
		return p.tracked[0]
	}
	return c
}
