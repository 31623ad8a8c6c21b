package prepared

import (
	"bytes"
	"slices"

	"sluice.internal/sluice.git/tds"
)

// streamedRequest rewrites a request that is too long to buffer, while it is being relayed. It
// starts where Inspect stopped, which may be inside a call. If the connection has prepared a call's
// statement, the call gets the server's handle. Otherwise it is too late to prepare the statement,
// so the call is rewritten to run the SQL text.
type streamedRequest struct {
	plan         *Plan
	pinned       *Cache
	call         Call // the current call; its offsets refer to the out buffer
	calls        int
	ordinalShift int // offset to add to the ordinals of the current call's output parameters
	err          error

	out           []byte // the rewritten request bytes
	ready         int    // number of bytes at the start of the out buffer that Ready has returned
	base          int    // where the current payload starts in the out buffer, adjusted for replaced calls
	pendingCallAt int    // offset of the current call until its handle has arrived; otherwise -1
}

func newStreamedRequest(p *Plan, r *Request) *streamedRequest {
	last := r.Len() - 1
	l := &streamedRequest{plan: p, pinned: r.pinned, call: *r.At(last), calls: r.Len(), pendingCallAt: -1}
	if c := &l.call; c.Cut && c.Handle.Kind == HandleNone && l.takesHandle() {
		l.pendingCallAt = c.start()
	}
	if n := len(p.namedCalls); n > 0 && p.namedCalls[n-1].index == last {
		l.ordinalShift = namedCallShift
	}
	return l
}

// takesHandle reports whether the call has a handle as its first parameter.
func (l *streamedRequest) takesHandle() bool {
	roles := rolesOf(l.call.Proc)
	return len(roles) > 0 && roles[0] == roleHandle
}

// Long reports whether Inspect saw only the beginning of the request. The caller then
// passes every payload, including the first, to Add, and each walker step after the
// inspected part to Take. Ready returns the bytes to send.
func (p *Plan) Long() bool { return p.long != nil }

// maxPart is the most bytes that a caller should pass to Add at a time. It is small because the
// output of Ready can be much larger: each short call may be replaced by its statement's whole
// text.
const maxPart = 1 << 10

// PartSize is like maxPart, but smaller for a session that may have very long statements.
func (p *Plan) PartSize() int {
	if p.handles.bytes() > maxStatementBytes/16 {
		return maxPart / 16
	}
	return maxPart
}

// Streamed returns call i of a long request if Take is reading it, and otherwise nil.
func (p *Plan) Streamed(i int) *Call {
	if p.long == nil || i != p.long.calls-1 {
		return nil
	}
	return &p.long.call
}

// Add appends the next payload. Call it before feeding the payload to the walker.
func (p *Plan) Add(payload []byte) {
	l := p.long
	if len(p.namedCalls) > 0 { // this is the first payload, which Inspect has parsed
		rewritten := p.withNamedCalls(payload)
		if l.pendingCallAt >= 0 {
			l.pendingCallAt += len(rewritten) - len(payload)
		}
		payload = rewritten
		p.namedCalls = nil
	}
	// Drop the bytes that Ready has returned. If there are none, skip the copy, which
	// could otherwise repeat for many small packets.
	if l.ready > 0 {
		l.out = l.out[:copy(l.out, l.out[l.ready:])]
		l.pendingCallAt = max(l.pendingCallAt-l.ready, -1)
	}
	l.base, l.ready = len(l.out), 0
	l.out = append(l.out, payload...)
}

// Take handles the element that w has just parsed, beyond the part of the request that Inspect saw.
func (p *Plan) Take(w *tds.RPCWalker) {
	l := p.long
	if l == nil || l.err != nil {
		return
	}
	switch w.Step {
	case tds.RPCCall:
		l.begin(&w.Call, l.base+w.At)
	case tds.RPCParam:
		l.rewriteParam(w, l.base+w.At)
		if w.Param.Status&tds.ParamByRef != 0 { // only output parameters have ordinals to correct
			p.setShift(l.calls-1, l.ordinalShift)
		}
	case tds.RPCPart:
		l.call.collectText(w)
	case tds.RPCSeparator:
		l.pendingCallAt = -1
	case tds.RPCLost:
		l.err = w.Err()
	}
}

// Ready returns the bytes that can be sent now: all remaining bytes if the last flag is set, and
// otherwise those that can no longer change. They are valid until the next Add.
//
// An error means that the rest cannot be parsed. It is relayed unchanged, and the
// session must be pinned. Check Pin after the last payload too.
func (p *Plan) Ready(w *tds.RPCWalker, last bool) ([]byte, error) {
	l := p.long
	from := l.ready
	if last {
		l.end()
	}
	if last && p.OneCall() {
		p.isSingleCall = true
	}
	switch l.ready = len(l.out); {
	case last || l.err != nil:
	case l.pendingCallAt >= 0:
		l.ready = l.pendingCallAt
	default:
		l.ready -= w.Pending()
	}
	return l.out[from:l.ready], l.err
}

// OneCall reports whether a long request, once read completely, consists of a single
// call.
func (p *Plan) OneCall() bool {
	return p.long != nil && p.long.err == nil && p.long.calls == 1
}

