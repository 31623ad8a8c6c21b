package txpool

import (
	"sluice.internal/sluice.git/actors/session/txpool/clientstate"
	"sluice.internal/sluice.git/analysis/prepared"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/tds"
)

// analyze predicts the request's effect on the session. If answer is not nil, it is the complete
// response, and no server is needed.
func (c *Client) analyze(r *request) (answer []byte) {
	if r.msg.reset {
		c.handles.Reset()
	}
	r.analysis.want = *c.state.Settings()
	if r.msg.reset {
		r.analysis.want = c.login.Policy.AfterReset(r.analysis.want)
	}
	if r.msg.ignored {
		return nil
	}
	c.handles.Bind(&r.analysis.want, &c.login.Base)
	pinned := c.pinnedStatements()
	body := r.msg.body()
	switch r.msg.typ {
	case tds.PacketSQLBatch:
		if r.msg.short() {
			d := prepared.DecideText(body, &c.handles, pinned, c.conn.Version())
			if d.Answer != nil && r.msg.answerable(c.machine.Transaction()) {
				return d.Answer
			}
			r.analysis.pin = d.Pin
			r.analysis.handlesInText = d.Uses && c.handles.Len() > 0
			if d.Text != "" {
				r.msg.replaceText(tds.AppendUTF16(nil, d.Text))
			}
		}
		r.analyzeBuffered(c.analyzer(&r.analysis.want))
	case tds.PacketRPC:
		r.readCalls(c.analyzer(&r.analysis.want), &r.rpc)
		if r.rpc.Err() != nil {
			r.analysis.pin = prepared.PinNotUnderstood
		} else {
			r.rpc.Open = c.machine.Open() || c.machine.Deferred()
			d := prepared.Decide(&r.rpc, &c.handles, pinned)
			if d.Answer != nil && r.msg.answerable(c.machine.Transaction()) {
				return d.Answer
			}
			r.analysis.pin, r.analysis.needsHandlePlan = d.Pin, true
		}
		if r.msg.complete {
			r.finishCallScan()
		}
	case tds.PacketTransMgr:
		m, err := tds.DecodeTransMgr(r.msg.payload(), c.conn.Version())
		if err != nil || !r.msg.complete {
			r.analysis.pin = prepared.PinNotUnderstood
		}
		r.manager = m
		c.analyzer(&r.analysis.want) // selects the database whose code the transaction may run
	}
	return nil
}

// analyzeWithoutAnswer predicts the effect of a completely buffered request. Unlike analyze, it does not change the
// client's prepared statements.
func (r *request) analyzeWithoutAnswer() {
	c := r.client
	r.analysis.want = *c.state.Settings()
	if r.msg.reset {
		r.analysis.want = c.login.Policy.AfterReset(r.analysis.want)
	}
	switch j := c.analyzer(&r.analysis.want); r.msg.typ {
	case tds.PacketSQLBatch:
		r.analyzeBuffered(j)
	case tds.PacketRPC:
		r.readCalls(j, &r.rpc)
		r.finishCallScan()
	case tds.PacketTransMgr:
		r.manager, _ = tds.DecodeTransMgr(r.msg.payload(), c.conn.Version()) // analyze handles an error
	}
}

// pinnedStatements returns the statement cache of the backend that the client is pinned to, or nil.
func (c *Client) pinnedStatements() *prepared.Cache {
	if c.state.Pinned() && c.lease != nil {
		return c.session().Prepared
	}
	return nil
}

// analyzeBuffered analyzes a batch or an RPC that has not been sent yet, as far as it is in the buffer.
func (r *request) analyzeBuffered(j statement.Judge) {
	switch {
	case r.msg.typ == tds.PacketRPC:
		r.readCalls(j, nil)
		if r.msg.complete {
			r.finishCallScan()
		}
	case r.msg.complete:
		r.analysis.verdict, r.analysis.hasVerdict = j.Batch(r.msg.body(), true, r.analysis.want), true
	default:
		r.beginScan(j, statement.BatchText)
		r.scan.Add(r.msg.body())
		r.analysis.streamed = true
	}
}

