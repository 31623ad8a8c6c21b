package tsql

import "slices"

// boundState is a set of the kinds of state that exist only in one session, and that a pool cannot
// restore in another.
type boundState uint32

const (
	boundTempTable boundState = 1 << iota
	boundGlobalTemp
	boundCursor
	boundAppLock
	boundOpenKey
	boundIdentityInsert
	boundImpersonation
)

var boundStateNames = []string{"temp_table", "global_temp", "cursor", "app_lock", "open_key", "identity_insert", "execute_as"}

// boundState returns the session's state between requests. It leaves out application locks, which
// the engine keeps.
func (s *Session) boundState() (b boundState) {
	add := func(kind boundState, has bool) {
		if has {
			b |= kind
		}
	}
	add(boundTempTable, slices.ContainsFunc(s.temps, func(t tempTable) bool { return t.level == 0 }))
	add(boundGlobalTemp, slices.ContainsFunc(s.globals, func(t *table) bool { return s.eng.cat.get(s.eng.tempdb, "dbo", t.name) == any(t) }))
	add(boundCursor, len(s.cursors)+len(s.declared) > 0)
	add(boundOpenKey, len(s.openKeys) > 0)
	add(boundIdentityInsert, s.opts.identityID != 0)
	add(boundImpersonation, len(s.impersonations) > 0)
	return b
}

// BoundState lists the kinds of state that a session had after its last request, and that cannot be
// restored in another session: temp_table, global_temp, cursor, app_lock (if the session owns it),
// open_key, identity_insert and execute_as. The list is empty if there is no such session.
func (e *Engine) BoundState(spid int) (kinds []string) {
	s := e.sessionWithID(spid)
	if s == nil {
		return nil
	}
	b := boundState(s.bound.Load())
	if e.locks.hasSessionLock(s) {
		b |= boundAppLock
	}
	for i, name := range boundStateNames {
		if b&(1<<i) != 0 {
			kinds = append(kinds, name)
		}
	}
	return kinds
}

func (e *Engine) sessionWithID(spid int) *Session {
	e.mu.Lock()
	defer e.mu.Unlock()
	for s := range e.sessions {
		if s.spid == spid {
			return s
		}
	}
	return nil
}
