package statement

import (
	"strings"

	"sluice.internal/sluice.git/tds"
)

// rpcCall is the call that is being read.
type rpcCall struct {
	systemProc
	args          [maxArgs]argument
	n             int  // parameters seen
	firstArgIndex int  // number of leading parameters that are not the procedure's arguments
	textAnalyzed  bool // the call's SQL text has been analyzed
	bindsText     bool // the text runs with the call's parameter values, and is short enough to be kept
	texts         rpcArguments
	declaration   []byte // the declaration of the text's parameters
	// beforeText is the state of the outer reader before the text's effects were applied. It is nil unless the text
	// must be analyzed again with its parameter values.
	beforeText *savedReader
}

// systemProc describes a system procedure.
type systemProc struct {
	name            string
	proc            procedure
	textIndex       int // position of the SQL text parameter, or -1
	firstValueIndex int // position of the first parameter whose value is passed to the SQL text
}

// systemProcNamed finds a system procedure by name, ignoring case as servers do.
func systemProcNamed(name string) systemProc {
	s := systemProc{name, procedureNamed(name), -1, 2}
	if s.proc != procUser {
		s.name = strings.ToLower(name)
	}
	switch s.name {
	case "sp_executesql":
		s.textIndex = 0
	case "sp_cursoropen", "sp_prepexecrpc":
		s.textIndex = 1
	case "sp_prepare", "sp_cursorprepare":
		s.textIndex = 2
	case "sp_prepexec":
		s.textIndex, s.firstValueIndex = 2, 3
	case "sp_cursorprepexec":
		s.textIndex = 3
	}
	return s
}

// systemProcByID are the system procedures by ProcID.
var systemProcByID = func() (all [tds.ProcUnprepare + 1]systemProc) {
	for id := range all {
		all[id] = systemProcNamed(tds.ProcID(id).String())
	}
	return all
}()

// beginCall starts a call.
func (c *rpc) beginCall(h *tds.RPCScan) {
	declare := c.call.declaration[:0]
	c.call = rpcCall{}
	c.call.textIndex, c.call.declaration = -1, declare
	c.calls++
	c.outer.callee = ObjectName{}
	switch {
	case h.ProcID == 0:
		c.resolveProcedure(h.Name)
	case int(h.ProcID) < len(systemProcByID):
		c.setProcedure(systemProcByID[h.ProcID])
	default:
		c.setProcedure(systemProcNamed(h.ProcID.String()))
	}
}

// resolveProcedure identifies the called procedure from a name such as [db].dbo.[p];1.
func (c *rpc) resolveProcedure(text []byte) {
	parsed, rest := lexName(new([maxNameTokens]token), text)
	c.outer.callee = parsed.objectName()
	noteTempdbCall(&c.outer.scope, c.outer.callee)
	switch t := parsed.last(); {
	case t == nil:
		c.outer.noteUnseenCode("RPC")
	case parsed.n == 4:
		noteRemoteCall(&c.outer.scope)
		c.outer.noteUnseenCode("linked server")
	case isNumberedProcedure(&c.outer.scope, t, rest):
		c.outer.noteUnseenCode("a numbered procedure")
	case !t.isSystem():
		c.outer.userProcedure(t)
	default:
		c.setProcedure(systemProcNamed(t.value()))
	}
}

func (c *rpc) setProcedure(s systemProc) {
	if s.proc == procMsdb || s.proc == procUser {
		s.proc = classifyCallee(&c.outer.scope, s.name)
	}
	c.call.systemProc = s
	if s.proc == procUser && !c.outer.callStored(c.outer.callee) {
		c.outer.noteUnseenCode(truncateName(s.name))
	}
}

// endCall analyzes a call after its parameters have been read.
func (c *rpc) endCall() {
	r, q := &c.outer, &c.call
	if q.beforeText != nil {
		c.bindText()
	}
	if len(r.dynamic.awaitedText) > 0 {
		c.passCollected()
	}
	bindPendingArguments(&r.scope, q.args[:min(q.n, maxArgs)])
	r.values.didSetRowCount = r.values.didSetRowCount || !q.mayKeepRowCount(&c.inner)
	noteDatabaseCall(&r.scope, q.name)
	noteRPCObstacles(&r.scope, q)
	switch q.proc {
	case procUser:
	case procHarmless:
		noteSessionProcedure(&r.scope, q.name, q.args[:min(q.n, maxArgs)])
	case procCatalog:
		r.catalog.noteCalleeCatalogChange(&r.scope)
	case procText:
		if !q.textAnalyzed {
			r.noteUnseenCode(q.name)
		}
	case procPrepare:
		r.v.Effects |= Handles
		if q.name == "sp_cursorprepare" {
			r.addEvent(event{kind: pinMade, reason: Prepared, name: handleName(Prepared, 0)})
		}
	case procHandle:
		r.v.Effects |= Handles // the call has only a handle; the statement's text is analyzed separately
	case procCursorOpen:
		r.v.Effects |= OpensCursor
		if q.textAnalyzed {
			r.noteCursorOpen(&c.inner)
		} else {
			r.noteCursorOpen(nil)
		}
		r.addEvent(event{kind: pinMade, reason: Cursor, name: cursorName(0)})
		if q.name == "sp_cursorprepexec" {
			r.addEvent(event{kind: pinMade, reason: Prepared, name: handleName(Prepared, 0)})
		}
	case procMetadataCursor:
		r.v.Effects |= OpensCursor
		r.addEvent(event{kind: pinMade, reason: Cursor, name: cursorName(0)})
	case procReset:
		resetConnectionCall(&r.scope, c.calls == 1 && q.firstArgIndex == 0)
	default:
		n := max(q.n-q.firstArgIndex, 0)
		r.analyzeCall(q.name, q.args[:min(n, maxArgs)], !c.param.awaitsParts && !c.truncated && n <= maxArgs)
	}
	r.noteImplicitBegin(kwExec)
	r.calls++
	q.proc = procUser
	r.values.maySetRowCount, r.values.inserted = r.values.didSetRowCount, true
}

