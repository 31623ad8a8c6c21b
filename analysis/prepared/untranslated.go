package prepared

import "sluice.internal/sluice.git/analysis/statement"

// Limits on the untranslated handles of one connection, and on the size of their statements.
const (
	maxUntranslatedHandles = 1 << 16
	maxUntranslatedBytes   = 4 << 20
)

// untranslatedHandles records the server handles that a connection's client has received unchanged, and still
// holds. Their texts are kept outside the store, only so that each execution can be analyzed.
type untranslatedHandles struct {
	texts map[int32]*Statement // a text is nil if it did not fit
	bytes int
}

// add records a handle, and reports whether there was room for it.
func (l *untranslatedHandles) add(handle int32, text *Statement) bool {
	l.remove(handle)
	if len(l.texts) == maxUntranslatedHandles {
		return false
	}
	if l.texts == nil {
		l.texts = map[int32]*Statement{}
	}
	l.texts[handle] = text
	l.bytes += l.sizeOf(handle)
	return true
}

func (l *untranslatedHandles) remove(handle int32) {
	l.bytes -= l.sizeOf(handle)
	delete(l.texts, handle)
}

func (l *untranslatedHandles) sizeOf(handle int32) int {
	if text := l.texts[handle]; text != nil {
		return text.size()
	}
	return 0
}

// keepText copies the statement that c prepares. It returns nil if the statement is unknown, or if
// the connection has no room for it.
func (p *Plan) keepText(c *Call) *Statement {
	size := statementSize(c.Params, c.Stmt)
	used := p.cache.untranslated.bytes + p.trackedTextBytes
	if c.tooLong || !c.Stmt.Present || used+size > maxUntranslatedBytes {
		return nil
	}
	p.trackedTextBytes += size
	return newStatement(c.Params, c.Stmt, prepareForm{})
}

// Statement is like Handles.Statement, for a server handle that the client has received from this
// connection.
func (c *Cache) Statement(call *Call) *statement.PreparedText {
	if text := c.untranslated.texts[call.Handle.Value]; text != nil && call.executes() && !call.hasUnusualParam {
		return &text.PreparedText
	}
	return nil
}
