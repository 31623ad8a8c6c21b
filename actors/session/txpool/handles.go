package txpool

import (
	"encoding/binary"
	"errors"
	"strconv"

	"sluice.internal/sluice.git/actors/session/txpool/query"
	"sluice.internal/sluice.git/analysis/prepared"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
	"sluice.internal/sluice.git/tds"
)

var errResetOfHandles = errors.New("session: reset requested with a prepared statement")

// freeHandles unprepares the backend's statements that are no longer needed. Server errors are
// ignored.
func (w preparation) freeHandles() error {
	b := w.s.Prepared.Cleanup(nil, w.c.conn.Version())
	if b == nil {
		return nil
	}
	_, err := w.link.Run(query.Request{Kind: roundtrip.UnprepareStatements, Type: tds.PacketRPC, Body: b})
	return err
}

// earlyAnswer is the server's error for a statement that the node has prepared. It is the whole response to the request.
type earlyAnswer struct {
	tokens     []byte
	rolledBack bool // the client's transaction has ended with it
}

func (*earlyAnswer) Error() string { return "session: the server refused to prepare a statement" }

// prepareStatements prepares the request's statements on the backend, and translates their handles.
func (w preparation) prepareStatements() error {
	switch r := w.r; {
	case r.analysis.needsHandlePlan:
		w.planHandles()
		return w.prepareMissing(r.msg.payload(), &r.rpc)
	case r.analysis.handlesInText && !r.msg.reset: // a reset frees all handles
		return w.rewriteText()
	}
	return nil
}

// prepareMissing prepares the statements of a planned RPC that need a separate request, and writes their
// handles into its payload. The error may be an earlyAnswer.
func (w preparation) prepareMissing(payload []byte, rpc *prepared.Request) error {
	r := w.r
	b := r.plan.Before()
	if b == nil {
		return nil
	}
	if r.msg.reset { // the reset would free the statements that are prepared now
		return errResetOfHandles
	}
	r.attempt.sent = w.c.conn.Now()
	aside{r}.expectOffers(r.attempt.sent) // preparing waits for a schema change
	result, err := w.link.Run(query.Request{Kind: roundtrip.PrepareStatements, Type: tds.PacketRPC, Body: b, Token: r.plan.BeforeToken})
	aside{r}.endOffers()
	if err != nil {
		return err
	}
	answer, err := r.plan.BeforeEnd(payload, rpc)
	if err == nil && answer != nil {
		return &earlyAnswer{answer, result.Transaction.RolledBack}
	}
	return err
}

// rewriteText replaces the client's handles in the text of a batch with the backend's.
func (w preparation) rewriteText() error {
	r := w.r
	text := r.msg.body()
	var out []byte
	done := 0
	for _, h := range prepared.TextHandles(text) {
		real, ok, err := w.serverHandle(h.Number)
		if err != nil {
			return err
		}
		if !ok {
			continue
		}
		out = append(out, text[done:h.From]...)
		out = tds.AppendUTF16(out, strconv.Itoa(int(real)))
		done = h.To
	}
	r.attempt.handleText = append(out, text[done:]...)
	r.sendInstead(r.attempt.handleText)
	return nil
}

// serverHandle returns the backend's handle for a client's handle, and prepares the statement if
// necessary. ok is false if the client has no such statement, or if the server refuses to prepare it.
func (w preparation) serverHandle(number int32) (real int32, ok bool, err error) {
	c, r, s := w.c, w.r, w.s
	// Plan an sp_execute call that is never sent, to obtain its translated handle.
	head := tds.ParamHeader{Type: tds.TypeInfo{ID: tds.TypeIntN, Size: 4}}
	b := tds.RPCHeader{ProcID: tds.ProcExecute}.Append(tds.AppendAllHeaders(nil, c.machine.Transaction(), c.conn.Version()))
	b = binary.LittleEndian.AppendUint32(append(head.Append(b), 4), uint32(number))
	rpc, err := prepared.Inspect(b, true, c.conn.Version())
	if err != nil {
		return 0, false, err
	}
	prepared.Decide(&rpc, &c.handles, nil)
	if rpc.First.Runs() == nil {
		return 0, false, nil
	}
	defer r.plan.End()
	r.plan.Prepare(b, &rpc, &c.handles, s.Prepared, r.scope(), c.machine.Transaction())
	err = w.prepareMissing(b, &rpc)
	if answer, refused := errors.AsType[*earlyAnswer](err); refused { // the client does not get this error
		c.state.QueryFailed(answer.rolledBack)
		return 0, false, w.resourceError()
	} else if err != nil {
		return 0, false, err
	}
	return int32(binary.LittleEndian.Uint32(b[rpc.First.Handle.At:])), true, nil
}

// planHandles replaces the client's prepared statement handles in an RPC with the backend's. If the
// backend lacks a statement, the plan tries to prepare it within the same request. That requires
// parsing the response, so a client with unparsable responses gets a separate prepare request.
func (w preparation) planHandles() {
	c, r := w.c, w.r
	if text := r.substitutedText(); text != nil {
		r.plan.PrepareReplaced(r.msg.payload(), &r.rpc, &c.handles, w.s.Prepared, r.scope(), text)
		return
	}
	prepare := r.plan.PrepareCombined
	if c.state.OutOfStep() {
		prepare = r.plan.Prepare
	}
	prepare(r.msg.payload(), &r.rpc, &c.handles, w.s.Prepared, r.scope(), c.machine.Transaction())
}

// scope returns the database and settings under which the request's statements are prepared.
func (r *request) scope() prepared.Scope {
	return prepared.Scope{Database: r.analysis.want.Database(), Settings: r.analysis.want.Fingerprint()}
}

// planToken passes a token of the response to the request's prepared.Plan, and omits the token if it
// returns a handle that the client has not asked for.
func (f *relayedResponse) planToken(t tds.Token, body []byte, at int) error {
	if err := f.r.plan.Token(t, body, at); err != nil {
		return err
	}
	if from, to, omit := f.r.plan.Omit(); omit {
		f.omitted.omit(from, to, f.held)
	}
	return nil
}

// rewriteRest replaces the handles in one payload of a long request, and passes it to send. It works in
// small parts, because each call may grow by the text of its statement.
func (r *request) rewriteRest(payload []byte, last bool, send func(part []byte, last bool) error) error {
	for {
		part := payload[:min(len(payload), r.plan.PartSize())]
		payload = payload[len(part):]
		end := last && len(payload) == 0
		r.plan.Add(part)
		r.readRest(part, end)
		if err := send(r.sendableBytes(end), end); err != nil || len(payload) == 0 {
			return err
		}
	}
}

// prepares reports whether the request is an RPC that prepares statements.
func (r *request) prepares() bool {
	if !r.analysis.needsHandlePlan {
		return false
	}
	for i := range r.rpc.Len() {
		switch r.rpc.At(i).Proc {
		case tds.ProcPrepare, tds.ProcPrepExec, tds.ProcCursorPrepare, tds.ProcCursorPrepExec:
			return true
		}
	}
	return false
}
