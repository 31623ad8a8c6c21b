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
	nextTest       statusTest // condition of the next statement or block
	test           statusTest // condition of the current statement
	lastTest       statusTest // condition of the previous statement or block; used by ELSE
}

// noteLockStatusStored remembers the variable in EXEC @status = sp_getapplock. It also numbers the
// call's event, so that a following IF can refer to the lock. That event must be the last one in
// r.v.events.
func (r *reader) noteLockStatusStored() {
	if r.stmt == kwExec && assignmentPrefixLen(r.toks[:r.n]) == 2 && !r.guarded {
		r.statusVariable, r.statusLock = r.toks[0].value(), r.statements+1
		r.v.events[len(r.v.events)-1].lock = r.statusLock
	}
}

// followsLock reports whether the statement comes right after EXEC @status = sp_getapplock.
func (r *reader) followsLock() bool { return r.statusLock != 0 && r.statusLock == r.statements }

// readLockStatusTest sets r.nextTest if the current IF tests the status of the preceding
// sp_getapplock, as in IF @status < 0.
func (r *reader) readLockStatusTest() {
	toks := r.toks[:r.n]
	if len(toks) > 2 && toks[0].is('(') && skipGroup(toks) == len(toks) {
		toks = parenContents(toks)
	}
	if !r.followsLock() || r.truncated || len(toks) < 3 || !equalFold(toks[0].value(), r.statusVariable) {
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
		r.nextTest = statusTest{lock: r.statusLock}
	case ">=0", ">-1", "IN(0,1)":
		r.nextTest = statusTest{lock: r.statusLock, impliesGranted: true}
	}
}
