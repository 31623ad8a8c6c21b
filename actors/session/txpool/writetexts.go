package txpool

import (
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/tds"
)

// shortRequest is a size, in bytes, of which the recorded statement has the whole text.
const shortRequest = 800

// noteLongWrite records the texts of a longer request before it runs, because the session may end without a response.
func (r *request) noteLongWrite() {
	if len(r.msg.payload()) > shortRequest && r.effects()&(statement.Writes|statement.Unseen) != 0 {
		r.client.conn.BeginLongWrite()
		r.noteWrites()
	}
}

// noteWrites records the texts of a request that may have written, for the log of lost writes.
func (r *request) noteWrites() {
	c := r.client
	switch meter := &c.conn.Usage; {
	case r.msg.typ != tds.PacketSQLBatch && r.msg.typ != tds.PacketRPC: // INSERT BULK has named the table of a bulk load
	case !r.msg.buffered(), r.msg.typ == tds.PacketRPC && r.rpc.Err() != nil:
		meter.NoteWrite(nil, true)
	case r.msg.typ == tds.PacketSQLBatch:
		meter.NoteWrite(r.msg.body(), true)
	default:
		for i := range r.rpc.Len() {
			call := r.rpc.At(i)
			if call.HasText() {
				meter.NoteWrite(call.Stmt.UTF16, i == 0)
			} else if prepared := c.handles.Statement(call); prepared != nil {
				meter.NoteWrite(prepared.Text, i == 0)
			} else if call.Proc == 0 {
				meter.NoteWrite(call.Name, i == 0)
			}
		}
	}
}
