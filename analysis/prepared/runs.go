package prepared

import (
	"sluice.internal/sluice.git/analysis/statement"
)

// Statement returns the statement that a call of sp_execute or sp_cursorexecute runs; nil
// for other calls and unknown handles. The call need not have been read to its end.
func (h *Handles) Statement(c *Call) *statement.PreparedText {
	if !c.executes() || c.hasUnusualParam || c.Handle.Kind != HandleInt {
		return nil
	}
	if st := h.statement(c.Handle.Value); st != nil {
		return &st.PreparedText
	}
	return nil
}

// Runs returns the UTF-16LE text of the statement that a call runs by handle, after Decide. It
// returns nil for other calls and unknown handles. The caller must not modify it.
func (c *Call) Runs() []byte {
	if c.act != actRun || c.stmt == nil {
		return nil
	}
	return c.stmt.Text
}
