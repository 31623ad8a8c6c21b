package prepared

import "sluice.internal/sluice.git/tds"

// A driver learns a cursor's columns when it opens the cursor, and then fetches rows with the
// no-metadata option. The node relays that option unchanged, because an open cursor pins the
// session to its connection. To parse the fetched rows, the node remembers the columns too.
//
// A cursor that is only prepared does not pin. Like a prepared statement, it gets one of the node's
// handles.

// maxCursors limits the cursors per session whose columns are kept.
const maxCursors = 64

// isCursor reports whether p is one of the API cursor procedures.
func isCursor(p tds.ProcID) bool { return p >= tds.ProcCursor && p <= tds.ProcCursorClose }

// cursorCall tracks a request that consists of a single cursor call.
type cursorCall struct {
	proc             tds.ProcID
	handle           int32       // the cursor or prepared cursor that the call uses
	columns          tds.Columns // column metadata from the response
	opened           int32       // handle of a cursor, from the response
	prepared         int32       // handle of a prepared cursor, from the response
	isNodeHandle     bool        // the node, not the server, issued the prepared cursor's handle
	ranWithoutCursor bool        // the server ran the statement without a cursor
	outputs          uint16      // output parameters seen so far
}

func (p *Plan) trackCursorCall(c *Call) {
	if p.isSingleCall && isCursor(c.Proc) {
		p.cursor = cursorCall{proc: c.Proc, handle: c.Handle.Value}
	}
}

// setExpectedColumns gives the walker the columns for rows that arrive without metadata.
func (c *cursorCall) setExpectedColumns(h *Handles, w *tds.Walker) {
	if c.proc != 0 && c.handle != 0 {
		w.Expect(h.cursors[c.handle])
	}
}

// expectsMetadata reports whether the response may contain column metadata or a new handle.
func (c *cursorCall) expectsMetadata() bool {
	return c.proc >= tds.ProcCursorOpen && c.proc <= tds.ProcCursorPrepExec
}

// afterWalk saves the cursor's columns once w has parsed them. It is called after each packet of
// the response.
func (c *cursorCall) afterWalk(w *tds.Walker) {
	if c.expectsMetadata() && !c.columns.Known() {
		c.columns = w.Columns()
	}
}

// nextOrdinal infers the ordinal of the next output parameter, which TDS 7.1 and
// earlier do not send.
func (c *cursorCall) nextOrdinal() uint16 {
	n := c.outputs
	if c.outputs++; c.proc == tds.ProcCursorExecute || c.proc == tds.ProcCursorOpen && n > 0 {
		n++ // skip an input parameter: the prepared handle or the statement
	}
	return n
}

// recordOutput records a handle from an output parameter.
func (c *cursorCall) recordOutput(rv tds.ReturnValue, v tds.Version) {
	if !v.AtLeast(tds.V72) {
		rv.Ordinal = c.nextOrdinal()
	}
	n, ok := rv.Int()
	if !ok || n == 0 {
		return
	}
	switch place := rv.Ordinal; {
	case c.prepares() && place == 0:
		c.prepared = n
	case c.opens() && (place == 1 || c.proc == tds.ProcCursorOpen && place == 0):
		c.opened = n
	}
}

func (c *cursorCall) opens() bool { return c.expectsMetadata() && c.proc != tds.ProcCursorPrepare }

func (c *cursorCall) prepares() bool {
	return c.proc == tds.ProcCursorPrepare || c.proc == tds.ProcCursorPrepExec
}

// Cursor returns the handle of the cursor that the request opened, or 0 if it got none.
// ok is false if the request does not open a cursor.
func (p *Plan) Cursor() (handle int32, ok bool) { return p.cursor.opened, p.cursor.opens() }

// PreparedCursor describes the handle that the client got for a prepared cursor. ok is true if the
// request prepares a cursor, and told is true if the client got a handle. The handle is returned
// only if it is the server's. A handle that the node issued works on any connection, and is
// reported as 0.
func (p *Plan) PreparedCursor() (handle int32, told, ok bool) {
	if handle = p.cursor.prepared; p.cursor.isNodeHandle {
		handle = 0
	}
	return handle, p.cursor.prepared != 0, p.cursor.prepares()
}

// end stores or removes the cursor's columns after the response.
func (c *cursorCall) end(h *Handles) {
	switch {
	case c.proc == tds.ProcCursorClose || c.proc == tds.ProcCursorUnprepare:
		delete(h.cursors, c.handle)
	case c.expectsMetadata() && c.columns.Known():
		// Drivers keep prepared cursors for a long time, so half of the limit is reserved
		// for open ones.
		for i, n := range [...]int32{c.opened, c.prepared} {
			if n == 0 || len(h.cursors) >= maxCursors>>i {
				continue
			}
			if h.cursors == nil {
				h.cursors = map[int32]tds.Columns{}
			}
			h.cursors[n] = c.columns
		}
	}
	if len(h.cursors) == 0 {
		h.cursors = nil
	}
}
