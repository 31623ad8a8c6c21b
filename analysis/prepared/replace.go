package prepared

import "sluice.internal/sluice.git/tds"

// One execution of a statement can run another text, as when a saved number takes the place of @@ERROR. The
// client's handle keeps the original text. The server's handle for the other text is freed unused.

// ReplaceableText returns the text of a request that only executes one, if PrepareReplaced can send another
// in its place. Otherwise it returns nil. Call it after Decide.
func (r *Request) ReplaceableText() []byte {
	c := &r.First
	switch {
	case !r.Whole || r.Len() != 1 || c.hasUnusualParam || c.tooLong:
	case c.Proc == tds.ProcExecuteSQL, c.Proc == tds.ProcPrepExec && c.act == actRecordHandle && !c.mayBeServerHandle:
		return c.Stmt.UTF16
	case c.Proc == tds.ProcExecute && c.act == actRun && !c.handleOut && !c.stmt.call && !c.stmt.cursor:
		return c.stmt.Text
	}
	return nil
}

// PrepareReplaced is like PrepareCombined, but the request runs text instead of its ReplaceableText.
func (p *Plan) PrepareReplaced(payload []byte, r *Request, h *Handles, c *Cache, scope Scope, text []byte) {
	p.plan(payload, r, h, c, scope)
	p.missing = nil
	p.runsOtherText = true
	if p.replaced.serverHandle != 0 { // the original text keeps its handle
		c.put(p.replaced.key, p.replaced.serverHandle)
		p.replaced = replacedHandle{}
	}
	call := &r.First
	head := tds.RPCHeader{ProcID: tds.ProcPrepExec, Options: call.sentOptions()}
	other := new(Statement)
	other.Text, other.Params = text, call.Params.UTF16
	other.noParams = call.Params.Null
	b := append([]byte(nil), payload[:call.start()]...)
	switch call.Proc {
	case tds.ProcExecuteSQL:
		head.ProcID = tds.ProcExecuteSQL
		b = appendTextParam(head.Append(b), text, false, p.version)
		if call.Params.Present {
			b = appendTextParam(b, other.Params, other.noParams, p.version)
		}
	case tds.ProcExecute:
		other.Params, other.noParams = call.stmt.Params, call.stmt.noParams
		p.setShift(0, prepExecShift)
		p.pendingCombinedCalls = []combinedCall{{p.keyOf(call), 0}}
		fallthrough
	default:
		b = appendPrepareHead(b, head, other, p.version)
	}
	p.combined = append(b, payload[call.ValuesAt:]...)
}

// keepHandle caches a handle that the server has returned for a statement, unless it stands for another text.
func (p *Plan) keepHandle(k key, real int32) {
	if p.runsOtherText {
		p.cache.discard(k, real)
	} else {
		p.cache.put(k, real)
	}
}
