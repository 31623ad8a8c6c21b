package prepared

import (
	"encoding/binary"

	"sluice.internal/sluice.git/analysis/statement"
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

// namedCall is an sp_execute whose header and handle, payload[from:to], are replaced by the header
// of a direct call.
type namedCall struct {
	index, from, to int
	stmt            *Statement
	options         uint16
}

// namedCallShift restores the ordinal of an output parameter: a direct call has no handle.
const namedCallShift = 1

// planNamedCall arranges for call i to be made by name.
func (p *Plan) planNamedCall(c *Call, i int) {
	p.namedCalls = append(p.namedCalls, namedCall{i, c.start(), c.ValuesAt, c.stmt, c.sentOptions()})
	p.setShift(i, namedCallShift)
	if !c.Cut {
		p.setShift(i+1, 0)
	}
}

// finishNamedCalls builds p.combined if some calls are made by name. The other calls must already have their server
// handles. For a long request, Add rewrites the payload instead.
func (p *Plan) finishNamedCalls(payload []byte) {
	if len(p.namedCalls) > 0 && p.long == nil {
		p.combined = p.withNamedCalls(payload)
	}
}

func (p *Plan) withNamedCalls(payload []byte) []byte {
	b := make([]byte, 0, len(payload)+len(p.namedCalls[0].stmt.Text))
	done := 0
	for _, c := range p.namedCalls {
		b = appendNamedHeader(append(b, payload[done:c.from]...), c.stmt, c.options)
		done = c.to
	}
	return append(b, payload[done:]...)
}

func appendNamedHeader(dst []byte, st *Statement, options uint16) []byte {
	name, _ := tds.ODBCCall(st.Text) // Decide has checked that the text parses
	dst = binary.LittleEndian.AppendUint16(dst, uint16(len(name)/2))
	return binary.LittleEndian.AppendUint16(append(dst, name...), options)
}
