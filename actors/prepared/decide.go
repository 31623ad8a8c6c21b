package prepared

import "sluice.internal/sluice.git/tds"

// Verdict is the decision on how to handle a request's use of prepared statements.
type Verdict struct {
	// Answer, if not nil, is the complete response payload. The request is then not sent
	// to a server.
	Answer []byte
	// Pin, if not empty, is why the session must be pinned from this request on. The
	// request is still relayed.
	Pin Pin
	// Text, if not empty, is to be sent in place of the text of the batch. Only
	// DecideText sets it.
	Text string
	// Uses means that the batch text contains handles that must be translated to server
	// handles. Only DecideText sets it.
	Uses bool
}

func (d *Verdict) pin(p Pin) {
	if d.Pin == "" {
		d.Pin = p
	}
}

// action is the way in which Prepare must handle a call, as chosen by Decide.
type action byte

const (
	actRelay        action = iota
	actRun                 // execute or free a statement or cursor handle that the node issued
	actUnknown             // sp_execute or sp_unprepare of a handle that is not valid for the client
	actRecordHandle        // a call that prepares: its response contains a new handle
	actNamed               // sp_execute of an ODBC {call ...}, sent as a direct call of the procedure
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
		c.act, c.stmt, c.mayBeServerHandle = actRelay, nil, false
		switch c.Proc {
		case tds.ProcExecute, tds.ProcUnprepare:
			d.pin(c.decideRun(h, pinned))
		case tds.ProcPrepare, tds.ProcPrepExec:
			if pin := c.decidePrepare(h, pinned); pin != PinTooLong { // the text may follow in a later packet; see Plan.Pin
				d.pin(pin)
			}
		case tds.ProcPrepExecRPC:
			if _, ok := tds.ODBCCall(c.Stmt.UTF16); ok && !c.hasUnusualParam {
				c.Params = Text{Present: true, Null: true}
				d.pin(c.decidePrepare(h, pinned))
			} else {
				d.pin(PinPrepExecRPC)
			}
		case tds.ProcCursorPrepare, tds.ProcCursorPrepExec, tds.ProcCursorExecute, tds.ProcCursorUnprepare:
			c.decideCursor(r, h)
		}
		// A cursor opened by a single call is tracked from its response, and pins until it
		// is closed. Cursors in a message with several calls are not tracked (see
		// streamedRequest.begin).
		if isCursor(c.Proc) && r.Len() > 1 {
			d.pin(PinCursor)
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
	if c.stmt = h.statementForCall(c); c.stmt != nil {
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

// decideCursor chooses the action for a call that prepares a cursor, or that runs or frees a
// prepared one. A handle that the node did not issue is relayed unchanged. It came from the server,
// and the session stays pinned while the client holds it.
func (c *Call) decideCursor(r *Request, h *Handles) {
	switch prepares := c.Proc == tds.ProcCursorPrepare || c.Proc == tds.ProcCursorPrepExec; {
	case c.hasUnusualParam || c.Handle.Kind == HandleNone:
	case prepares:
		if r.Len() == 1 && c.Params.Present && c.Stmt.Present && !c.Stmt.Null && !h.full() {
			c.act = actRecordHandle
		}
	case c.Handle.Kind == HandleInt:
		if c.stmt = h.statementForCall(c); c.stmt != nil {
			c.act = actRun
		}
	}
}

func (c *Call) decidePrepare(h *Handles, pinned *Cache) Pin {
	c.mayBeServerHandle = c.Handle.Kind == HandleInt && mayBeServerHandle(c.Handle.Value, pinned)
	switch {
	case !c.Stmt.Present && c.Cut:
		return PinTooLong
	case c.hasUnusualParam || c.Handle.Kind == HandleNone || !c.Params.Present || !c.Stmt.Present || c.Stmt.Null:
		return PinNotUnderstood
	case h.full():
		return PinTooMany
	}
	c.act = actRecordHandle
	return ""
}

// mayBeServerHandle reports whether handle may be a server handle that the client received
// directly from its pinned connection.
func mayBeServerHandle(handle int32, pinned *Cache) bool {
	return pinned != nil && handle > 0 && handle < firstHandle && !pinned.owns(handle)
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
