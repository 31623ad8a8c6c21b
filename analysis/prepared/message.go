package prepared

import (
	"encoding/binary"
	"fmt"

	"sluice.internal/sluice.git/tds"
)

// maxNVarChar is the longest value of an nvarchar that is not nvarchar(max), in
// bytes.
const maxNVarChar = 8000

var intType = tds.TypeInfo{ID: tds.TypeIntN, Size: 4}

// appendSeparator appends the RPC batch separator, unless this is the first call.
func appendSeparator(dst []byte, first bool, v tds.Version) []byte {
	switch {
	case first:
		return dst
	case v.AtLeast(tds.V72):
		return append(dst, tds.RPCBatchFlag)
	}
	return append(dst, tds.RPCBatchFlag71)
}

// appendUnprepares appends calls of sp_unprepare, with separators between them. A
// negative handle stands for sp_cursorunprepare.
func appendUnprepares(dst []byte, handles []int32, v tds.Version) []byte {
	for i, h := range handles {
		proc := tds.ProcUnprepare
		if h < 0 {
			proc, h = tds.ProcCursorUnprepare, -h
		}
		dst = tds.RPCHeader{ProcID: proc}.Append(appendSeparator(dst, i == 0, v))
		dst = appendIntParam(dst, h)
	}
	return dst
}

// appendPrepare appends a call of sp_prepare or sp_cursorprepare that requests no
// metadata.
func appendPrepare(dst []byte, k key, v tds.Version) []byte {
	proc, st := tds.ProcPrepare, k.stmt
	if k.cursor {
		proc = tds.ProcCursorPrepare
	}
	dst = appendPrepareHead(dst, tds.RPCHeader{ProcID: proc}, st, v)
	if k.cursor {
		for _, option := range [...]int32{0, st.scroll, st.concur} {
			dst = appendIntParam(dst, option)
		}
	}
	return dst
}

// appendPrepareHead appends the common start of calls that prepare: the header, an
// output handle, the parameter declaration and the text.
func appendPrepareHead(dst []byte, h tds.RPCHeader, st *Statement, v tds.Version) []byte {
	dst = append(tds.ParamHeader{Status: tds.ParamByRef, Type: intType}.Append(h.Append(dst)), 0)
	dst = appendTextParam(dst, st.Params, st.noParams, v)
	return appendTextParam(dst, st.Text, false, v)
}

// appendIntParam appends a positional parameter with an int value.
func appendIntParam(dst []byte, n int32) []byte {
	return binary.LittleEndian.AppendUint32(append(tds.ParamHeader{Type: intType}.Append(dst), 4), uint32(n))
}

// appendTextParam appends a positional parameter with UTF-16LE text.
func appendTextParam(dst, text []byte, null bool, v tds.Version) []byte {
	le := binary.LittleEndian
	switch {
	case len(text) <= maxNVarChar:
		dst = tds.ParamHeader{Type: tds.TypeInfo{ID: tds.TypeNVarChar, Size: maxNVarChar}}.Append(dst)
		if null {
			return le.AppendUint16(dst, 0xFFFF)
		}
		return append(le.AppendUint16(dst, uint16(len(text))), text...)
	case !v.AtLeast(tds.V72):
		dst = tds.ParamHeader{Type: tds.TypeInfo{ID: tds.TypeNText, Size: len(text)}}.Append(dst)
		return append(le.AppendUint32(dst, uint32(len(text))), text...)
	}
	dst = tds.ParamHeader{Type: tds.TypeInfo{ID: tds.TypeNVarChar, Size: tds.Max}}.Append(dst)
	dst = le.AppendUint64(dst, uint64(len(text)))
	dst = append(le.AppendUint32(dst, uint32(len(text))), text...)
	return le.AppendUint32(dst, 0)
}

// appendCallEnd appends the RETURNSTATUS and DONEPROC of a successful call.
func appendCallEnd(dst []byte, status tds.DoneStatus, v tds.Version) []byte {
	dst = append(dst, byte(tds.TokenReturnStatus), 0, 0, 0, 0)
	return tds.Done{Kind: tds.TokenDoneProc, Status: status, CurCmd: tds.CurCmdExecute}.Append(dst, v)
}

// errUnknownHandle is SQL Server's error number for an unknown handle. Drivers respond by
// preparing again.
const errUnknownHandle = 8179

// appendUnknown appends the response to a call with a handle that is not known.
func appendUnknown(dst []byte, handle int32, server string, status tds.DoneStatus, v tds.Version) []byte {
	text := fmt.Sprintf("Could not find prepared statement with handle %d.", handle)
	return appendFailure(dst, tds.ServerError{Number: errUnknownHandle, State: 2, Server: server, Text: text}, status, v)
}

// appendInvalid appends the response to a call with a handle that was prepared
// under another database or other SET options.
func appendInvalid(dst []byte, handle int32, server string, status tds.DoneStatus, v tds.Version) []byte {
	text := fmt.Sprintf("The prepared statement handle %d is not valid in this context.  Please verify that current database, "+
		"user default schema, and ANSI_NULLS and QUOTED_IDENTIFIER set options are not changed since the handle is prepared.", handle)
	return appendFailure(dst, tds.ServerError{Number: errInvalidHandle, State: 1, Server: server, Text: text}, status, v)
}

// appendFailure appends the response to a call that failed. Its return status is the error number.
func appendFailure(dst []byte, e tds.ServerError, status tds.DoneStatus, v tds.Version) []byte {
	e.Class, e.Line = 16, 1
	dst = binary.LittleEndian.AppendUint32(append(e.Append(dst, v), byte(tds.TokenReturnStatus)), uint32(e.Number))
	return tds.Done{Kind: tds.TokenDoneProc, Status: status | tds.DoneError, CurCmd: tds.CurCmdExecute}.Append(dst, v)
}
