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

// lockStatus tracks the variable that received the return status of the last sp_getapplock,
// so that an IF directly after the call can be recognized as a test of that status.
type lockStatus struct {
	statusVariable string
	statusLock     int
	nextTest       statusTest // condition of the next statement or block
	test           statusTest // condition of the current statement
	lastTest       statusTest // condition of the previous statement or block; used by ELSE
}

// noteLockStatusStored records that EXEC @status = sp_getapplock has stored its return status
// in a variable. The call's event must be the most recent event.
func (r *reader) noteLockStatusStored() {
	if r.stmt == kwExec && assignmentPrefixLen(r.toks[:r.n]) == 2 && !r.guarded {
		r.statusVariable, r.statusLock = r.toks[0].value(), r.statements+1
		r.v.events[len(r.v.events)-1].lock = r.statusLock
	}
}

// followsLock reports whether the statement comes right after EXEC @status = sp_getapplock.
func (r *reader) followsLock() bool { return r.statusLock != 0 && r.statusLock == r.statements }

// readLockStatusTest reads the condition of an IF.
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
