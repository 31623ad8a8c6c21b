package txpool

import (
	"encoding/binary"
	"errors"
	"strconv"

	"sluice.internal/sluice.git/actors/prepared"
	"sluice.internal/sluice.git/actors/session/internal/query"
	"sluice.internal/sluice.git/internal/roundtrip"
	"sluice.internal/sluice.git/tds"
)

var errResetOfHandles = errors.New("session: reset requested with a prepared statement")

// freeHandles drops statements at the server that nobody wants any more. Errors
// in its answer do not matter.
func (w preparation) freeHandles() error {
	b := w.s.Prepared.Cleanup(nil, w.c.conn.Version())
	if b == nil {
		return nil
	}
	_, err := w.link.Run(query.Request{Purpose: roundtrip.Unprepare, Type: tds.PacketRPC, Body: b})
	return err
}

// prepareStatements makes the request's prepared statements ready on the
// backend. An answer that is not nil is the whole response to the request.
func (w preparation) prepareStatements() (answer []byte, rolledBack bool, err error) {
	r := w.r
	if !r.analysis.handles {
		return nil, false, w.rewriteText()
	}
	w.planHandles()
	if b := r.plan.Instead(); b != nil {
		r.msg.setPayload(0, b)
		r.msg.packets = 0 // to be framed again
	}
	b := r.plan.Before()
	if b == nil {
		return nil, false, nil
	}
	if r.msg.reset { // which would free what is prepared now
		return nil, false, errResetOfHandles
	}
	result, err := w.link.Run(query.Request{Purpose: roundtrip.Prepare, Type: tds.PacketRPC, Body: b, Token: r.plan.BeforeToken})
	if err != nil {
		return nil, false, err
	}
	answer, err = r.plan.BeforeEnd(r.msg.payload(), &r.rpc)
	return answer, result.Transaction.RolledBack, err
}

// rewriteText puts the backend's handles in the place of the client's in the
// text of a batch.
func (w preparation) rewriteText() error {
	r := w.r
	if r.msg.reset { // which frees all handles
		return nil
	}
	text := r.msg.body()
	var out []byte
	done := 0
	for _, h := range prepared.TextHandles(text) {
		real, ok, err := w.realHandle(h.Number)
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
	if done > 0 {
		r.msg.replaceText(append(out, text[done:]...))
	}
	return nil
}

// realHandle is the number that one of the client's statements has on the backend,
// where it is prepared if it is not yet. ok is false if the client has no such
// statement, or the server would not prepare it.
func (w preparation) realHandle(number int32) (real int32, ok bool, err error) {
	c, r, s := w.c, w.r, w.s
	// A request that is not sent, but made ready as if it were.
	head := tds.ParamHeader{Type: tds.TypeInfo{ID: tds.TypeIntN, Size: 4}}
	b := tds.RPCHeader{ProcID: tds.ProcExecute}.Append(tds.AppendAllHeaders(nil, c.core.Transaction(), c.conn.Version()))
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
	r.plan.Prepare(b, &rpc, &c.handles, s.Prepared, r.scope(), c.core.Transaction())
	if before := r.plan.Before(); before != nil {
		if _, err := w.link.Run(query.Request{Purpose: roundtrip.Prepare, Type: tds.PacketRPC, Body: before, Token: r.plan.BeforeToken}); err != nil {
			return 0, false, err
		}
		answer, err := r.plan.BeforeEnd(b, &rpc)
		if err != nil || answer != nil {
			return 0, false, err
		}
	}
	return int32(binary.LittleEndian.Uint32(b[rpc.First.Handle.At:])), true, nil
}

// planHandles makes the handles of an RPC request those of the backend. A missing statement
// is prepared by the request itself where the response can be followed.
func (w preparation) planHandles() {
	c, r := w.c, w.r
	prepare := r.plan.PrepareCombined
	if c.outOfStep {
		prepare = r.plan.Prepare
	}
	prepare(r.msg.payload(), &r.rpc, &c.handles, w.s.Prepared, r.scope(), c.core.Transaction())
}

// scope is what the request's statements are prepared under.
func (r *request) scope() prepared.Scope {
	return prepared.Scope{Database: r.analysis.want.Database(), Settings: r.analysis.want.Fingerprint()}
}

// planToken passes a token of the response to the plan, and omits it if it is a handle that
// the client has not asked for.
func (f *relayedResponse) planToken(t tds.Token, body []byte, at int) error {
	if err := f.r.plan.Token(t, body, at); err != nil {
		return err
	}
	from, to, omit := f.r.plan.Omit()
	if !omit {
		return nil
	}
	f.omitted.cuts = append(f.omitted.cuts, cut{max(from, 0), to})
	for i := len(f.held) - 1; i >= 0 && from < 0; i-- {
		from = -f.held[i].Trim(-from)
	}
	return nil
}

// sendRewritten passes on a payload of a long request whose handles are replaced on the way.
// It takes small parts, because each call in them may grow by the text of its statement.
func (l *longRequest) sendRewritten(payload []byte, last bool) error {
	for r := l.r; ; {
		part := payload[:min(len(payload), prepared.MaxPart)]
		payload = payload[len(part):]
		end := last && len(payload) == 0
		r.plan.Add(part)
		r.readRest(part, end)
		if err := l.send(r.ready(end), end); err != nil || len(payload) == 0 {
			return err
		}
	}
}
