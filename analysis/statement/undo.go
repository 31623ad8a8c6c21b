package statement

// A statement that creates session state and a later statement that ends it cancel out, even if both
// are conditional:
//
//	IF @x = 1 BEGIN CREATE TABLE #t (a int) DROP TABLE #t END
//
// They do not cancel out if the first can run without the second. RETURN, GOTO, BREAK, CONTINUE,
// another condition, or an error inside TRY can cause that. (An error outside TRY shows in the
// response.) An event that can no longer be canceled is called loose.

// noteEarlyExit marks earlier events as loose if statement k may jump past their cleanup. RETURN and
// GOTO affect all events. BREAK and CONTINUE affect those of the innermost loop. noteEarlyExit also
// records whether k begins a loop.
func (sc *scope) noteEarlyExit(k keyword) {
	sc.nextBlockIsLoop = k == kwWhile
	switch {
	case k == kwReturn, k == kwGoto, sc.restOptional:
		sc.markNotUndoable(&sc.undoableFrom)
		sc.restOptional = false
	case k == kwBreak, k == kwContinue:
		from := &sc.undoableFrom
		for i := range sc.frames[:sc.frameCount] {
			if sc.frames[i].isLoopBody && sc.overflowFrames == 0 {
				from = &sc.frames[i].undoableFrom
			}
		}
		sc.markNotUndoable(from)
	}
}

// markNotUndoable marks r.v.events[*from:] as loose. It skips an event whose state cannot exist on
// this path, such as a lock that was refused. It then advances *from to the first skipped event, or
// past the last event.
func (sc *scope) markNotUndoable(from *int) {
	next := len(sc.v.events)
	for i := next - 1; i >= *from; i-- {
		if e := &sc.v.events[i]; !e.loose && sc.isKnownAbsent(e) {
			next = i
		} else {
			e.loose = true
		}
	}
	*from = next
}

// isKnownAbsent reports whether the state of event e cannot exist at the current statement. Either
// this branch runs only if sp_getapplock failed, or an enclosing TRY block has already ended the
// state.
func (f *flow) isKnownAbsent(e *event) bool {
	if e.lock == 0 && e.endedInTry == 0 {
		return false
	}
	for i := range f.frames[:f.frameCount] {
		if block := &f.frames[i]; block.try != 0 && block.try == e.endedInTry || block.test.refused(e) {
			return true
		}
	}
	return f.test.refused(e)
}

// endBlock records the END of a block.
func (sc *scope) endBlock(f *frame) {
	sc.lastTry, sc.lastTest = f.try, f.test
	for i := f.undoableFrom; f.isLoopBody && i < len(sc.v.events); i++ {
		if e := &sc.v.events[i]; e.reason.counted() && !sc.isKnownAbsent(e) {
			e.loose = true // one release after a loop does not undo the locks taken in it
		}
	}
}

// innerTry returns the number of the innermost TRY block that is open, 0 if none is.
func (f *flow) innerTry() int {
	for i := f.frameCount - 1; i >= 0; i-- {
		if f.frames[i].try != 0 {
			return f.frames[i].try
		}
	}
	return 0
}

// inTry reports whether an error here may be caught, so that the response does not show it.
func (f *flow) inTry() bool { return f.inEndedTry || f.overflowFrames > 0 || f.innerTry() != 0 }

// undo handles a conditional release e, such as a DROP TABLE inside an IF. It finds the earlier event
// that created the state, and cancels that event if the release always runs after it. It reports
// whether an event was canceled.
func (sc *scope) undo(e event) (undone bool) {
	for i := len(sc.v.events) - 1; i >= sc.oldestUndoable() && sc.overflowFrames == 0; i-- {
		m := &sc.v.events[i]
		made := m.kind == pinMade || m.kind == pinWithStatus
		if !made || m.loose || m.reason != e.reason || sc.isKnownAbsent(m) {
			continue
		}
		switch {
		case e.kind == pinsAllEnded:
			undone = closedByAll(m.name) && sc.conditionsHoldSince(i) && sc.undoAt(i) || undone
		case m.name == e.name || e.reason != AppLock && equalFold(m.name, e.name):
			return sc.conditionsHoldSince(i) && sc.undoAt(i)
		}
	}
	return undone
}

// oldestUndoable is the index of the oldest event that may still be undone.
func (sc *scope) oldestUndoable() int { return max(sc.undoableFrom, len(sc.v.events)-recentEvents) }

// conditionsHoldSince reports whether the current statement is certain to run if the state of
// r.v.events[at] exists. A branch that was entered after the event normally rules that out. Two kinds
// do not: a branch that tests that the event's lock was granted, and the CATCH of the TRY block that
// ends the state.
func (sc *scope) conditionsHoldSince(at int) bool {
	e := &sc.v.events[at]
	for i := range sc.frames[:sc.frameCount] {
		switch f := &sc.frames[i]; {
		case f.events <= at:
		case f.guarded && !f.test.granted(e), f.catch && (f.catches == 0 || f.catches != e.endedInTry):
			return false
		}
	}
	return !sc.guarded || sc.test.granted(e)
}

// undoAt cancels r.v.events[at] by adding a pinUndone event, and returns true.
//
// Inside TRY, an error could skip the release unnoticed. There undoAt only stores the block's number
// in the event, and returns false. The event is canceled later if the CATCH block also releases the
// state, or rethrows the error.
func (sc *scope) undoAt(at int) bool {
	m := &sc.v.events[at]
	m.endedInTry = sc.innerTry()
	if m.endedInTry != 0 {
		return false
	}
	m.loose = true
	e := event{kind: pinUndone, reason: m.reason, name: m.name, exact: true, inCurrentDB: m.inCurrentDB}
	sc.v.events = append(sc.v.events, e) // bypass sc.record, which may compact the events and change their indexes
	return true
}

// doThrow handles an unconditional THROW. In a CATCH block, it cancels the events whose state the TRY
// block releases. That is safe: if an error skips the release, THROW puts the error in the response,
// and the client stays pinned.
func (sc *scope) doThrow() {
	if sc.frameCount == 0 || sc.overflowFrames > 0 || sc.frames[sc.frameCount-1].catches == 0 {
		return
	}
	for i, from := len(sc.v.events)-1, sc.oldestUndoable(); i >= from; i-- {
		if e := &sc.v.events[i]; !e.loose && e.endedInTry == sc.frames[sc.frameCount-1].catches {
			sc.undoAt(i)
		}
	}
}
