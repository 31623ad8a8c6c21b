package tsql

import (
	"encoding/binary"
	"slices"
)

// State is a part of a session's state as session recovery reports it (MS-TDS 2.2.7.21). The
// IDs and layouts of the recoverable states are SQL Server's, as far as drivers know them.
type State struct {
	ID          byte
	Value       []byte
	Recoverable bool
}

// State IDs.
const (
	stateOptions       = 0
	stateDates         = 2
	stateDeadlock      = 4
	stateTimeout       = 5
	stateIsolation     = 7
	stateUnrecoverable = 8 // state that cannot be restored on a new connection
	stateTextSize      = 9
	stateContext       = 11
)

var stateFlags = map[string]uint32{
	"ARITHIGNORE": 0x2, "NOCOUNT": 0x4, "XACT_ABORT": 0x10, "NUMERIC_ROUNDABORT": 0x800, "ARITHABORT": 0x1000, "ANSI_PADDING": 0x2000,
	"ANSI_NULL_DFLT_ON": 0x4000, "CONCAT_NULL_YIELDS_NULL": 0x10000, "QUOTED_IDENTIFIER": 0x800000, "CURSOR_CLOSE_ON_COMMIT": 0x2000000,
	"ANSI_NULLS": 0x4000000, "ANSI_WARNINGS": 0x10000000,
}

// States returns the session's state in parts, ordered by ID. Handles of prepared statements
// are not reported, because drivers discard them when the connection is lost.
func (s *Session) States() []State {
	le := binary.LittleEndian
	o := &s.opts
	var on, all uint32
	for name, bit := range stateFlags {
		if all |= bit; o.on(name) {
			on |= bit
		}
	}
	implicit := byte(0)
	if o.on("IMPLICIT_TRANSACTIONS") {
		implicit = 2
	}
	bound := byte(0)
	if s.tran.count > 0 {
		bound |= 1
	}
	if s.boundState()&(boundTempTable|boundGlobalTemp) != 0 {
		bound |= 2
	}
	if s.eng.locks.hasSessionLock(s) {
		bound |= 4
	}
	if o.identityID != 0 {
		bound |= 8
	}
	if len(s.cursors) > 0 {
		bound |= 16
	}
	return []State{
		{stateOptions, append(le.AppendUint32(le.AppendUint32(nil, on), all), implicit), true},
		{stateDates, []byte{byte(o.dateFirst), byte(slices.Index(dateOrders, o.dateFormat) + 1)}, true},
		{stateDeadlock, []byte{byte(int8(o.deadlock))}, true},
		{stateTimeout, le.AppendUint32(nil, uint32(int32(o.lockTimeout))), true},
		{stateIsolation, []byte{o.isolation}, true},
		{stateUnrecoverable, []byte{bound}, bound == 0},
		{stateTextSize, le.AppendUint32(nil, uint32(int32(o.textSize))), true},
		{stateContext, s.context, true},
	}
}

var dateOrders = []string{"mdy", "dmy", "ymd", "ydm", "myd", "dym"}

// hasSessionLock reports whether a session holds a session-owned lock.
func (l *appLocks) hasSessionLock(s *Session) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, held := range l.held {
		if slices.ContainsFunc(held, func(h *appLock) bool { return h.s == s && h.owner != "TRANSACTION" }) {
			return true
		}
	}
	return false
}
