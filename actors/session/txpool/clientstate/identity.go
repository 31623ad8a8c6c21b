package clientstate

import (
	"time"

	"sluice.internal/sluice.git/analysis/statement"
)

// recordLoginValueReads records the login values and @@SPID that the named code has read before it was analyzed.
func (s *State) recordLoginValueReads(name string, m *statement.Module, now time.Time) {
	s.UsedLoginValues(m.LoginValues() | s.Lacks(m.SessionColumns()))
	switch {
	case !m.FetchesSPID():
	case s.raised.Has(statement.SPID):
		s.session.Pin(statement.SPID, raisedPin, name, now)
	case !s.KeepsSession():
		s.session.Pin(statement.SPID, "", name, now)
	}
}

// closeIfSPIDStored marks the backend for closing if a table may hold its @@SPID. Applications use such rows
// as locks, which count as held for as long as sysprocesses lists the session.
func (s *State) closeIfSPIDStored() {
	if s.PinnedBy(statement.SPID) {
		s.server.RequireClosing()
	}
}
