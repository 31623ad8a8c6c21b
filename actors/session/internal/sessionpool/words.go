package sessionpool

import (
	"bytes"
	"encoding/binary"
	"sync/atomic"

	"sluice.internal/sluice.git/actors/session/packets"
	"sluice.internal/sluice.git/analysis/utf16word"
	"sluice.internal/sluice.git/tds"
)

// stateWordScanner scans the requests of session pooling, which are not parsed, for words that
// indicate session state. A false match costs only time.
type stateWordScanner struct {
	found atomic.Uint32                                      // a set of the constants below
	last  [2*max(len(contextName), len(insertName)) - 1]byte // the end of the previous payload, for a word that spans two packets
	n     uint8
}

const (
	// foundContext means that the client may have set session context keys, IDENTITY_INSERT or a
	// PostgreSQL setting, which some servers keep across a reset.
	foundContext = 1 << iota
	// foundState means that the client may have created a temporary table or taken an application
	// lock since its last reset. A drain then waits for the client.
	foundState
	// foundSPID means that the current request contains @@SPID.
	foundSPID
	// foundStoredSPID means that the client has stored its @@SPID, so its backend must not be reused; see identityWatch.
	foundStoredSPID
	// foundXactAbort means that the client may have turned XACT_ABORT on.
	foundXactAbort
	// foundCommitMode means that the current request may set IMPLICIT_TRANSACTIONS.
	foundCommitMode
	// foundHostID and foundSessionView mean that the current request contains HOST_ID(, or a name such as sysprocesses.
	foundHostID
	foundSessionView
	// foundDefinition means that the client may have put one of those words into stored code.
	foundDefinition
	// foundContextSet means that the client may have called sp_set_session_context, and foundReset that it has reset
	// its session at least once.
	foundContextSet
	foundReset

	foundIdentityWords = foundHostID | foundSessionView
)

func (w *stateWordScanner) has(what uint32) bool { return w.found.Load()&what != 0 }

// forbidsReuse reports whether the backend must be closed when its client leaves, instead of being reset.
//
// Microsoft documents that SESSION_CONTEXT can return wrong results in a parallel plan after a reset. A client that resets
// its own session has that risk on a direct connection too. For any other, only the pool would cause it.
func (w *stateWordScanner) forbidsReuse() bool {
	return w.has(foundStoredSPID) || w.has(foundContextSet) && !w.has(foundReset)
}

// scan searches for the first underscore of each of these names.
const (
	contextName   = "session_context"
	setterName    = "set_session_con" // part of sp_set_session_context that fits in stateWordScanner.last
	resetName     = "reset_connectio" // the same for sp_reset_connection
	insertName    = "identity_insert"
	settingName   = "set_config"
	configureName = "babelfish_conf" // part of sp_babelfish_configure that fits in stateWordScanner.last
	lockName      = "sp_getapplock"
	abortName     = "xact_abort"
	implicitName  = "implicit_tran"
	defaultsName  = "ansi_defaults"
)

// begin prepares the scanner for a new request. If the request carries a reset, begin clears
// foundState but keeps foundContext.
func (w *stateWordScanner) begin(status tds.Status) {
	if w.has(foundSPID | foundIdentityWords | foundCommitMode) {
		w.found.And(^uint32(foundSPID | foundIdentityWords | foundCommitMode))
	}
	w.n = 0
	if status&(tds.StatusReset|tds.StatusResetSkipTran) != 0 {
		w.found.And(^uint32(foundState))
		w.found.Or(foundReset)
	}
}

// scanPackets scans whole packets of a request.
func (w *stateWordScanner) scanPackets(packets []byte) {
	for len(packets) >= tds.HeaderSize {
		n := int(binary.BigEndian.Uint16(packets[2:]))
		w.scanPayload(packets[tds.HeaderSize:n])
		packets = packets[n:]
	}
}

func (w *stateWordScanner) scanPayload(b []byte) {
	if w.n > 0 {
		var seam [2 * len(w.last)]byte
		n := copy(seam[:], w.last[:w.n])
		n += copy(seam[n:], b[:min(len(b), len(w.last))])
		w.scan(seam[:n])
	}
	w.scan(b)
	w.n = uint8(packets.KeepLast(w.last[:], int(w.n), b))
}

func (w *stateWordScanner) scan(b []byte) {
	for at := index(b, '_', 0); at >= 0; at = index(b, '_', at+1) {
		if hasName(b, at, contextName, len("session")) || hasName(b, at, insertName, len("identity")) ||
			hasName(b, at, settingName, len("set")) || hasName(b, at, configureName, len("babelfish")) {
			w.found.Or(foundContext)
		} else if hasName(b, at, setterName, len("set")) {
			w.found.Or(foundContextSet)
		} else if hasName(b, at, resetName, len("reset")) {
			w.found.Or(foundReset)
		} else if hasName(b, at, lockName, len("sp")) {
			w.found.Or(foundState)
		} else if hasName(b, at, abortName, len("xact")) {
			if !hasName(b, at, abortName+" off", len("xact")) { // some drivers send that at login
				w.found.Or(foundXactAbort)
			}
		} else if hasName(b, at, implicitName, len("implicit")) || hasName(b, at, defaultsName, len("ansi")) {
			w.found.Or(foundCommitMode)
		} else if hasName(b, at, "host_id(", len("host")) || hasName(b, at, "host_id (", len("host")) {
			w.found.Or(foundHostID)
		} else if hasName(b, at, "sp_who", len("sp")) || hasName(b, at, "exec_sessions", len("exec")) || hasName(b, at, "exec_connection", len("exec")) {
			w.found.Or(foundSessionView)
		}
	}
	for _, y := range [...]byte{'y', 'Y'} { // the rarest letter of the name
		for at := index(b, y, 0); at >= 0; at = index(b, y, at+1) {
			if hasName(b, at, "sysprocesses", len("s")) {
				w.found.Or(foundSessionView)
			}
		}
	}
	for at := index(b, '@', 0); at >= 0; at = index(b, '@', at+1) {
		if utf16word.HasPrefix(b[at:], "@@spid") {
			w.found.Or(foundSPID)
		}
	}
	for at := index(b, '#', 0); at >= 0 && !w.has(foundState); at = index(b, '#', at+1) {
		if at+3 < len(b) && b[at+1] == 0 && (b[at+2] > ' ' || b[at+3] != 0) { // a name follows, in UTF-16
			w.found.Or(foundState)
		}
	}
}

// index returns the position of the first c in b[from:], or -1.
func index(b []byte, c byte, from int) int {
	if i := bytes.IndexByte(b[from:], c); i >= 0 {
		return from + i
	}
	return -1
}

// hasName reports whether b contains name, aligned so that name[mark] falls on b[at]. It ignores
// case, and accepts one or two bytes per letter.
func hasName(b []byte, at int, name string, mark int) bool {
	if from := at - 2*mark; from >= 0 && utf16word.HasPrefix(b[from:], name) {
		return true
	}
	from := at - mark
	return from >= 0 && from+len(name) <= len(b) && bytes.EqualFold(b[from:from+len(name)], []byte(name))
}
