package prepared

import (
	"encoding/binary"

	"sluice.internal/sluice.git/tds"
)

// A cursor, or a statement that the Store does not accept, has only the server's handle. The client needs
// its connection for exactly as long as it holds such a handle. The response of each call shows which
// handles the client has received, and which the server has freed.

// Change is a server handle that the client has received or given up.
type Change struct {
	Handle int32 // a freed cursor handle of -1 stands for all cursors
	Freed  bool
	// Pin is PinCursor for a cursor. For a statement that was received, it is the reason why the
	// node did not issue the handle.
	Pin Pin
}

// Changes returns the changes of the response so far, in order. They are valid until End.
func (p *Plan) Changes() []Change { return p.changes }

// MissesCursor reports whether a call that opens or prepares a cursor has not returned its handle.
func (p *Plan) MissesCursor() bool {
	for i := range p.tracked {
		if c := &p.tracked[i]; c.opens() && c.opened == 0 || c.preparesCursor() && c.prepared == 0 {
			return true
		}
	}
	return false
}

const (
	allCursors       = -1 // the handle with which sp_cursorclose closes every cursor
	statusAutoClosed = 16 // return status of a call that has closed its fast-forward cursor

	errUnknownCursor = 16909
	errCursorNotOpen = 16917
)

// trackedCall is a call that uses a cursor, or that may create or free a server handle.
type trackedCall struct {
	call int        // position in the request
	pin  Pin        // why the client gets the server's handle for the statement that the call prepares
	text *Statement // that statement, unless it is too long to keep

	proc     tds.ProcID
	outputs  uint16 // output parameters seen so far
	handle   int32  // the first parameter, as the client sent it
	opened   int32  // handle of a cursor, from the response
	prepared int32  // handle of a statement, as the client receives it

	passesServerHandle bool // handle is a statement's server handle
	ranWithoutCursor   bool
	autoClosed         bool
	failed             bool // an error may have kept the call from freeing its handle
}

func (c *trackedCall) opens() bool {
	return c.proc == tds.ProcCursorOpen || c.proc == tds.ProcCursorExecute || c.proc == tds.ProcCursorPrepExec
}

func (c *trackedCall) preparesCursor() bool { return isCursor(c.proc) && prepares(c.proc) }

func (c *trackedCall) creates() bool { return c.opens() || prepares(c.proc) }

// track plans the response to call i, once its leading parameters are known.
func (p *Plan) track(c *Call, i int) {
	t := trackedCall{call: i, proc: c.Proc, handle: c.Handle.Value, pin: c.untranslated}
	if c.act == actRecordHandle {
		t.pin = p.expectHandle(c, i)
	}
	if text, ok := p.cache.untranslated.texts[t.handle]; ok && c.act != actUnknown {
		t.passesServerHandle = true
		if text == nil && c.Proc == tds.ProcExecute {
			p.pin.add(PinUntracked) // the statement cannot be analyzed, so it may leave any state
		}
	}
	frees := t.passesServerHandle && !c.executes()
	switch {
	case !isCursor(c.Proc) && t.pin == "" && !frees, p.repeatsCursorUse(&t):
		return
	case len(p.tracked) == maxCalls:
		p.pin.add(PinUntracked)
		return
	case t.pin != "":
		p.pin.add(t.pin)
		t.text = p.keepText(c)
	}
	p.tracked = append(p.tracked, t)
}

// repeatsCursorUse reports whether t changes a row of the cursor that the previous call has used.
// Such calls come by the thousand, and the columns of the first apply to all.
func (p *Plan) repeatsCursorUse(t *trackedCall) bool {
	if t.proc != tds.ProcCursor {
		return false
	}
	repeats := t.call > 0 && p.afterCursorCall == t.call && p.tracked[len(p.tracked)-1].handle == t.handle
	p.afterCursorCall = t.call + 1
	return repeats
}

// currentCall returns the call whose response is being read, or nil if that call is not tracked.
func (p *Plan) currentCall() *trackedCall {
	if p.answered < len(p.tracked) && p.tracked[p.answered].call == p.call {
		return &p.tracked[p.answered]
	}
	return nil
}

// note records an INFO, RETURNSTATUS or ERROR token of the call. Each of them begins with a number.
func (c *trackedCall) note(t tds.Token, body []byte) {
	if len(body) < 4 {
		return
	}
	switch n := binary.LittleEndian.Uint32(body); t {
	case tds.TokenInfo:
		c.ranWithoutCursor = c.ranWithoutCursor || n == msgRanWithoutCursor
	case tds.TokenReturnStatus:
		c.autoClosed = n == statusAutoClosed
	case tds.TokenError:
		c.failed = c.failed || n != errUnknownHandle && n != errUnknownCursor && n != errCursorNotOpen
	}
}

