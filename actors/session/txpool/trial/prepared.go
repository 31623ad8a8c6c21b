package trial

import (
	"encoding/binary"
	"slices"

	"sluice.internal/sluice.git/actors/session/txpool/query"
	"sluice.internal/sluice.git/analysis/prepared"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
	"sluice.internal/sluice.git/tds"
)

// prepare executes a prepared statement and a cursor after a reset has freed them on the server.
func (t *trial) prepare() {
	handles := t.store.NewHandles()
	reset := func() { t.must(t.link.ApplyAfterReset(&t.state.Settings)) }
	statement := t.prepareStatement(&handles)
	reset()
	r, _ := t.call(&handles, tds.ProcExecute, intParam(statement), argument(2))
	got, err := t.scalar(r)
	t.must(err)
	t.require(got == "102", "the statement returned %q, expected 102", got)

	const forwardOnly, readOnly = 4, 1
	r, cursor := t.call(&handles, tds.ProcCursorPrepExec, outputParam(), outputParam(), t.textParam(""), t.textParam("SELECT 1 AS n"), intParam(forwardOnly), intParam(readOnly), outputParam())
	if r.Error != nil || cursor == 0 {
		return // clients cannot prepare cursors on this server either
	}
	t.runStep("a prepared cursor", func() {
		reset()
		r, _ = t.call(&handles, tds.ProcCursorExecute, intParam(cursor), outputParam(), intParam(forwardOnly), intParam(readOnly), outputParam())
		t.must(r.Err())
	})
}

// unprepare frees a statement that another statement has evicted from the connection's cache.
func (t *trial) unprepare() {
	handles := t.store.NewHandles()
	t.prepareStatement(&handles)
	t.call(&handles, tds.ProcPrepExec, outputParam(), t.textParam("@p int"), t.textParam("SELECT @p + 200"), argument(1))
	t.session.Prepared.Due()
	body := t.session.Prepared.Cleanup(nil, t.conn.Version)
	t.require(body != nil, "the server returned no handle")
	_, err := t.link.Run(query.Request{Kind: roundtrip.UnprepareStatements, Type: tds.PacketRPC, Body: body})
	t.must(err)
}

func (t *trial) prepareStatement(handles *prepared.Handles) int32 {
	r, handle := t.call(handles, tds.ProcPrepExec, outputParam(), t.textParam("@p int"), t.textParam("SELECT @p + 100"), argument(1))
	if r.Error != nil {
		t.must(roundtrip.NotSent("the server rejects sp_prepexec: " + r.Error.Error()))
	}
	t.require(handle != 0, "%w", prepared.ErrNoHandle)
	return handle
}

// call relays an RPC of the client, and translates its handles. handle is the first output
// parameter of the response.
func (t *trial) call(handles *prepared.Handles, proc tds.ProcID, params ...[]byte) (r query.Result, handle int32) {
	v := t.conn.Version
	body := append(tds.RPCHeader{ProcID: proc}.Append(tds.AppendAllHeaders(nil, 0, v)), slices.Concat(params...)...)
	rpc, err := prepared.Inspect(body, true, v)
	t.must(err)
	if t.err != nil {
		return r, 0
	}
	var plan prepared.Plan
	defer plan.End()
	prepared.Decide(&rpc, handles, nil)
	plan.Prepare(body, &rpc, handles, t.session.Prepared, prepared.Scope{}, 0)
	if before := plan.Before(); before != nil {
		_, err := t.link.Run(query.Request{Kind: roundtrip.PrepareStatements, Type: tds.PacketRPC, Body: before, Token: plan.BeforeToken})
		t.must(err)
		if t.err == nil {
			_, err = plan.BeforeEnd(body, &rpc)
			t.must(err)
		}
	}
	if r = t.send(tds.PacketRPC, body); t.err != nil {
		return r, 0
	}
	w := tds.Walker{Handler: &plan}
	w.Reset(v)
	_, err = plan.Walk(&w, r.Payload) // Walk writes the node's handle into the payload
	t.must(err)
	first := firstOutput{version: v}
	w.Handler = &first
	w.Reset(v)
	t.must(w.Walk(r.Payload))
	return r, first.value
}

// firstOutput finds the first integer output parameter of a response.
type firstOutput struct {
	version tds.Version
	value   int32
}

// Token implements tds.Handler.
func (o *firstOutput) Token(t tds.Token, body []byte, _ int) error {
	if t != tds.TokenReturnValue || o.value != 0 {
		return nil
	}
	v, err := tds.DecodeReturnValue(body, o.version, false)
	o.value, _ = v.Int()
	return err
}

// textParam encodes an nvarchar(4000) parameter.
func (t *trial) textParam(s string) []byte {
	typ := tds.TypeInfo{ID: tds.TypeNVarChar, Size: 8000}
	copy(typ.Collation[:], t.conn.Answer.Collation)
	u := tds.AppendUTF16(nil, s)
	return append(binary.LittleEndian.AppendUint16(tds.ParamHeader{Type: typ}.Append(nil), uint16(len(u))), u...)
}

func intParam(n int32) []byte { return namedInteger("", n) }

// argument encodes the parameter @p of a statement. Babelfish needs its name.
func argument(n int32) []byte { return namedInteger("@p", n) }

func namedInteger(name string, n int32) []byte {
	return binary.LittleEndian.AppendUint32(append(tds.ParamHeader{Name: name, Type: tds.TypeInfo{ID: tds.TypeIntN, Size: 4}}.Append(nil), 4), uint32(n))
}

// outputParam encodes an int output parameter that is NULL.
func outputParam() []byte {
	return append(tds.ParamHeader{Status: tds.ParamByRef, Type: tds.TypeInfo{ID: tds.TypeIntN, Size: 4}}.Append(nil), 0)
}
