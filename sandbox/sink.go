package sandbox

import (
	"context"
	"encoding/binary"
	"fmt"
	"math"

	"sluice.internal/sluice.git/sandbox/tsql"
	"sluice.internal/sluice.git/tds"
)

// nullsForNBCRow is the minimum number of NULLs for which a row is sent with a NULL bitmap.
const nullsForNBCRow = 4

// sink turns the engine's output into the tokens of one response.
type sink struct {
	ses *session
	out *responseWriter
	ctx context.Context // the request's context, checked for every row

	cols       []tds.Column
	engineCols []tsql.Column // the columns as the engine described them
	convert    bool          // the client's version lacks one of the column types
	rows       int           // rows in this response

	rpc            bool // the request is an RPC, so statements end with DONEINPROC
	pendingDone    tds.Done
	hasPendingDone bool // a DONE is held back until it is known whether more tokens follow
	failed         bool // an error has been sent since the last DONE
	result         bool // a result set has begun since the last DONE
	errors         int
	fatal          bool // an error that ends the connection has been sent

	hasStatus bool
	status    int32
	outputs   []output
}

// output is an output parameter, held until the return status has been sent.
type output struct {
	ordinal int
	param   tsql.Param
}

// begin readies the sink for a request.
func (k *sink) begin(ctx context.Context, rpc bool) {
	*k = sink{ses: k.ses, out: k.ses.out, ctx: ctx, cols: k.cols[:0], outputs: k.outputs[:0], rpc: rpc}
}

// beginCall readies the sink for one call of an RPC batch.
func (k *sink) beginCall() {
	k.failed, k.errors, k.hasStatus, k.outputs = false, 0, false, k.outputs[:0]
}

// sendPendingDone sends the pending DONE with the DONE_MORE flag.
func (k *sink) sendPendingDone() {
	if k.hasPendingDone {
		k.pendingDone.Status |= tds.DoneMore
		k.out.buf = k.pendingDone.Append(k.out.buf, k.ses.version)
		k.hasPendingDone = false
	}
}

// Columns begins a result set.
func (k *sink) Columns(cols []tsql.Column) error {
	k.sendPendingDone()
	k.engineCols, k.result = cols, true
	k.cols = wireColumns(k.cols, cols, k.ses.version)
	k.convert = false
	for i := range cols {
		k.convert = k.convert || k.cols[i].Type.ID != cols[i].Type.ID
	}
	k.out.buf = k.ses.appendColumns(k.out.buf, k.cols)
	k.out.buf = appendBrowse(k.out.buf, cols)
	return k.out.flush()
}

// Row sends a row of the current result set.
func (k *sink) Row(values []tsql.Value) error {
	if err := k.ctx.Err(); err != nil {
		return context.Cause(k.ctx)
	}
	if len(values) != len(k.cols) {
		return fmt.Errorf("sandbox: row of %d values in a result of %d columns", len(values), len(k.cols))
	}
	if k.convert {
		for i := range values {
			if k.cols[i].Type.ID != k.engineCols[i].Type.ID {
				values[i] = wireValue(k.engineCols[i].Type, values[i])
			}
		}
	}
	from := len(k.out.buf)
	if err := k.appendRow(values); err != nil {
		k.out.buf = k.out.buf[:from]
		return err
	}
	k.rows++
	if k.rows == 1 {
		if _, ok := k.ses.conn.fault(DieMidRow); ok {
			return k.out.dieMidRow(from)
		}
	}
	return k.out.flush()
}

