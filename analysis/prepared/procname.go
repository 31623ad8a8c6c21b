package prepared

import (
	"encoding/binary"

	"sluice.internal/sluice.git/analysis/utf16word"
	"sluice.internal/sluice.git/tds"
)

// paramRole is the meaning of a parameter, given by its position.
type paramRole byte

const (
	roleOther paramRole = iota
	roleHandle
	roleParams
	roleStmt
	roleOptions
	roleScroll
	roleConcur
)

// Roles of the leading parameters of the well-known procedures.
var (
	prepareRoles        = []paramRole{roleHandle, roleParams, roleStmt, roleOptions}
	prepExecRoles       = prepareRoles[:3]
	handleRoles         = prepareRoles[:1]
	prepExecRPCRoles    = []paramRole{roleHandle, roleStmt}
	executeSQLRoles     = []paramRole{roleStmt, roleParams}
	cursorPrepareRoles  = []paramRole{roleHandle, roleParams, roleStmt, roleOptions, roleScroll, roleConcur}
	cursorPrepExecRoles = []paramRole{roleHandle, roleOther, roleParams, roleStmt, roleScroll, roleConcur}
)

func rolesOf(p tds.ProcID) []paramRole {
	switch p {
	case tds.ProcPrepare:
		return prepareRoles
	case tds.ProcCursorPrepare:
		return cursorPrepareRoles
	case tds.ProcPrepExec:
		return prepExecRoles
	case tds.ProcExecute, tds.ProcUnprepare:
		return handleRoles
	case tds.ProcPrepExecRPC, tds.ProcCursorOpen:
		return prepExecRPCRoles
	case tds.ProcExecuteSQL:
		return executeSQLRoles
	case tds.ProcCursorPrepExec:
		return cursorPrepExecRoles
	case tds.ProcCursor, tds.ProcCursorExecute, tds.ProcCursorUnprepare, tds.ProcCursorFetch, tds.ProcCursorOption, tds.ProcCursorClose:
		return handleRoles
	}
	return nil
}

// acceptsName reports whether name is acceptable for this role: empty, or the name that
// drivers use. Whether a server binds other names by position or by name is unknown.
func (r paramRole) acceptsName(name []byte) bool {
	if len(name) == 0 {
		return true
	}
	switch r {
	case roleHandle:
		return utf16word.Equal(name, "@handle") || utf16word.Equal(name, "@cursor")
	case roleParams:
		return utf16word.Equal(name, "@params") || utf16word.Equal(name, "@paramdef")
	case roleStmt:
		return utf16word.Equal(name, "@stmt") || utf16word.Equal(name, "@statement")
	case roleOptions:
		return utf16word.Equal(name, "@options")
	case roleScroll:
		return utf16word.Equal(name, "@scrollopt")
	case roleConcur:
		return utf16word.Equal(name, "@ccopt")
	}
	return true
}

// procOf returns the ID of a well-known procedure, or 0. The name may be qualified by a
// database and schema, have quoted parts, and end in ";1".
func procOf(name []byte) tds.ProcID {
	last := lastPart(name)
	// No well-known name is shorter than sp_cursor.
	if len(last) < 2*len("sp_cursor") || !utf16word.HasPrefix(last, "sp_") {
		return 0
	}
	for p := tds.ProcCursor; p <= tds.ProcUnprepare; p++ {
		if utf16word.Equal(last, p.String()) {
			return p
		}
	}
	if utf16word.Equal(last, "sp_ddopen") { // it has the leading parameters of sp_cursoropen, with a procedure as the text
		return tds.ProcCursorOpen
	}
	return 0
}

// lastPart returns the last part of a multi-part name, without quotes, surrounding
// spaces or a ";number" suffix.
func lastPart(name []byte) []byte {
	from, to := 0, len(name)/2
	var quote byte
	for i := range to {
		switch ch := lowerAt(name, i); {
		case quote != 0:
			if ch == quote {
				quote = 0
			}
		case ch == '[':
			quote = ']'
		case ch == '"':
			quote = '"'
		case ch == '.':
			from = i + 1
		case ch == ';':
			to = i
		}
		if i >= to {
			break
		}
	}
	for from < to && isQuoteOrSpace(name, from) {
		from++
	}
	for from < to && isQuoteOrSpace(name, to-1) {
		to--
	}
	return name[2*from : 2*to]
}

func isQuoteOrSpace(name []byte, i int) bool {
	ch := binary.LittleEndian.Uint16(name[2*i:])
	return tds.IsSpace(ch) || ch == '[' || ch == ']' || ch == '"'
}

// lowerAt returns character i of UTF-16LE text in lower case. Non-ASCII characters give
// 0x7F, which occurs in no relevant name.
func lowerAt(utf16 []byte, i int) byte {
	if utf16[2*i+1] != 0 || utf16[2*i] >= 0x7F {
		return 0x7F
	}
	ch := utf16[2*i]
	if ch >= 'A' && ch <= 'Z' {
		ch += 'a' - 'A'
	}
	return ch
}
