package txpool

import (
	"sluice.internal/sluice.git/actors/prepared"
	"sluice.internal/sluice.git/actors/statement"
	"sluice.internal/sluice.git/tds"
)

// judge finds out what the request does to the session. An answer that is not
// nil is all the response that it needs.
func (p *Pool) judge(r *request) (answer []byte) {
	if r.msg.reset {
		p.handles.Reset()
	}
	r.judged.want = p.state.Settings
	if r.msg.reset {
		r.judged.want = p.afterOwnReset(r.judged.want)
	}
	if r.msg.ignored {
		return nil
	}
	p.handles.Bind(&r.judged.want, &p.login.base)
	pinned := p.pinnedCache()
	body := r.payload()[r.msg.headers.Size:]
	switch r.msg.typ {
	case tds.PacketSQLBatch:
		if r.msg.complete {
			d := prepared.DecideText(body, &p.handles, pinned, p.conn.Version())
			if d.Answer != nil && r.answerable(p.core.Transaction()) {
				return d.Answer
			}
			r.judged.pin = d.Pin
			r.judged.inText = d.Uses && p.handles.Len() > 0
			if d.Text != "" {
				r.replaceText(tds.AppendUTF16(nil, d.Text))
			}
		}
	case tds.PacketRPC:
		r.readCalls(p.analyzer(&r.judged.want), &r.rpc)
		if r.rpc.Err() != nil {
			r.judged.pin = prepared.PinNotUnderstood
		} else {
			r.rpc.Open = p.core.Open() || p.core.Deferred()
			d := prepared.Decide(&r.rpc, &p.handles, pinned)
			if d.Answer != nil && r.answerable(p.core.Transaction()) {
				return d.Answer
			}
			r.judged.pin, r.judged.handles = d.Pin, true
		}
		if r.msg.complete {
			r.callsJudged()
		}
		return nil
	case tds.PacketTransMgr:
		m, err := tds.DecodeTransMgr(r.payload(), p.conn.Version())
		if err != nil || !r.msg.complete {
			r.judged.pin = prepared.PinNotUnderstood
		}
		r.manager = m
		return nil
	default:
		return nil
	}
	if j := p.analyzer(&r.judged.want); r.msg.complete {
		r.judgeWhole(j)
	} else {
		r.judgeBeginning(j)
	}
	return nil
}

// judgeWhole judges a request that is in the buffer as a whole.
func (r *request) judgeWhole(j statement.Judge) {
	if r.msg.typ == tds.PacketRPC {
		r.readCalls(j, nil)
		r.callsJudged()
		return
	}
	r.judged.verdict, r.judged.known = j.Batch(r.payload()[r.msg.headers.Size:], true, r.judged.want), true
}

// judgeBeginning judges a request of which only the beginning is in the buffer.
func (r *request) judgeBeginning(j statement.Judge) {
	if r.msg.typ == tds.PacketRPC {
		r.readCalls(j, nil)
		return
	}
	r.beginScan(j, statement.BatchText)
	r.scan.Add(r.payload()[r.msg.headers.Size:])
	r.judged.scans = true
}

// pinnedCache is the prepared statements of the backend that the session is
// pinned to, nil if it is not.
func (p *Pool) pinnedCache() *prepared.Cache {
	if !p.state.Pinned() || p.lease == nil {
		return nil
	}
	return p.session().prepared
}

// An RPC request is read once, for the judge and for prepared statements alike: what is
// in the buffer before there is a backend, the rest of a long one while it is passed on.

// readCalls reads what is buffered of an RPC request: for the judge, and for rpc unless
// that is nil, because it has been read before.
func (r *request) readCalls(j statement.Judge, rpc *prepared.Request) {
	j.Prepared = r
	r.beginScan(j, statement.RPCBody)
	r.judged.scans = !r.msg.complete
	if rpc != nil {
		rpc.Begin(r.msg.headers, r.msg.complete, j.Version)
	}
	r.calls.Reset(j.Version, true)
	for r.calls.Feed(r.payload(), r.msg.complete); r.calls.Next(); {
		if rpc != nil {
			rpc.Take(&r.calls)
		}
		r.scan.Take(&r.calls)
	}
}

// Runs implements statement.Statements.
func (r *request) Runs(i int) *statement.PreparedText {
	if i >= r.rpc.Len() {
		return nil
	}
	return r.pooling.handles.Statement(r.rpc.At(i))
}

// callsJudged takes the verdict on a request that was read to its end.
func (r *request) callsJudged() {
	r.judged.verdict, r.judged.known = r.scan.End(), true
	if !r.judged.scans {
		r.freeScan()
	}
	if r.judged.verdict.Effects&statement.Handles != 0 && !r.handlesKnown() {
		r.judged.verdict.Effects |= statement.Unseen
	}
}

// handlesKnown reports whether it is known what runs by the handles that the request
// names. To prepare a statement or to drop one runs nothing, and a text that is prepared
// and run at once has been judged as what it is; the handles that these leave behind are
// found only by the numbers that the node gives clients for them.
func (r *request) handlesKnown() bool {
	if !r.judged.handles || r.judged.pin != "" || !r.rpc.Whole && !r.plan.OneCall() {
		return false
	}
	for i := range r.rpc.Len() {
		switch c := r.rpc.At(i); c.Proc {
		case tds.ProcPrepare, tds.ProcPrepExec, tds.ProcPrepExecRPC, tds.ProcUnprepare, tds.ProcCursorPrepare:
		case tds.ProcExecute:
			if c.Runs() == nil {
				return false
			}
		default: // a text, which may name handles
			return false
		}
	}
	return true
}

// known is the verdict so far.
func (r *request) known() *statement.Verdict {
	if !r.judged.scans {
		return &r.judged.verdict
	}
	v := r.scan.Peek()
	return &v
}

// effects are those of known.
func (r *request) effects() statement.Effects { return r.known().Effects }