// begin starts a call whose header is at the given offset in l.out.
func (l *streamedRequest) begin(h *tds.RPCScan, at int) {
	l.end()
	l.calls++
	l.call, l.ordinalShift = Call{Cut: true}, 0
	c := &l.call
	c.begin(h, at)
	// Reset the ordinal shift: a user function returns a RETURNVALUE even without an output parameter.
	if c.Proc == 0 {
		l.plan.setShift(l.calls-1, 0)
	}
	c.Name = nil // the name points into the walker's buffer, which is reused
	clearOptions(l.out, c)
	l.pendingCallAt = -1
	if l.takesHandle() {
		l.pendingCallAt = at
	}
}

// end finishes the current call, unless Inspect has seen all of it.
func (l *streamedRequest) end() {
	c := &l.call
	if !c.Cut {
		return
	}
	c.Cut = false
	if isPrepare(c.Proc) {
		c.decidePrepare(l.pinned)
	}
	l.plan.track(c, l.calls-1)
}

// rewriteParam handles a parameter at the given offset in l.out.
func (l *streamedRequest) rewriteParam(w *tds.RPCWalker, at int) {
	c := &l.call
	roles := rolesOf(c.Proc)
	if w.Index >= len(roles) {
		return
	}
	whole := w.Param.Size > 0 // a value without a size arrives in parts
	if whole {
		c.recordRole(roles[w.Index], &w.Param, w.Value, at+w.Param.ValueAt)
	} else {
		c.beginStreamedParam(w)
	}
	switch role := roles[w.Index]; {
	case w.Index == 0 && role == roleHandle:
		l.translateHandle(at + w.Param.Size)
	case !isPrepare(c.Proc):
	case role == roleParams:
		c.Params.UTF16 = bytes.Clone(c.Params.UTF16) // the text points into the walker's buffer
	case role == roleStmt:
		c.Stmt.UTF16 = bytes.Clone(c.Stmt.UTF16)
	}
}

// translateHandle translates the call's first parameter, a handle, which ends at the given offset.
func (l *streamedRequest) translateHandle(end int) {
	c, p, from := &l.call, l.plan, l.pendingCallAt
	l.pendingCallAt = -1
	if c.hasUnusualParam {
		p.pin.add(PinNotUnderstood)
	}
	if c.hasUnusualParam || c.Handle.Kind != HandleInt {
		return
	}
	c.stmt, c.mayBeServerHandle = p.handles.statementForCall(c), mayBeServerHandle(c.Handle.Value, l.pinned)
	switch c.Proc {
	case tds.ProcPrepare, tds.ProcPrepExec, tds.ProcPrepExecRPC:
		p.translateOldHandle(l.out, c)
	case tds.ProcCursorPrepare, tds.ProcCursorPrepExec:
		if c.stmt != nil {
			p.translateOldHandle(l.out, c)
		}
	case tds.ProcExecute, tds.ProcUnprepare, tds.ProcCursorExecute, tds.ProcCursorUnprepare:
		switch {
		case c.stmt != nil && isUnprepare(c.Proc):
			p.drop(c.Handle.Value)
			l.rewriteAsText(from, end, noOp)
		case c.stmt != nil:
			l.rewriteExecute(from, end)
		case !isCursor(c.Proc) && !c.mayBeServerHandle && c.Handle.Value < firstHandle:
			setHandle(l.out, c.Handle, firstHandle) // this handle is never issued, so the server rejects it
		}
	}
}

// rewriteExecute replaces the node's handle in the current call with the server's handle. If the
// connection lacks the statement, an sp_execute is rewritten to run the SQL text, and a cursor call
// stays unchanged.
func (l *streamedRequest) rewriteExecute(from, end int) {
	c, p := &l.call, l.plan
	k := p.keyOf(c)
	real, ok := p.cache.use(k)
	switch {
	case ok:
		p.cache.store.hits.Add(1)
		if !slices.Contains(p.moreUsed, k) {
			p.moreUsed = append(p.moreUsed, k)
		}
		setHandle(l.out, c.Handle, real)
	case isCursor(c.Proc):
	case len(p.shifts) >= maxShifts:
		p.pin.add(PinTooMany) // the handle stays untranslated, which gives error 8179
	default:
		p.cache.store.misses.Add(1)
		l.rewriteAsText(from, end, c.stmt)
	}
}

// rewriteAsText replaces out[from:end], the call's header and handle, with a call that runs
// the statement's text.
func (l *streamedRequest) rewriteAsText(from, end int, st *Statement) {
	c, v := &l.call, l.plan.version
	options := c.sentOptions()
	var b []byte
	l.ordinalShift = -1
	if st.call {
		b = appendNamedHeader(nil, st, options)
		l.ordinalShift = namedCallShift
	} else {
		b = tds.RPCHeader{ProcID: tds.ProcExecuteSQL, Options: options}.Append(nil)
		b = appendTextParam(b, st.Text, false, v)
		if len(st.Params) > 0 {
			b = appendTextParam(b, st.Params, false, v)
		}
	}
	l.out = slices.Replace(l.out, from, end, b...)
	l.base += len(b) - (end - from)
}
