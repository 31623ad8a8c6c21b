package tsql

import (
	"slices"
	"sync"
)

// lockMode is the mode of a lock under Options.RowLocks, as the wait types LCK_M_* spell it.
type lockMode string

const (
	modeStability lockMode = "SCH_S" // conflicts only with modeSchema; it also serves as the intent lock
	modeShared    lockMode = "S"
	modeUpdate    lockMode = "U"
	modeExclusive lockMode = "X"
	modeSchema    lockMode = "SCH_M"
)

// rowLock is a lock on a table, or a request for one.
type rowLock struct {
	owner *Session
	table lockedObject
	key   string // empty: all rows
	mode  lockMode
}

func (l rowLock) conflicts(o rowLock) bool {
	switch {
	case l.owner == o.owner || l.table != o.table:
		return false
	case l.mode == modeSchema || o.mode == modeSchema:
		return true
	case l.mode == modeStability || o.mode == modeStability || l.key != o.key && l.key != "" && o.key != "":
		return false
	}
	return l.mode == modeExclusive || o.mode == modeExclusive || l.mode == modeUpdate && o.mode == modeUpdate
}

// lockRequest is a rowLock in the queue.
type lockRequest struct {
	rowLock
	keep    bool // otherwise the lock is released as soon as it is granted
	granted chan struct{}
}

// lockTable grants locks first in, first out.
type lockTable struct {
	mu      sync.Mutex
	held    []rowLock
	waiting []*lockRequest
}

// request grants a lock and returns nil, or returns its place in the queue.
func (t *lockTable) request(l rowLock, keep bool) *lockRequest {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.firstConflict(l, t.waiting) == nil {
		t.grant(l, keep)
		return nil
	}
	r := &lockRequest{l, keep, make(chan struct{})}
	t.waiting = append(t.waiting, r)
	return r
}

func (t *lockTable) grant(l rowLock, keep bool) {
	if keep && !slices.Contains(t.held, l) {
		t.held = append(t.held, l)
	}
}

// firstConflict returns the session for which l must wait: a holder, or else one of the earlier requests. A session
// passes the whole queue if one of those waits for it, as a conversion does on SQL Server.
func (t *lockTable) firstConflict(l rowLock, earlier []*lockRequest) *Session {
	if at := slices.IndexFunc(t.held, l.conflicts); at >= 0 {
		return t.held[at].owner
	}
	var first *Session
	for _, r := range earlier {
		if slices.ContainsFunc(t.held, func(h rowLock) bool { return h.owner == l.owner && h.conflicts(r.rowLock) }) {
			return nil
		}
		if first == nil && l.conflicts(r.rowLock) {
			first = r.owner
		}
	}
	return first
}

// blocker returns the session for which a request waits, or nil if the wait has ended.
func (t *lockTable) blocker(r *lockRequest) *Session {
	t.mu.Lock()
	defer t.mu.Unlock()
	at := slices.Index(t.waiting, r)
	if at < 0 {
		return nil
	}
	return t.firstConflict(r.rowLock, t.waiting[:at])
}

// withdraw removes a request from the queue. If it has just been granted, its owner keeps the lock.
func (t *lockTable) withdraw(r *lockRequest) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.waiting = slices.DeleteFunc(t.waiting, func(o *lockRequest) bool { return o == r })
	t.grantWaiting()
}

// count returns the number of a session's locks.
func (t *lockTable) count(owner *Session) (n int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, l := range t.held {
		if l.owner == owner {
			n++
		}
	}
	return n
}

// release releases a session's locks, apart from the oldest ones that it keeps.
func (t *lockTable) release(owner *Session, keep int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.held = slices.DeleteFunc(t.held, func(l rowLock) bool {
		if l.owner == owner {
			keep--
		}
		return l.owner == owner && keep < 0
	})
	t.grantWaiting()
}

func (t *lockTable) grantWaiting() {
	var still []*lockRequest
	for _, r := range t.waiting {
		if t.firstConflict(r.rowLock, still) != nil {
			still = append(still, r)
			continue
		}
		t.grant(r.rowLock, r.keep)
		close(r.granted)
	}
	t.waiting = still
}
