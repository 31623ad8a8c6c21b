package statement

import "slices"

// sessionInfoReads is a set of the session's properties that code reads without being pinned: login values,
// a @@SPID that it returns to the client, and the rows of other sessions. Texts caches its low 24 bits.
type sessionInfoReads uint32

const (
	// functionValuesMask holds the LoginValues that are read through functions, such as HOST_NAME().
	functionValuesMask sessionInfoReads = 1<<columnShift - 1
	// columnShift is the bit offset of the LoginValues that are read from the session's row of a system view.
	columnShift = 4

	fetchesSPID sessionInfoReads = 1 << (2 * columnShift)

	// otherSessionsShift is the bit offset of OtherSessions, and listedShift that of the LoginValues in such a list.
	otherSessionsShift = 12
	listedShift        = 20
)

func (i sessionInfoReads) viaFunctions() LoginValues { return LoginValues(i & functionValuesMask) }

func (i sessionInfoReads) viaColumns() LoginValues { return (i >> columnShift).viaFunctions() }

func columnReads(values LoginValues) sessionInfoReads { return sessionInfoReads(values) << columnShift }

// causesPin reports whether j pins a client for these reads.
func (i sessionInfoReads) causesPin(j *Judge) bool {
	return i&fetchesSPID != 0 && (j.PinsFetchedSPID || j.GuardsFetchedSPID)
}

// noteSessionInfoReads records what the text, or stored code that it runs, reads.
func (sc *scope) noteSessionInfoReads(reads sessionInfoReads) {
	if reads&fetchesSPID != 0 && sc.inCatch() { // an error handler reports the number as a diagnostic
		reads &^= fetchesSPID
	}
	sc.v.sessionInfo |= reads
	if reads.causesPin(&sc.j) {
		sc.pinForFetch(false)
	}
}

// pinForFetch pins the client for a @@SPID that it gets. ownText means that the request's own text returns it.
func (sc *scope) pinForFetch(ownText bool) {
	name := fetchInCodePin
	switch {
	case sc.j.PinsFetchedSPID:
		name = "pins.raise"
	case ownText:
		name = fetchPin
	}
	sc.record(event{kind: pinMade, reason: SPID, name: name})
}

// SessionColumns returns the login values that the request, or code that it runs, reads from its own
// session's row of a system view. LoginValues does not include them.
func (v *Verdict) SessionColumns() LoginValues { return v.sessionInfo.viaColumns() }

// SessionColumns is like Verdict.SessionColumns.
func (m *Module) SessionColumns() LoginValues { return m.sessionInfo.viaColumns() }

// dropTriggerLoginTimePin removes the pin for the login time if the header of the module's definition is a
// trigger's. Audit triggers log that time, but the client never learns it.
func (m *Module) dropTriggerLoginTimePin(header []byte) {
	for s := NewScanner(header); len(m.changes) > 0 && s.Next(); {
		if s.tok.kw == kwTrigger {
			m.changes = slices.DeleteFunc(m.changes, func(c change) bool { return c.stateKey == stateKey{SPID, loginTimePin} })
			return
		}
	}
}

// FetchesSPID reports whether the request, or code that it runs, returns its session ID to the client,
// as SELECT @@SPID does. That pins only with Judge.PinsFetchedSPID or Judge.GuardsFetchedSPID.
func (v *Verdict) FetchesSPID() bool { return v.sessionInfo&fetchesSPID != 0 }

// FetchesSPID reports whether the module, or code that it runs, returns its session ID to the client.
func (m *Module) FetchesSPID() bool { return m.sessionInfo&fetchesSPID != 0 }