func (k *sink) appendRow(values []tsql.Value) (err error) {
	out := k.out
	nulls := 0
	for _, v := range values {
		if v == nil {
			nulls++
		}
	}
	if nulls >= nullsForNBCRow && k.ses.version.AtLeast(tds.V73B) {
		out.buf = append(out.buf, byte(tds.TokenNBCRow))
		bitmap := len(out.buf)
		out.buf = append(out.buf, make([]byte, (len(values)+7)/8)...)
		for i, v := range values {
			if v == nil {
				out.buf[bitmap+i/8] |= 1 << (i % 8)
			} else if err = out.value(&k.cols[i].Type, v); err != nil {
				return err
			}
		}
		return nil
	}
	out.buf = append(out.buf, byte(tds.TokenRow))
	for i, v := range values {
		if err = out.value(&k.cols[i].Type, v); err != nil {
			return fmt.Errorf("column %q: %w", k.cols[i].Name, err)
		}
	}
	return nil
}

// Done ends a statement. The token depends on where the statement ran:
//
//   - in an RPC or in nested code: DONEINPROC;
//   - an EXEC directly in the batch: RETURNSTATUS and DONEPROC;
//   - anything else: DONE.
//
// NOCOUNT suppresses DONEINPROC, unless the statement failed, returned a result set or opened a
// cursor.
func (k *sink) Done(d tsql.Done) {
	failed, kind := d.Failed || k.failed, tds.TokenDone
	switch {
	case k.rpc || d.Nested:
		if kind = tds.TokenDoneInProc; d.NoCount && !failed && !k.result && d.CurCmd != tds.CurCmdOpen {
			return
		}
	case d.CurCmd == tds.CurCmdExecute:
		kind = tds.TokenDoneProc
	}
	k.sendPendingDone()
	if kind == tds.TokenDoneProc {
		k.appendStatus()
	}
	k.pendingDone, k.hasPendingDone = tds.Done{Kind: kind, CurCmd: d.CurCmd, Count: d.Count}, true
	if d.HasCount {
		k.pendingDone.Status = tds.DoneCount
	}
	if failed {
		k.pendingDone.Status |= tds.DoneError
	}
	k.failed, k.result = false, false
	_ = k.out.flush() // responseWriter.finish reports any error
}

// appendStatus sends the return status, if there is one.
func (k *sink) appendStatus() {
	if k.hasStatus {
		k.out.buf = binary.LittleEndian.AppendUint32(append(k.out.buf, byte(tds.TokenReturnStatus)), uint32(k.status))
		k.hasStatus = false
	}
}

// Message sends an ERROR or INFO.
func (k *sink) Message(m tsql.Message) {
	k.sendPendingDone()
	if m.Class > 10 {
		k.failed = true
		k.errors++
		k.fatal = k.fatal || m.Class >= 20
	}
	e := tds.ServerError{
		Number: m.Number, State: m.State, Class: m.Class, Text: m.Text,
		Server: k.ses.conn.srv.opts.ServerName, Proc: m.Proc, Line: uint32(max(m.Line, 0)),
	}
	k.out.buf = e.Append(k.out.buf, k.ses.version)
	_ = k.out.flush()                       // responseWriter.finish reports any error
	if m.Class >= 20 && m.Number == 50000 { // a fatal RAISERROR
		text := fmt.Sprintf("Process ID %d has raised user error %d, severity %d. SQL Server is terminating this process.", k.ses.spid, m.Number, m.Class)
		k.Message(tsql.Message{Number: 2745, Class: 16, State: 2, Text: text, Proc: m.Proc, Line: m.Line})
		k.Message(tsql.Message{Number: 596, Class: 21, State: 1, Text: killStateText})
	}
}

// killStateText is the message of error 596.
const killStateText = "Cannot continue the execution because the session is in the kill state."

// EnvChange sends a change of the session's environment.
func (k *sink) EnvChange(e tsql.EnvChange) {
	k.sendPendingDone()
	w := tds.EnvChange{Type: tds.EnvType(e.Kind)}
	switch e.Kind {
	case tsql.EnvBegin:
		w.NewBytes = tds.TransactionBytes(e.Transaction)
	case tsql.EnvCommit, tsql.EnvRollback:
		w.OldBytes = tds.TransactionBytes(e.Transaction)
	case tsql.EnvCollation:
		w.NewBytes = latin1[:]
	default:
		w.New, w.Old = e.New, e.Old
	}
	if !k.ses.version.AtLeast(tds.V72) && e.Kind >= tsql.EnvBegin {
		return // TDS 7.1 has no transaction descriptors
	}
	k.out.buf = w.Append(k.out.buf)
}

