package statement

import "strings"

// statusTest records what a condition implies about the return status of
// sp_getapplock. A negative status means that the lock was not granted.
type statusTest struct {
	lock           int // event.lock of the sp_getapplock call; 0 if the condition tests something else
	impliesGranted bool
}

func (t statusTest) granted(e *event) bool {
	return t.lock != 0 && t.lock == e.lock && t.impliesGranted
}

func (t statusTest) refused(e *event) bool {
	return t.lock != 0 && t.lock == e.lock && !t.impliesGranted
}

// lockStatus recognizes code that checks whether it got an application lock:
//
//	EXEC @status = sp_getapplock ...
//	IF @status < 0 RETURN
//
// It remembers the variable of the last such call, and what the IF implies for each branch. The IF
// must directly follow the call.
type lockStatus struct {
	statusVariable string
	statusLock     int
}

// noteLockStatusStored remembers the variable in EXEC @status = sp_getapplock. It also numbers the
// call's event, so that a following IF can refer to the lock. That event must be the last one in
// r.v.events.
func (p *lockStatus) noteLockStatusStored(sc *scope) {
	if sc.stmt == kwExec && assignmentPrefixLen(sc.toks[:sc.n]) == 2 && !sc.guarded {
		p.statusVariable, p.statusLock = sc.toks[0].value(), sc.statements+1
		sc.v.events[len(sc.v.events)-1].lock = p.statusLock
	}
}

// followsLock reports whether the statement comes right after EXEC @status = sp_getapplock.
func (p *lockStatus) followsLock(sc *scope) bool {
	return p.statusLock != 0 && p.statusLock == sc.statements
}

// readLockStatusTest sets r.nextTest if the current IF tests the status of the preceding
// sp_getapplock, as in IF @status < 0.
func (p *lockStatus) readLockStatusTest(sc *scope) {
	toks := sc.toks[:sc.n]
	if len(toks) > 2 && toks[0].is('(') && skipGroup(toks) == len(toks) {
		toks = parenContents(toks)
	}
	if !p.followsLock(sc) || sc.truncated || len(toks) < 3 || !equalFold(toks[0].value(), p.statusVariable) {
		return
	}
	var condition strings.Builder
	for _, t := range toks[1:] {
		if t.kind == tokPunct {
			condition.WriteByte(t.punct)
		} else {
			condition.WriteString(strings.ToUpper(t.value()))
		}
	}
	switch condition.String() {
	case "<0", "<=-1", "NOTIN(0,1)":
		sc.nextTest = statusTest{lock: p.statusLock}
	case ">=0", ">-1", "IN(0,1)":
		sc.nextTest = statusTest{lock: p.statusLock, impliesGranted: true}
	}
}
