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
		if c := &p.tracked[i]; c.opensCursor() && c.cursorHandle == 0 || c.preparesCursor() && c.preparedHandle == 0 {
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
	index int        // position in the request
	pin   Pin        // why the client gets the server's handle for the statement that the call prepares
	text  *Statement // the statement that the call prepares, if pin is set; nil if it is too long to keep

	proc           tds.ProcID
	outputCount    uint16 // output parameters seen so far
	inputHandle    int32  // the first parameter, as the client sent it
	cursorHandle   int32  // handle of a cursor, from the response
	preparedHandle int32  // handle of a statement, as the client receives it

	passesServerHandle bool // inputHandle is a statement's server handle
	ranWithoutCursor   bool
	autoClosed         bool
	failed             bool // an error may have kept the call from freeing its handle
}

func (c *trackedCall) opensCursor() bool {
	return c.proc == tds.ProcCursorOpen || c.proc == tds.ProcCursorExecute || c.proc == tds.ProcCursorPrepExec
}

func (c *trackedCall) preparesCursor() bool { return isCursor(c.proc) && isPrepare(c.proc) }

func (c *trackedCall) createsHandle() bool { return c.opensCursor() || isPrepare(c.proc) }

// track plans the response to call i, once its leading parameters are known.
func (p *Plan) track(c *Call, i int) {
	t := trackedCall{index: i, proc: c.Proc, inputHandle: c.Handle.Value, pin: c.untranslatedReason}
	if c.act == actRecordHandle {
		t.pin = p.expectHandle(c, i)
	}
	if text, ok := p.cache.untranslated.texts[t.inputHandle]; ok && c.act != actUnknown {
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

// repeatsCursorUse reports whether t is an sp_cursor call that directly follows another on the same cursor. Such calls
// come by the thousand, and need no tracking: the columns of the first apply to all.
func (p *Plan) repeatsCursorUse(t *trackedCall) bool {
	if t.proc != tds.ProcCursor {
		return false
	}
	repeats := t.index > 0 && p.afterCursorCall == t.index && p.tracked[len(p.tracked)-1].inputHandle == t.inputHandle
	p.afterCursorCall = t.index + 1
	return repeats
}

// currentCall returns the call whose response is being read, or nil if that call is not tracked.
func (p *Plan) currentCall() *trackedCall {
	if p.trackedCallsDone < len(p.tracked) && p.tracked[p.trackedCallsDone].index == p.call {
		return &p.tracked[p.trackedCallsDone]
	}
	return nil
}

// recordToken records an INFO, RETURNSTATUS or ERROR token of the call. Each of them begins with a number.
func (c *trackedCall) recordToken(t tds.Token, body []byte) {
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
	n := c.outputCount
	c.outputCount++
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
	awaitsCursor := c.opensCursor() && !c.ranWithoutCursor && c.cursorHandle == 0
	isCursorParam := rv.Ordinal == 1 || c.proc == tds.ProcCursorOpen && rv.Ordinal == 0
	switch {
	case isPrepare(c.proc) && rv.Ordinal == 0:
		c.preparedHandle = n
	case awaitsCursor && isCursorParam:
		c.cursorHandle = n
	}
}

// trackOutput handles an output parameter of c. issued is the node's handle that has replaced its value, or 0. A handle
// is recorded as soon as it arrives, because a cancel may cut off the end of the call.
func (p *Plan) trackOutput(c *trackedCall, rv tds.ReturnValue, issued int32) {
	before := *c
	c.recordOutput(rv, p.version)
	if c.cursorHandle != before.cursorHandle {
		p.changes = append(p.changes, Change{Handle: c.cursorHandle, Pin: PinCursor})
		p.handles.keepColumns(c.cursorHandle, p.walker.Columns(), true)
	}
	if c.preparedHandle == before.preparedHandle {
		return
	}
	if c.proc == tds.ProcPrepExec || c.proc == tds.ProcCursorPrepExec || c.proc == tds.ProcPrepExecRPC {
		p.recordStatementFreed(c) // the new statement replaces the one whose handle was passed in
	}
	switch {
	case issued != 0:
		c.preparedHandle = issued
	case p.cache.untranslated.add(c.preparedHandle, c.text):
		p.changes = append(p.changes, Change{Handle: c.preparedHandle, Pin: c.pin})
	default:
		p.pin.add(PinUntracked)
	}
	if isCursor(c.proc) {
		p.handles.keepColumns(c.preparedHandle, p.walker.Columns(), false)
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
		p.trackedCallsDone++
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
		p.recordStatementFreed(c)
	case c.proc == tds.ProcCursorClose, c.proc == tds.ProcCursorFetch && c.autoClosed && !p.ambiguousDoneProc:
		p.recordCursorClosed(c.inputHandle)
	case c.cursorHandle != 0 && c.autoClosed && !p.ambiguousDoneProc:
		p.recordCursorClosed(c.cursorHandle)
	}
}

func (p *Plan) recordStatementFreed(c *trackedCall) {
	if c.passesServerHandle {
		p.changes = append(p.changes, Change{Handle: c.inputHandle, Freed: true})
		p.cache.untranslated.remove(c.inputHandle)
		p.handles.forgetColumns(c.inputHandle)
	}
}

func (p *Plan) recordCursorClosed(handle int32) {
	p.changes = append(p.changes, Change{Handle: handle, Freed: true, Pin: PinCursor})
	p.handles.forgetColumns(handle)
}

// noteAmbiguousOutput handles an output parameter after a DONEPROC that did not mark the end of a call. If
// the server never sets DoneRPCInBatch, the parameter may be a handle of a later call.
func (p *Plan) noteAmbiguousOutput() {
	for i := len(p.tracked) - 1; i >= 0 && p.tracked[i].index > p.call; i-- {
		if p.tracked[i].createsHandle() {
			p.maybeMissedCall = p.tracked[i].index
			return
		}
	}
}
