package clientstate

import (
	"time"

	"sluice.internal/sluice.git/actors/session/internal/txpool/loginvalues"
	"sluice.internal/sluice.git/actors/statement"
)

const sharedColumnsWarning = "a system view returned the login values of a shared connection; call HOST_NAME(), APP_NAME() or HOST_ID() instead, or set pool.match_host_name and pool.match_app_name"

// warnOfSessionColumns warns, once per pool key and value, if the client has read another client's
// login value from a view such as sysprocesses. Unlike UsedLoginValues, it has no effect on later requests.
func (s *State) warnOfSessionColumns(read statement.LoginValues) {
	l, wrong := s.login, s.Lacks(read)
	if wrong != 0 && wrong&^l.Policy.Habits.columnWarnings.Add(loginvalues.Group(&l.Key), wrong) != 0 {
		l.Policy.Warn(sharedColumnsWarning, &l.Key)
	}
}

// recordLoginValueReads records the login values and @@SPID that the named code has read before it was analyzed.
func (s *State) recordLoginValueReads(name string, m *statement.Module, now time.Time) {
	s.UsedLoginValues(m.LoginValues())
	s.warnOfSessionColumns(m.SessionColumns())
	if m.FetchesSPID() && s.raised.Has(statement.SPID) {
		s.session.Pin(statement.SPID, raisedPin, name, now)
	}
}

// closeIfSPIDStored marks the backend for closing if a table may hold its @@SPID. Applications use such rows
// as locks, which count as held for as long as sysprocesses lists the session.
func (s *State) closeIfSPIDStored() {
	if s.PinnedBy(statement.SPID) {
		s.server.RequireClosing()
	}
}