// opensCursor reports whether the request opens an API cursor.
func (q *rpcCall) opensCursor() bool { return q.proc == procCursorOpen }

// mayKeepRowCount reports whether the call may run no statement that sets @@ROWCOUNT.
// text is the reader of its SQL text.
func (q *rpcCall) mayKeepRowCount(text *reader) bool {
	switch q.name {
	case "sp_prepare", "sp_unprepare", "sp_cursorprepare", "sp_cursorunprepare":
		return true
	case "sp_prepexec":
		return q.textAnalyzed && !text.values.didSetRowCount
	}
	return q.proc == procText && q.textAnalyzed && !text.values.didSetRowCount
}

// shortToken makes a token from a value that is not PLP-encoded, including any
// length prefix.
func shortToken(t tds.TypeInfo, b []byte) token {
	null := token{kind: tokWord, kw: kwNull}
	switch t.ID {
	case tds.TypeIntN, tds.TypeBitN:
		if len(b) < 2 || b[0] == 0 {
			return null
		}
		return valueToken(t, b[1:])
	case tds.TypeInt1, tds.TypeInt2, tds.TypeInt4, tds.TypeInt8, tds.TypeBit:
		return valueToken(t, b)
	case tds.TypeFlt4, tds.TypeFlt8, tds.TypeMoney, tds.TypeMoney4, tds.TypeDateTime, tds.TypeDateTim4:
		return typedToken(t, b)
	case tds.TypeGUID, tds.TypeFltN, tds.TypeMoneyN, tds.TypeDateTimN, tds.TypeDecimalN, tds.TypeNumericN, tds.TypeDecimal, tds.TypeNumeric,
		tds.TypeDateN, tds.TypeTimeN, tds.TypeDateTime2N, tds.TypeDateTimeOffset:
		if len(b) < 2 {
			return null
		}
		return valueToken(t, b[1:])
	case tds.TypeVariant:
		if len(b) <= 4 {
			return null
		}
		return variantToken(b[4:])
	case tds.TypeNVarChar, tds.TypeNChar, tds.TypeBigVarChar, tds.TypeBigChar, tds.TypeBigVarBinary, tds.TypeBigBinary:
		if len(b) < 2 {
			return token{}
		}
		if b[0] == 0xFF && b[1] == 0xFF {
			return null
		}
		return valueToken(t, b[2:])
	}
	return token{}
}

// valueToken makes a token from a value that can be written as a literal. It
// returns the zero token for others.
func valueToken(t tds.TypeInfo, b []byte) token {
	switch t.ID {
	case tds.TypeIntN, tds.TypeInt1, tds.TypeInt2, tds.TypeInt4, tds.TypeInt8:
		return integerToken(b)
	case tds.TypeGUID:
		return guidToken(b)
	case tds.TypeBitN, tds.TypeBit:
		if len(b) == 1 && b[0] <= 1 {
			return prefixedToken("bit", itoa(int64(b[0])))
		}
	case tds.TypeNVarChar, tds.TypeNChar, tds.TypeNText:
		return token{kind: tokString, unicode: true, origin: originOf(t, len(b)), text: append([]byte(nil), b[:len(b)&^1]...)}
	case tds.TypeBigVarChar, tds.TypeBigChar:
		for _, c := range b {
			if c >= 0x80 { // non-ASCII text depends on a code page, which is not looked up
				return token{}
			}
		}
		return token{kind: tokString, origin: originOf(t, len(b)), text: toUTF16(string(b))}
	case tds.TypeBigVarBinary, tds.TypeBigBinary:
		const hex = "0123456789ABCDEF"
		lit := []byte("0x")
		for _, c := range b[:min(len(b), maxContextBytes)] {
			lit = append(lit, hex[c>>4], hex[c&15])
		}
		return token{kind: tokBinary, origin: originOf(t, len(b)), text: toUTF16(string(lit)), incomplete: len(b) > maxContextBytes}
	}
	return typedToken(t, b)
}

// toUTF16 encodes s as UTF-16LE.
func toUTF16(s string) []byte { return tds.AppendUTF16(nil, s) }
