package txpool

import (
	"time"

	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/txpool/clientstate"
	"sluice.internal/sluice.git/analysis/prepared"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/analysis/storedcode"
	"sluice.internal/sluice.git/tds"
)

// analysis is the predicted effect of a request on its session.
type analysis struct {
	inputs           analysisInputs
	want             statement.Settings // the settings that the backend must have
	verdict          statement.Verdict
	answer           []byte       // the complete response, if the request needs no server
	pin              prepared.Pin // the pin that prepared statements require, if any
	hasVerdict       bool         // the request was analyzed, so verdict is valid
	needsHandlePlan  bool         // the request is an RPC that was parsed into rpc, and needs a prepared.Plan
	handlesInText    bool         // the batch text refers to prepared statement handles
	streamed         bool         // the request is too long to buffer, so scan analyzes it while it is sent
	unresolvedHandle bool         // request.Runs has found no statement for a call

	hasNeeds    bool       // decideNeeds has set request.needs and the following fields
	aliased     bool       // the client's alias takes the place of the @@SPID that the request fetches
	named       bool       // the client's names take the place of HOST_NAME() and APP_NAME()
	needsTables bool       // the request may use its client's #tables
	tables      *tablePlan // nil unless its client has any
}

// analysisInputs is what an analysis depends on, apart from the client's settings and the version of its stored code.
type analysisInputs struct {
	bucket   *Settings
	edits    int // identifies the text
	accepted bool
	lookups  int
}

// analyze brings the analysis up to date, and does nothing if it is. Any step may call it until the request is sent.
// Other methods only read the analysis, so that a verdict cannot change unnoticed after a check has passed it.
func (r *request) analyze() {
	c, a := r.client, &r.analysis
	old, now, want := a.inputs, analysisInputs{c.settings, r.msg.edits, r.accepted, r.waits.lookups}, r.wantedSettings()
	if now == old && want == a.want && !r.codeMayHaveChanged() {
		return
	}
	newText := old.bucket == nil || now.edits != old.edits || now.accepted != old.accepted
	if newText {
		*a = analysis{hasNeeds: a.hasNeeds}
	}
	a.want = want
	if !r.msg.ignored {
		event := c.code.Event()
		j := c.analyzer(&a.want)
		// Definitions that the request has just waited for count as current, or frequent DDL would starve it.
		justRead := now.lookups != old.lookups || now.lookups > 0 && time.Since(r.msg.start) < storedcode.MaxWait
		if justRead && !newText && now.bucket == old.bucket {
			c.code.Rewind(event)
		}
		r.scanBuffered(j, newText)
	}
	now.edits = r.msg.edits // resolveHandles may have replaced the text
	a.inputs = now
	if a.hasNeeds {
		r.decideNeeds()
	}
}

// wantedSettings returns the settings with which the request starts.
func (r *request) wantedSettings() statement.Settings {
	switch c := r.client; {
	case r.attempt.settingsFixed:
		return r.analysis.want
	case r.msg.reset:
		return c.login.Policy.AfterReset(*c.state.Settings())
	default:
		return *c.state.Settings()
	}
}

// codeMayHaveChanged reports whether the request's stored code has changed since the analysis, or was unread then.
func (r *request) codeMayHaveChanged() bool {
	return r.client.settings.StoredCode != nil && (r.client.code.Stale() || len(r.verdictSoFar().Unread()) > 0)
}

// accept analyzes a request that is now served. Until then, an analysis leaves the client's prepared statements alone.
// If answer is not nil, it is the complete response, and no server is needed.
func (r *request) accept() (answer []byte) {
	if r.msg.reset {
		r.client.handles.Reset()
	}
	r.accepted = true
	r.analyze()
	return r.analysis.answer
}

// scanBuffered analyzes the request as far as it is in the buffer. newText means that it has not been parsed before.
func (r *request) scanBuffered(j statement.Judge, newText bool) {
	a, m := &r.analysis, &r.msg
	if m.typ == tds.PacketRPC {
		r.readCalls(j, newText)
	}
	if newText && r.accepted {
		r.resolveHandles()
	}
	switch {
	case a.answer != nil:
	case m.typ == tds.PacketRPC && m.complete:
		r.finishCallScan()
	case m.typ == tds.PacketSQLBatch && m.complete:
		a.verdict, a.hasVerdict = j.Batch(m.body(), true, a.want), true
	case m.typ == tds.PacketSQLBatch:
		r.beginScan(j, statement.BatchText)
		r.scan.Add(m.body())
	case m.typ == tds.PacketTransMgr && newText:
		var err error
		if r.manager, err = tds.DecodeTransMgr(m.payload(), j.Version); err != nil || !m.complete {
			a.pin = prepared.PinNotUnderstood
		}
	}
}

