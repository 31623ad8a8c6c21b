package tsql

import "time"

// lockWait is a session's wait for a lock.
type lockWait struct {
	waitType string
	resource string // may be empty
	since    time.Time
	blocker  func() *Session // the lock's current owner; nil if it has just been released
}

// beginWait shows a wait in the system views, until its result is called.
func (s *Session) beginWait(waitType, resource string, blocker func() *Session) (end func()) {
	s.eng.lockWaits.Store(s.spid, lockWait{waitType, resource, time.Now(), blocker})
	return func() { s.eng.lockWaits.Delete(s.spid) }
}

// waitColumns returns a session's blocking_session_id, wait type and milliseconds of waiting, or nil if it is not blocked.
func (e *Engine) waitColumns(spid int) []Value {
	found, _ := e.lockWaits.Load(spid)
	w, waiting := found.(lockWait)
	if !waiting {
		return nil
	}
	return w.columns()
}

func (w lockWait) columns() []Value {
	blocker := w.blocker()
	if blocker == nil {
		return nil
	}
	return []Value{int64(blocker.spid), w.waitType, time.Since(w.since).Milliseconds()}
}

func waitingTaskRows(s *Session) (rows [][]Value) {
	for spid, w := range s.eng.lockWaits.Range {
		if wait := w.(lockWait).columns(); wait != nil {
			rows = append(rows, append([]Value{int64(spid.(int)), w.(lockWait).resource}, wait...))
		}
	}
	return rows
}
