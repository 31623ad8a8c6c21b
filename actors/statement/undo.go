package statement

// If a text creates session state and later ends it, the two statements cancel out, even if neither
// is certain to run. The exception is when execution can skip the second statement after running the
// first: through RETURN, GOTO, BREAK, CONTINUE, a condition, or an error inside TRY. (An error
// outside TRY shows in the response.) An event that can no longer be canceled out is called loose.

// noteEarlyExit handles statements that may skip later statements.
func (r *reader) noteEarlyExit(k keyword) {
	r.nextBlockIsLoop = k == kwWhile
	switch {
	case k == kwReturn, k == kwGoto, r.restOptional:
		r.markNotUndoable(&r.undoableFrom)
		r.restOptional = false
	case k == kwBreak, k == kwContinue:
		from := &r.undoableFrom
		for i := range r.frames[:r.frameCount] {
			if r.frames[i].isLoopBody && r.overflowFrames == 0 {
				from = &r.frames[i].undoableFrom
			}
		}
		r.markNotUndoable(from)
	}
}

// markNotUndoable marks the events from index *from as no longer undoable, and advances the index. It skips
// state that does not exist on this path.
func (r *reader) markNotUndoable(from *int) {
	next := len(r.v.events)
	for i := next - 1; i >= *from; i-- {
		if e := &r.v.events[i]; !e.loose && r.isKnownAbsent(e) {
			next = i
		} else {
			e.loose = true
		}
	}
	*from = next
}

// isKnownAbsent reports whether the state that an event created is known not to exist at this point.
func (r *reader) isKnownAbsent(e *event) bool {
	if e.lock == 0 && e.endedInTry == 0 {
		return false
	}
	for i := range r.frames[:r.frameCount] {
		if f := &r.frames[i]; f.try != 0 && f.try == e.endedInTry || f.test.refused(e) {
			return true
		}
	}
	return r.test.refused(e)
}

// endBlock records the END of a block.
func (r *reader) endBlock(f *frame) {
	r.lastTry, r.lastTest = f.try, f.test
	for i := f.undoableFrom; f.isLoopBody && i < len(r.v.events); i++ {
		if e := &r.v.events[i]; e.reason.counted() && !r.isKnownAbsent(e) {
			e.loose = true // one release after a loop does not undo the locks taken in it
		}
	}
}

// innerTry returns the number of the innermost TRY block that is open, 0 if none is.
func (r *reader) innerTry() int {
	for i := r.frameCount - 1; i >= 0; i-- {
		if r.frames[i].try != 0 {
			return r.frames[i].try
		}
	}
	return 0
}

// inTry reports whether an error here may be caught, so that the response does not show it.
func (r *reader) inTry() bool { return r.inEndedTry || r.overflowFrames > 0 || r.innerTry() != 0 }

// undo cancels the earlier event that created the state which e ends, if every path from that event
// reaches the current statement. It returns false if the pin does not end yet.
func (r *reader) undo(e event) (undone bool) {
	for i := len(r.v.events) - 1; i >= r.oldestUndoable() && r.overflowFrames == 0; i-- {
		m := &r.v.events[i]
		made := m.kind == pinMade || m.kind == pinWithStatus
		if !made || m.loose || m.reason != e.reason || r.isKnownAbsent(m) {
			continue
		}
		switch {
		case e.kind == pinsAllEnded:
			undone = closedByAll(m.name) && r.conditionsHoldSince(i) && r.undoAt(i) || undone
		case equalFold(m.name, e.name):
			return r.conditionsHoldSince(i) && r.undoAt(i)
		}
	}
	return undone
}

// oldestUndoable is the index of the oldest event that may still be undone.
func (r *reader) oldestUndoable() int { return max(r.undoableFrom, len(r.v.events)-recentEvents) }

// conditionsHoldSince checks the branches that were entered after the event at the given index. It
// reports whether they are all certain to be taken if the event's state exists.
func (r *reader) conditionsHoldSince(at int) bool {
	e := &r.v.events[at]
	for i := range r.frames[:r.frameCount] {
		switch f := &r.frames[i]; {
		case f.events <= at:
		case f.guarded && !f.test.granted(e), f.catch && (f.catches == 0 || f.catches != e.endedInTry):
			return false
		}
	}
	return !r.guarded || r.test.granted(e)
}

// undoAt ends the state that the event at the given index created. Inside TRY the state ends only if
// there is no error, so the CATCH block must end it again, or rethrow the error.
func (r *reader) undoAt(at int) bool {
	m := &r.v.events[at]
	if m.endedInTry = r.innerTry(); m.endedInTry != 0 {
		return false
	}
	m.loose = true
	e := event{kind: pinUndone, reason: m.reason, name: m.name, exact: true, inCurrentDB: m.inCurrentDB}
	r.v.events = append(r.v.events, e) // bypass r.record, which may compact the events and change their indexes
	return true
}

// doThrow handles an unconditional THROW. In a CATCH block, THROW makes the response show the error
// that kept the TRY block from cleaning up its session state.
func (r *reader) doThrow() {
	if r.frameCount == 0 || r.overflowFrames > 0 || r.frames[r.frameCount-1].catches == 0 {
		return
	}
	for i, from := len(r.v.events)-1, r.oldestUndoable(); i >= from; i-- {
		if e := &r.v.events[i]; !e.loose && e.endedInTry == r.frames[r.frameCount-1].catches {
			r.undoAt(i)
		}
	}
}