// One pass over an RPC request serves both the analyzer and package prepared. The buffered part is
// parsed before a backend is acquired, and the rest of a long request while it is forwarded.

// readCalls parses the buffered part of an RPC request for the analyzer, and records its prepared
// statement calls in rpc. rpc is nil if the request has been parsed before.
func (r *request) readCalls(j statement.Judge, rpc *prepared.Request) {
	j.Prepared = r
	r.beginScan(j, statement.RPCBody)
	r.analysis.streamed = !r.msg.complete
	if rpc != nil {
		rpc.Begin(r.msg.headers, r.msg.complete, j.Version)
	}
	r.calls.Reset(j.Version, true)
	for r.calls.Feed(r.msg.payload(), r.msg.complete); r.calls.Next(); {
		if rpc != nil {
			rpc.Take(&r.calls)
		}
		r.scan.Take(&r.calls)
	}
}

// Runs implements statement.Statements.
func (r *request) Runs(i int) *statement.PreparedText {
	c := r.client
	call := r.plan.Streamed(i)
	switch {
	case call != nil:
	case i < r.rpc.Len():
		call = r.rpc.At(i)
	default:
		r.analysis.unresolvedHandle = true
		return nil
	}
	text := c.handles.Statement(call)
	if pinned := c.pinnedStatements(); text == nil && pinned != nil {
		return pinned.Statement(call)
	}
	if text == nil {
		r.analysis.unresolvedHandle = true
	}
	return text
}

// finishCallScan ends the scan of a request that has been read completely, and stores the verdict.
func (r *request) finishCallScan() {
	r.analysis.verdict, r.analysis.hasVerdict = r.scan.End(), true
	if !r.analysis.streamed {
		r.freeScan()
	}
	if r.analysis.verdict.Effects&statement.Handles != 0 && !r.handlesKnown() {
		r.analysis.verdict.Effects |= statement.Unseen
	}
}

// handlesKnown reports whether the node has the text of every prepared statement that the request
// executes. Calls that only prepare or unprepare pass, because they execute nothing. sp_prepexec
// passes, because its text is in the request and has been analyzed. New handles are safe too: the
// client can refer to them only by numbers that the node assigns.
func (r *request) handlesKnown() bool {
	if !r.analysis.needsHandlePlan || r.analysis.pin != "" || !r.rpc.Whole && !r.plan.OneCall() {
		return false
	}
	for i := range r.rpc.Len() {
		switch c := r.rpc.At(i); c.Proc {
		case tds.ProcPrepare, tds.ProcPrepExec, tds.ProcPrepExecRPC, tds.ProcUnprepare, tds.ProcCursorPrepare:
		case tds.ProcExecute:
			if c.Runs() == nil {
				return false
			}
		default: // the call runs SQL text, which may refer to handles
			return false
		}
	}
	return true
}

// verdictSoFar returns the verdict, which for a long request covers only the part scanned so far.
func (r *request) verdictSoFar() *statement.Verdict {
	if !r.analysis.streamed {
		return &r.analysis.verdict
	}
	v := r.scan.Peek()
	return &v
}

// effects returns the effects of the request, as far as it has been analyzed.
func (r *request) effects() statement.Effects { return r.verdictSoFar().Effects }

// decideNeeds records in r.needs which optional work the request requires, such as translating
// handles or restoring @@IDENTITY. Later steps skip the rest.
func (r *request) decideNeeds() {
	a := &r.analysis
	r.planSPID()
	r.planNames()
	r.needs = r.aliasNeeds() | r.planTables()
	r.needs |= r.client.state.Plan(r.planned())
	if a.named { // the step that restores earlier values also substitutes the text
		r.needs |= clientstate.NeedsEarlierValues
	}
	if a.needsHandlePlan || a.handlesInText {
		r.needs |= clientstate.NeedsHandles
	}
}
