package prepared

import "sluice.internal/sluice.git/tds"

// Verdict is the decision on how to handle a request's use of prepared statements.
type Verdict struct {
	// Answer, if not nil, is the complete response payload. The request is then not sent
	// to a server.
	Answer []byte
	// Pin, if not empty, is why the session must be pinned from this request on; see
	// Pin.Lasts. The request is still relayed.
	Pin Pin
	// Text, if not empty, is to be sent in place of the text of the batch. Only
	// DecideText sets it.
	Text string
	// Uses means that the batch text contains handles that must be translated to server
	// handles. Only DecideText sets it.
	Uses bool
}

// action is the way in which Prepare must handle a call, as chosen by Decide.
type action byte

const (
	actRelay        action = iota
	actRun                 // execute or free a statement or cursor handle that the node issued
	actUnknown             // sp_execute or sp_unprepare of a handle that is not valid for the client
	actRecordHandle        // a call that prepares: its response contains a new handle
)

// Decide analyzes a request before it has a connection, and records in r what Prepare
// must do. If the request only frees handles, Decide frees them.
//
// The last argument is the cache of the connection that the session is pinned to;
// handles that only this connection knows are then relayed. It is nil for a session
// that is not pinned, even if the session holds a connection for a transaction.
//
// Inside a transaction, unknown handles are left for the server to reject, because with
// XACT_ABORT that error ends the transaction.
func Decide(r *Request, h *Handles, pinned *Cache) Verdict {
	var d Verdict
	r.pinned = pinned
	local, open := r.Whole, r.Open || r.Headers.Transaction != 0
	for i := range r.Len() {
		c := r.At(i)
		c.act = actRelay
		c.stmt = nil
		c.mayBeServerHandle = false
		switch c.Proc {
		case tds.ProcExecute, tds.ProcUnprepare:
			d.Pin.add(c.decideRun(h, pinned))
		case tds.ProcPrepare, tds.ProcPrepExec, tds.ProcPrepExecRPC, tds.ProcCursorPrepare, tds.ProcCursorPrepExec:
			if pin := c.decidePrepare(pinned); !c.Cut { // streamedRequest.end decides for a truncated call, once it is complete
				d.Pin.add(pin)
			}
		case tds.ProcCursorExecute, tds.ProcCursorUnprepare:
			c.decideCursor(h)
		}
		local = local && (c.act == actUnknown && !open || c.act == actRun && isUnprepare(c.Proc))
	}
	if local {
		d.Answer = buildLocalResponse(r, h)
	}
	return d
}

func (c *Call) decideRun(h *Handles, pinned *Cache) Pin {
	switch {
	case c.hasUnusualParam:
		return PinNotUnderstood
	case c.Handle.Kind != HandleInt:
		return "" // the handle has not arrived yet, or the server will report the error
	}
	c.stmt = h.statementForCall(c)
	if c.stmt != nil {
		c.act = actRun
		return ""
	}
	if !mayBeServerHandle(c.Handle.Value, pinned) {
		c.act = actUnknown
	}
	return ""
}

// executes reports whether a call runs a prepared statement.
func (c *Call) executes() bool { return c.Proc == tds.ProcExecute || c.Proc == tds.ProcCursorExecute }

// isUnprepare reports whether a procedure does nothing but free a prepared statement.
func isUnprepare(p tds.ProcID) bool { return p == tds.ProcUnprepare || p == tds.ProcCursorUnprepare }

// isPrepare reports whether a procedure returns the handle of a new statement.
func isPrepare(p tds.ProcID) bool {
	switch p {
	case tds.ProcPrepare, tds.ProcPrepExec, tds.ProcPrepExecRPC, tds.ProcCursorPrepare, tds.ProcCursorPrepExec:
		return true
	}
	return false
}

// decideCursor chooses the action for a call that runs or frees a prepared cursor. A handle that
// the node did not issue is relayed unchanged. It came from the server, and the session stays pinned
// while the client holds it.
func (c *Call) decideCursor(h *Handles) {
	if c.hasUnusualParam || c.Handle.Kind != HandleInt {
		return
	}
	c.stmt = h.statementForCall(c)
	if c.stmt != nil {
		c.act = actRun
	}
}

// decidePrepare chooses the action for a call that prepares.
func (c *Call) decidePrepare(pinned *Cache) Pin {
	c.mayBeServerHandle = c.Handle.Kind == HandleInt && mayBeServerHandle(c.Handle.Value, pinned)
	if c.Proc == tds.ProcPrepExecRPC {
		c.Params = Text{Present: true, Null: true}
	}
	c.untranslatedReason = c.whyUntranslatable()
	c.act = actRelay
	if c.untranslatedReason == "" {
		c.act = actRecordHandle
	}
	if isCursor(c.Proc) {
		return "" // only the response shows whether a cursor call pins
	}
	return c.untranslatedReason
}

// whyUntranslatable returns why the call's statement could not be prepared on another connection, or "".
func (c *Call) whyUntranslatable() Pin {
	understood := !c.hasUnusualParam && c.Handle.Kind != HandleNone && c.Params.Present && c.Stmt.Present && !c.Stmt.Null
	switch {
	case c.tooLong || understood && statementSize(c.Params, c.Stmt) > maxStatementBytes:
		return PinTooLong
	case c.Proc == tds.ProcPrepExecRPC:
		if _, ok := tds.ODBCCall(c.Stmt.UTF16); !ok || !understood {
			return PinPrepExecRPC
		}
	case !understood && isCursor(c.Proc):
		return pinPreparedCursor
	case !understood:
		return PinNotUnderstood
	}
	return ""
}

// mayBeServerHandle reports whether handle may be a server handle that the client received
// directly from its pinned connection.
func mayBeServerHandle(handle int32, pinned *Cache) bool {
	if pinned == nil {
		return false
	}
	_, untranslated := pinned.untranslated.texts[handle]
	return untranslated || handle > 0 && handle < firstHandle && !pinned.owns(handle)
}

// buildLocalResponse answers a request that needs no server. For a call that frees a valid handle,
// it frees the handle and reports success. Every other call gets an error: 586 if its handle was
// prepared under another database or other SET options, or 8179 if the handle is unknown.
func buildLocalResponse(r *Request, h *Handles) []byte {
	var out []byte
	for i := range r.Len() {
		status := tds.DoneMore | tds.DoneRPCInBatch
		if i == r.Len()-1 {
			status = tds.DoneFinal
		}
		c := r.At(i)
		// A batch may drop the same handle twice.
		switch {
		case c.act == actRun && h.drop(c.Handle.Value):
			out = appendCallEnd(out, status, r.version)
		case h.statement(c.Handle.Value) != nil:
			out = appendInvalid(out, c.Handle.Value, h.Server, status, r.version)
		default:
			out = appendUnknown(out, c.Handle.Value, h.Server, status, r.version)
		}
	}
	return out
}