// nextOrdinal infers the ordinal of the next output parameter, which TDS 7.1 and
// earlier do not send.
func (c *trackedCall) nextOrdinal() uint16 {
	n := c.outputs
	c.outputs++
	if c.proc == tds.ProcCursorExecute || c.proc == tds.ProcCursorOpen && n > 0 {
		n++ // skip an input parameter: the prepared handle or the statement
	}
	return n
}

// recordOutput records a handle from an output parameter.
func (c *trackedCall) recordOutput(rv tds.ReturnValue, v tds.Version) {
	if !v.AtLeast(tds.V72) {
		rv.Ordinal = c.nextOrdinal()
	}
	n, ok := rv.Int()
	if !ok || n <= 0 {
		return
	}
	switch ordinal := rv.Ordinal; {
	case prepares(c.proc) && ordinal == 0:
		c.prepared = n
	case c.opens() && !c.ranWithoutCursor && c.opened == 0 && (ordinal == 1 || c.proc == tds.ProcCursorOpen && ordinal == 0):
		c.opened = n
	}
}

// trackOutput handles an output parameter of c. issued is the node's handle that has replaced its
// value, or 0. A handle counts from its arrival, because a cancel may cut off the end of the call.
func (p *Plan) trackOutput(c *trackedCall, rv tds.ReturnValue, issued int32) {
	before := *c
	c.recordOutput(rv, p.version)
	if c.opened != before.opened {
		p.changes = append(p.changes, Change{Handle: c.opened, Pin: PinCursor})
		p.handles.keepColumns(c.opened, p.walker.Columns(), true)
	}
	if c.prepared == before.prepared {
		return
	}
	if c.proc == tds.ProcPrepExec || c.proc == tds.ProcCursorPrepExec || c.proc == tds.ProcPrepExecRPC {
		p.statementFreed(c) // the new statement replaces the one whose handle was passed in
	}
	switch {
	case issued != 0:
		c.prepared = issued
	case p.cache.untranslated.add(c.prepared, c.text):
		p.changes = append(p.changes, Change{Handle: c.prepared, Pin: c.pin})
	default:
		p.pin.add(PinUntracked)
	}
	if isCursor(c.proc) {
		p.handles.keepColumns(c.prepared, p.walker.Columns(), false)
	}
}

// endCall handles a DONEPROC.
func (p *Plan) endCall(status tds.DoneStatus) {
	another := status&tds.DoneRPCInBatch != 0
	if !another && status&tds.DoneMore != 0 {
		p.ambiguousDoneProc = true
		return
	}
	if c := p.currentCall(); c != nil {
		p.applyFrees(c)
		p.answered++
	}
	if another {
		p.call++
		p.expectColumns()
	}
}

// applyFrees records the handle that a finished call has freed.
func (p *Plan) applyFrees(c *trackedCall) {
	switch {
	case c.failed:
	case isUnprepare(c.proc):
		p.statementFreed(c)
	case c.proc == tds.ProcCursorClose, c.proc == tds.ProcCursorFetch && c.autoClosed && !p.ambiguousDoneProc:
		p.cursorClosed(c.handle)
	case c.opened != 0 && c.autoClosed && !p.ambiguousDoneProc:
		p.cursorClosed(c.opened)
	}
}

func (p *Plan) statementFreed(c *trackedCall) {
	if c.passesServerHandle {
		p.changes = append(p.changes, Change{Handle: c.handle, Freed: true})
		p.cache.untranslated.remove(c.handle)
		p.handles.forgetColumns(c.handle)
	}
}

func (p *Plan) cursorClosed(handle int32) {
	p.changes = append(p.changes, Change{Handle: handle, Freed: true, Pin: PinCursor})
	p.handles.forgetColumns(handle)
}

// noteAmbiguousOutput handles an output parameter after a DONEPROC that did not mark the end of a call. If
// the server never sets DoneRPCInBatch, the parameter may be a handle of a later call.
func (p *Plan) noteAmbiguousOutput() {
	for i := len(p.tracked) - 1; i >= 0 && p.tracked[i].call > p.call; i-- {
		if p.tracked[i].creates() {
			p.maybeMissedCall = p.tracked[i].call
			return
		}
	}
}
