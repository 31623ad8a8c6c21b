package statement

import (
	"bytes"

	"sluice.internal/sluice.git/tds"
)

// Statements looks up a client's prepared statements.
type Statements interface {
	// Runs returns the statement that call i of a request executes by
	// sp_execute or sp_cursorexecute, or nil if it is unknown. It is called
	// after the first parameter has been read.
	Runs(i int) *PreparedText
}

// resolveCallEscape handles an ODBC call escape such as {call sp_getapplock(?, ?)}, for the system
// procedures whose effect on the session depends on their arguments. It turns c.call into a direct
// call of the procedure, and returns true. The remaining RPC parameters become its arguments.
func (c *rpc) resolveCallEscape(text []byte) bool {
	escaped, ok := tds.ODBCCall(text)
	if !ok {
		return false
	}
	parsed, _ := lexName(new([maxNameTokens]token), bytes.Clone(escaped))
	callee := parsed.objectName()
	name := tds.DecodeUTF16(callee.Name)
	if procedureNamed(name) <= procHandle {
		return false
	}
	if len(callee.Database) > 0 {
		c.outer.callee = callee
	}
	r := &c.call
	r.name = name
	r.proc = procedureNamed(name)
	r.textIndex = -1
	r.firstArgIndex = r.n + 1
	return true
}

// resolvePrepExecRPC calls resolveCallEscape with the text of an sp_prepexecrpc call. It returns false
// for other calls, and if the text does not fit in c.head.
func (c *rpc) resolvePrepExecRPC() bool {
	return c.call.name == "sp_prepexecrpc" && c.headLen < rpcDigestBytes && c.resolveCallEscape(c.head[c.textStart:c.headLen])
}

// execute analyzes a prepared statement as if the request contained its text.
func (c *rpc) execute(p *PreparedText) {
	q := &c.call
	opens := q.proc == procCursorOpen // a cursor's parameter values are not tracked
	if !opens {
		if c.resolveCallEscape(p.Text) {
			return
		}
		q.proc, q.firstValueIndex = procText, 1
		if len(p.Params) <= maxDeclarationBytes {
			q.declaration = append(q.declaration, p.Params...)
		}
	}
	c.beginText(!opens)
	c.runText(p.Text, p)
	c.applyText()
}
