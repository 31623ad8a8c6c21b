package prepared

import "sluice.internal/sluice.git/tds"

// Peek identifies the statement that the first call of an RPC message runs, using only
// the first packet, which may end inside the call. b starts after ALL_HEADERS. Only
// Proc, Name, Handle and Stmt of the result are meaningful, and Stmt may be truncated.
func Peek(b []byte, v tds.Version) (Call, error) {
	h, err := tds.ScanRPC(b)
	if err != nil {
		return Call{}, err
	}
	var c Call
	c.begin(&h, 0)
	at := h.Size
	for _, r := range rolesOf(c.Proc) {
		if at == len(b) || tds.IsRPCSeparator(b[at], v) {
			break
		}
		p, err := tds.ScanParam(b[at:])
		if r == roleStmt && p.ValueAt > 0 {
			c.Stmt = Text{UTF16: textPrefixOf(p.Type, b[at+p.ValueAt:]), Present: true}
			break
		}
		if err != nil {
			break
		}
		if r == roleHandle {
			c.Handle = parseHandleParam(&p, b[at+p.ValueAt:at+p.Size], at+p.ValueAt)
		}
		at += p.Size
	}
	return c, nil
}

// textPrefixOf returns the text of a parameter, truncated if b ends inside it.
func textPrefixOf(t tds.TypeInfo, b []byte) []byte {
	if text, _, ok := tds.TextParam(t, b); ok {
		return text
	}
	length := 2
	if t.PLP() {
		length = 8 + 4 // sizes of the PLP total length and the first chunk's length
	}
	return b[min(length, len(b)):]
}

// HasText reports whether the call carries SQL text to run or prepare.
func (c *Call) HasText() bool {
	switch c.Proc {
	case tds.ProcExecuteSQL, tds.ProcPrepare, tds.ProcPrepExec, tds.ProcCursorOpen, tds.ProcCursorPrepare, tds.ProcCursorPrepExec:
		return c.Stmt.Present && !c.Stmt.Null
	}
	return false
}

// ProcName returns the procedure's name in UTF-16LE, as sent or derived from its ID.
func (c *Call) ProcName() []byte {
	if c.Name == nil {
		return tds.AppendUTF16(nil, c.Proc.String())
	}
	return c.Name
}
