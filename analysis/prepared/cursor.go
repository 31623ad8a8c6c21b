package prepared

import "sluice.internal/sluice.git/tds"

// A driver learns a cursor's columns when it opens the cursor, and then fetches rows with the
// no-metadata option. The node relays that option unchanged, because an open cursor pins the
// session to its connection. To parse the fetched rows, the node remembers the columns too.
//
// A cursor that is only prepared does not pin. Like a prepared statement, it gets one of the node's
// handles.

// maxCursorColumns limits the columns that a session keeps for its cursors, at 8 bytes each.
const maxCursorColumns = 1 << 16

// isCursor reports whether p is one of the API cursor procedures.
func isCursor(p tds.ProcID) bool { return p >= tds.ProcCursor && p <= tds.ProcCursorClose }

// cursorColumns are the columns of a session's open and prepared cursors.
type cursorColumns struct {
	byHandle map[int32]keptColumns
	cost     int
}

type keptColumns struct {
	tds.Columns
	open bool // the handle is that of an open cursor, not of a prepared one
}

// cost returns the number of columns, plus 8 for the overhead of the map entry.
func (k keptColumns) cost() int { return k.Len() + 8 }

// keepColumns remembers the columns of a cursor. Drivers keep prepared cursors for a long time, so half
// of the limit is reserved for open cursors.
func (h *Handles) keepColumns(handle int32, columns tds.Columns, open bool) {
	h.forgetColumns(handle)
	if !columns.Known() {
		return
	}
	c := &h.ensureDetail().cursors
	if c.byHandle == nil {
		c.byHandle = map[int32]keptColumns{}
	}
	limit := maxCursorColumns
	if !open {
		limit /= 2
	}
	if k := (keptColumns{columns, open}); c.cost+k.cost() <= limit {
		c.byHandle[handle] = k
		c.cost += k.cost()
	}
}

// forgetColumns discards the columns of one handle, or those of all open cursors if handle is allCursors.
func (h *Handles) forgetColumns(handle int32) {
	if h.detail == nil {
		return
	}
	c := &h.detail.cursors
	if k, ok := c.byHandle[handle]; ok {
		c.cost -= k.cost()
		delete(c.byHandle, handle)
	}
	if handle == allCursors {
		for n, k := range c.byHandle {
			if k.open {
				h.forgetColumns(n)
			}
		}
	}
	h.freeIfEmpty()
}

// expectColumns gives the walker the columns for rows that the next call returns without metadata.
func (p *Plan) expectColumns() {
	c := p.currentCall()
	if c == nil || !isCursor(c.proc) {
		return
	}
	p.walker.ForgetColumns()
	if kept := p.handles.detail; kept != nil {
		p.walker.Expect(kept.cursors.byHandle[c.inputHandle].Columns)
	}
}
