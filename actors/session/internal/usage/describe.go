package usage

import (
	"encoding/binary"
	"strings"

	"sluice.internal/sluice.git/analysis/prepared"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/observation/workload"
	"sluice.internal/sluice.git/tds"
)

// Statement shapes (labels for statistics) of requests that have no SQL text.
var (
	shapeBegin    = workload.Named("(begin of a transaction)")
	shapeCommit   = workload.Named("(commit)")
	shapeRollback = workload.Named("(rollback)")
	shapeOther    = workload.Named("(distributed transaction)")
	shapeBulk     = workload.Named("(rows of a bulk load)")
	shapePrepared = workload.Named("(a prepared statement from before it was watched)")
)

// Statement identifies the SQL that a request runs.
type Statement struct {
	Shape    *workload.Shape // nil if the statement is not counted
	Handle   int32           // the handle of an sp_execute call, by which the service may find a more specific Shape
	Prepares bool            // the request prepares the statement, so its response returns a handle
	Digest   string          // the text that timeouts log; "" if not needed
}

// Describe identifies the statement that a request runs, but does not set its Digest. body
// excludes the headers, and may be only the beginning of the request.
func Describe(table *workload.Table, typ tds.PacketType, body []byte, v tds.Version) Statement {
	switch {
	case typ == tds.PacketSQLBatch:
		return Statement{Shape: table.Shape(body)}
	case typ == tds.PacketBulkLoad:
		return Statement{Shape: shapeBulk}
	case typ == tds.PacketTransMgr && len(body) >= 2:
		switch tds.TransMgrType(binary.LittleEndian.Uint16(body)) {
		case tds.TMBegin, tds.TMSave:
			return Statement{Shape: shapeBegin}
		case tds.TMCommit:
			return Statement{Shape: shapeCommit}
		case tds.TMRollback:
			return Statement{Shape: shapeRollback}
		}
	case typ == tds.PacketRPC:
		switch call, err := prepared.Peek(body, v); {
		case err != nil:
		case call.HasText():
			return Statement{Shape: table.Shape(call.Stmt.UTF16), Prepares: call.Proc == tds.ProcPrepare || call.Proc == tds.ProcPrepExec}
		case call.Proc == tds.ProcExecute && call.Handle.Kind != prepared.HandleNone:
			return Statement{Shape: shapePrepared, Handle: call.Handle.Value}
		default:
			return Statement{Shape: table.Shape(call.ProcName())}
		}
	}
	return Statement{Shape: shapeOther}
}

// maxName is how much of a procedure's name is logged, in bytes.
const maxName = 120

// Digest returns the beginning of a request's text without its literals, or else the name of
// its procedure, or else "".
func Digest(typ tds.PacketType, body []byte, v tds.Version) string {
	if typ == tds.PacketSQLBatch {
		return statement.Digest(body)
	}
	if typ != tds.PacketRPC {
		return ""
	}
	call, err := prepared.Peek(body, v)
	if err != nil {
		return ""
	}
	if call.HasText() {
		return statement.Digest(call.Stmt.UTF16)
	}
	name := tds.DecodeUTF16(call.ProcName())
	return strings.ToValidUTF8(name[:min(len(name), maxName)], "")
}