// resolveHandles finds the prepared statements that the request uses, and whether the node can answer it.
func (r *request) resolveHandles() {
	c, a := r.client, &r.analysis
	c.handles.Bind(&a.want, &c.login.Base)
	var answer []byte
	switch {
	case r.msg.typ == tds.PacketSQLBatch && r.msg.short():
		d := prepared.DecideText(r.msg.body(), &c.handles, c.pinnedStatements(), c.conn.Version())
		answer, a.pin, a.handlesInText = d.Answer, d.Pin, d.Uses && c.handles.Len() > 0
		if d.Text != "" {
			r.msg.replaceText(tds.AppendUTF16(nil, d.Text))
		}
	case r.msg.typ != tds.PacketRPC:
	case r.rpc.Err() != nil:
		a.pin = prepared.PinNotUnderstood
	default:
		r.rpc.Open = c.machine.Open() || c.machine.Deferred()
		d := prepared.Decide(&r.rpc, &c.handles, c.pinnedStatements())
		answer, a.pin, a.needsHandlePlan = d.Answer, d.Pin, true
	}
	if answer != nil && r.msg.answerable(c.machine.Transaction()) {
		*a = analysis{want: a.want, answer: answer}
	}
}

// analyzeSkipped completes the analysis of a request that will never be sent. It uses the cached definitions of
// procedures, although the node may be unable to check that they are current. It reads the rest of a long request.
func (r *request) analyzeSkipped() {
	j, a := r.lastKnownAnalyzer(), &r.analysis
	switch {
	case a.streamed && !r.msg.complete:
		r.scanBuffered(j, false)
		r.msg.ackPending = client.ScanMessage(r.msg.rest, func(payload []byte) { r.scanRest(payload, false, nil) })
		r.msg.complete = true
		r.scanRest(nil, true, nil)
		a.verdict, a.streamed = r.scan.End(), false
		// Only the handles in the buffered calls can be resolved to their statements.
		if r.msg.typ == tds.PacketRPC {
			a.hasVerdict = r.calls.Err() == nil && !a.unresolvedHandle
		} else {
			a.hasVerdict = a.verdict.Effects&statement.Handles == 0
		}
	case a.hasVerdict && r.msg.buffered() && a.verdict.RunsUnknownCode():
		r.scanBuffered(j, false)
	}
}

// scanRest analyzes a part of the request that was not buffered. plan gets its calls too, and may be nil.
func (r *request) scanRest(payload []byte, last bool, plan *prepared.Plan) {
	if r.msg.typ != tds.PacketRPC {
		r.scan.Add(payload)
		return
	}
	for r.calls.Feed(payload, last); r.calls.Next(); {
		if plan != nil {
			plan.Take(&r.calls)
		}
		r.scan.Take(&r.calls) // after the plan, which has read the handle that Runs needs
	}
}

// pinnedStatements returns the statement cache of the backend that the client is pinned to, or nil.
func (c *Client) pinnedStatements() *prepared.Cache {
	if c.state.Pinned() && c.lease != nil {
		return c.session().Prepared
	}
	return nil
}

// One pass over an RPC request serves both the analyzer and package prepared. The buffered part is
// parsed before a backend is acquired, and the rest of a long request while it is forwarded.

// readCalls parses the buffered part of an RPC request for the analyzer. The first pass also records its calls in rpc.
func (r *request) readCalls(j statement.Judge, first bool) {
	j.Prepared = r
	r.beginScan(j, statement.RPCBody)
	if first {
		r.rpc.Begin(r.msg.headers, r.msg.complete, j.Version)
	}
	r.calls.Reset(j.Version, true)
	for r.calls.Feed(r.msg.payload(), r.msg.complete); r.calls.Next(); {
		if first {
			r.rpc.Take(&r.calls)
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
// handles or restoring @@IDENTITY. Later steps skip the rest. From then on, analyze keeps the needs up to date.
func (r *request) decideNeeds() {
	a := &r.analysis
	a.hasNeeds = true
	r.planSPID()
	r.planNames()
	a.tables = planTables(r)
	a.needsTables = a.tables.uses(r.client)
	r.needs = r.client.state.Plan(r.planned())
	if a.needsTables {
		r.needs |= clientstate.NeedsStateUpdate
	}
	if a.aliased || a.named { // the step that restores earlier values also substitutes the text
		r.needs |= clientstate.NeedsEarlierValues
	}
	if a.needsHandlePlan || a.handlesInText {
		r.needs |= clientstate.NeedsHandles
	}
}