// ReturnStatus sets the return status of a procedure.
func (k *sink) ReturnStatus(n int32) { k.status, k.hasStatus = n, true }

// ReturnValue records an output parameter.
func (k *sink) ReturnValue(ordinal int, p tsql.Param) {
	k.outputs = append(k.outputs, output{ordinal, p})
}

// endCall ends one call of an RPC: status, output parameters, DONEPROC.
func (k *sink) endCall(more bool) {
	k.sendPendingDone()
	out := k.out
	if !k.hasStatus && k.errors == 0 {
		k.status, k.hasStatus = 0, true
	}
	k.appendStatus()
	for _, o := range k.outputs {
		k.appendReturnValue(o)
	}
	done := tds.Done{Kind: tds.TokenDoneProc, CurCmd: tds.CurCmdExecute}
	if k.failed { // an error that no DONEINPROC has reported
		done.Status |= tds.DoneError
	}
	if more {
		done.Status |= tds.DoneMore | tds.DoneRPCInBatch
	} else {
		out.buf = k.ses.recovery.append(out.buf)
	}
	out.buf = done.Append(out.buf, k.ses.version)
}

func (k *sink) appendReturnValue(o output) {
	p := o.param
	t := wireType(p.Type, k.ses.version)
	if t.ID != p.Type.ID {
		p.Value = wireValue(p.Type, p.Value)
	}
	from := len(k.out.buf)
	head := tds.ReturnValue{Ordinal: uint16(o.ordinal), Name: p.Name, Status: returnOutput, Type: t}
	k.out.buf = head.Append(k.out.buf, k.ses.version)
	if err := k.out.value(&t, p.Value); err != nil {
		k.out.buf = k.out.buf[:from]
		k.Message(internalError(err))
		return
	}
	if !k.ses.version.AtLeast(tds.V72) { // before TDS 7.2 the token has a length, which includes the value
		const before = 1 + 2
		binary.LittleEndian.PutUint16(k.out.buf[from+1:], uint16(min(len(k.out.buf)-from-before, math.MaxUint16)))
	}
}

// endBatch ends the response to a SQLBatch or a transaction-manager request.
func (k *sink) endBatch() {
	if k.pendingDone.Kind == tds.TokenDoneInProc {
		k.sendPendingDone()
	}
	if !k.hasPendingDone {
		k.pendingDone = tds.Done{CurCmd: tds.CurCmdNone}
	}
	if k.failed {
		k.pendingDone.Status |= tds.DoneError
	}
	k.out.buf = k.ses.recovery.append(k.out.buf)
	k.out.buf = k.pendingDone.Append(k.out.buf, k.ses.version)
	k.hasPendingDone = false
}

// endCancelled ends a response that an attention cut short. The attention is
// acknowledged in a separate message.
func (k *sink) endCancelled() {
	k.sendPendingDone()
	if k.ses.conn.srv.opts.Product == SQLServer2022 {
		k.ses.recovery.cancelled = true
		k.out.buf = k.ses.recovery.append(k.out.buf)
	}
	done := tds.Done{Status: tds.DoneError, CurCmd: tds.CurCmdNone}
	if k.result {
		done.CurCmd = tds.CurCmdSelect
	}
	k.out.buf = done.Append(k.out.buf, k.ses.version)
}

// returnOutput is the status of a RETURNVALUE that is an output parameter.
const returnOutput = 1

// internalError converts an engine failure to a message for the client.
func internalError(err error) tsql.Message {
	return tsql.Message{Number: 50000, State: 1, Class: 16, Text: "Internal error: " + err.Error()}
}
