package prepared

import (
	"encoding/binary"

	"sluice.internal/sluice.git/actors/statement"
	"sluice.internal/sluice.git/tds"
)

// ODBC drivers call a procedure through sp_prepexecrpc with the text {call p(?, ?)},
// and repeat the call through sp_execute with the returned handle. No request prepares
// such a call without running it. So on a connection that lacks the handle, the
// procedure is called by name instead, with the same values.

// noOp is a statement that does nothing. It lets the server answer an sp_unprepare that is one of
// several calls in a request. A streamed request runs noOp instead of the sp_unprepare. For an ODBC
// call, which cannot be prepared without running it, the plan prepares noOp to have a handle to
// free.
var noOp = &Statement{PreparedText: statement.PreparedText{Text: tds.AppendUTF16(nil, "RETURN")}, prepareForm: prepareForm{noParams: true}}

// maxNamedCallBytes limits the bytes of a request that is rewritten as a call by name.
const maxNamedCallBytes = 64 << 10

// rewriteAsNamedCall rewrites the request as a direct call of the procedure. It returns false if
// the result would be too long.
func (p *Plan) rewriteAsNamedCall(payload []byte, r *Request) bool {
	c := &r.First
	name, _ := tds.ODBCCall(c.stmt.Text) // Decide has checked that the text parses
	b := append(make([]byte, 0, len(payload)+len(name)), payload[:r.Headers.Size]...)
	b = binary.LittleEndian.AppendUint16(b, uint16(len(name)/2))
	b = append(b, name...)
	at := len(b)
	b = binary.LittleEndian.AppendUint16(b, c.Options)
	if b = append(b, payload[c.ValuesAt:]...); len(b) > maxNamedCallBytes {
		return false
	}
	p.replacement = b
	// Update r to match, because Prepare may be called with it again for another connection.
	r.First = Call{OptionsAt: at, act: actNamed}
	return true
}

// Instead returns the payload to send instead of the client's, or nil. It may be longer
// than the original.
func (p *Plan) Instead() []byte { return p.replacement }
