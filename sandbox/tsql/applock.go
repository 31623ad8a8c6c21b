package tsql

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"
)

// appLocks are the locks of sp_getapplock. The zero value is ready to use.
type appLocks struct {
	mu   sync.Mutex
	held map[string][]*appLock
	wake chan struct{} // closed and replaced at every release
}

type appLock struct {
	s     *Session
	mode  string
	owner string // Session or Transaction
	count int
}

// lockConflicts maps each lock mode to the modes that conflict with it.
var lockConflicts = map[string]string{
	"SHARED": "EXCLUSIVE INTENTEXCLUSIVE", "UPDATE": "UPDATE EXCLUSIVE INTENTEXCLUSIVE",
	"INTENTSHARED": "EXCLUSIVE", "INTENTEXCLUSIVE": "SHARED UPDATE EXCLUSIVE",
	"EXCLUSIVE": "SHARED UPDATE INTENTSHARED INTENTEXCLUSIVE EXCLUSIVE",
}

var lockWaitTypes = map[string]string{"SHARED": "LCK_M_S", "UPDATE": "LCK_M_U", "INTENTSHARED": "LCK_M_IS", "INTENTEXCLUSIVE": "LCK_M_IX", "EXCLUSIVE": "LCK_M_X"}

// acquire takes a lock, and returns the code of sp_getapplock: 0 if granted
// immediately, 1 if granted after waiting, -1 on a timeout.
func (l *appLocks) acquire(ctx context.Context, s *Session, key, mode, owner string, timeout time.Duration) (int64, error) {
	var expired <-chan time.Time
	if timeout >= 0 {
		t := time.NewTimer(timeout)
		defer t.Stop()
		expired = t.C
	}
	waited := int64(0)
	for {
		wake, ok := l.try(s, key, mode, owner)
		if ok {
			return waited, nil
		}
		if timeout == 0 {
			return -1, nil
		}
		if waited == 0 {
			defer s.beginWait(lockWaitTypes[mode], "", func() *Session {
				l.mu.Lock()
				defer l.mu.Unlock()
				return l.blocker(s, key, mode)
			})()
		}
		waited = 1
		select {
		case <-wake:
		case <-expired:
			return -1, nil
		case <-ctx.Done():
			return -2, ctx.Err()
		}
	}
}

func (l *appLocks) try(s *Session, key, mode, owner string) (<-chan struct{}, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.held == nil {
		l.held, l.wake = map[string][]*appLock{}, make(chan struct{})
	}
	if l.blocker(s, key, mode) != nil {
		return l.wake, false
	}
	for _, h := range l.held[key] {
		if h.s == s && h.mode == mode && h.owner == owner {
			h.count++
			return nil, true
		}
	}
	l.held[key] = append(l.held[key], &appLock{s: s, mode: mode, owner: owner, count: 1})
	return nil, true
}

// blocker returns another session whose lock conflicts with mode, or nil; l.mu is held.
func (l *appLocks) blocker(s *Session, key, mode string) *Session {
	for _, h := range l.held[key] {
		if h.s != s && slices.Contains(strings.Fields(lockConflicts[mode]), h.mode) {
			return h.s
		}
	}
	return nil
}

// mode is the strongest mode in which the session holds a lock, or NoLock.
func (l *appLocks) mode(s *Session, key, owner string) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	best := "NoLock"
	for _, h := range l.held[key] {
		if h.s == s && h.owner == owner {
			if name := lockNames[h.mode]; best == "NoLock" || h.mode == "EXCLUSIVE" {
				best = name
			}
		}
	}
	return best
}

var lockNames = map[string]string{"SHARED": "Shared", "UPDATE": "Update", "INTENTSHARED": "IntentShared", "INTENTEXCLUSIVE": "IntentExclusive", "EXCLUSIVE": "Exclusive"}

// release undoes one acquisition of a lock. It returns false if the session does not hold it.
func (l *appLocks) release(s *Session, key, owner string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, h := range l.held[key] {
		if h.s == s && h.owner == owner {
			if h.count--; h.count == 0 {
				l.drop(func(k string, x *appLock) bool { return x == h })
			}
			return true
		}
	}
	return false
}

// drop removes locks and wakes the waiters; l.mu is held.
func (l *appLocks) drop(gone func(key string, h *appLock) bool) {
	n := 0
	for key, list := range l.held {
		keep := list[:0]
		for _, h := range list {
			if gone(key, h) {
				n++
				continue
			}
			keep = append(keep, h)
		}
		clear(list[len(keep):])
		if len(keep) == 0 {
			delete(l.held, key)
		} else {
			l.held[key] = keep
		}
	}
	if n > 0 {
		close(l.wake)
		l.wake = make(chan struct{})
	}
}

func (l *appLocks) releaseSession(s *Session) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.drop(func(_ string, h *appLock) bool { return h.s == s })
}

func (l *appLocks) releaseTransaction(s *Session) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.drop(func(_ string, h *appLock) bool { return h.s == s && h.owner == "TRANSACTION" })
}

func lockFuncs(m map[string]scalarFunc) {
	m["APPLOCK_TEST"] = scalarFunc{4, 4, "n", fixed(tInt), false, false, false, func(x *ectx, v []Value, _ []typ) (Value, error) {
		l := &x.s.eng.locks
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.blocker(x.s, x.s.db.name+"\x00"+str(v[1]), strings.ToUpper(str(v[2]))) == nil {
			return int64(1), nil
		}
		return int64(0), nil
	}}
	m["APPLOCK_MODE"] = scalarFunc{3, 3, "n", fixed(nvarchar(32)), false, false, false, func(x *ectx, v []Value, _ []typ) (Value, error) {
		return x.s.eng.locks.mode(x.s, x.s.db.name+"\x00"+str(v[1]), strings.ToUpper(str(v[2]))), nil
	}}
}
