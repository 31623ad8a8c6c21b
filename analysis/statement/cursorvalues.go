package statement

// @@FETCH_STATUS and @@CURSOR_ROWS belong to the session, and outlast the cursor that has set them.

// cursorStatements tracks the statements of a text that have set those values.
type cursorStatements struct {
	// fetchDepth is 1 + the block depth of a FETCH that has certainly run before the current token, or 0.
	fetchDepth   int
	fetched      bool // a FETCH may have run
	openedCursor bool // an OPEN may have run
}

// noteFetch records a completed FETCH.
func (p *lastValues) noteFetch(sc *scope) {
	p.fetched = true
	sc.v.Effects |= Remembered
	if !sc.cond {
		sc.v.Effects |= ReplacesFetchStatus
	}
	if !sc.guarded && sc.overflowFrames == 0 && p.fetchDepth == 0 {
		p.fetchDepth = sc.frameCount + 1
	}
}

// noteCursorReads records reads of the values in e, unless the text has certainly set them itself.
func (p *lastValues) noteCursorReads(sc *scope, e Effects) {
	if e&NeedsCursorRows != 0 && !p.openedCursor {
		sc.v.Effects |= NeedsCursorRows | ReadsRemembered
	}
	switch {
	case e&(NeedsFetchStatus|MayNeedFetchStatus) == 0, p.fetchDepth > 0:
	case e&NeedsFetchStatus == 0, p.fetched && p.openedCursor:
		sc.v.Effects |= MayNeedFetchStatus | ReadsRemembered
	default:
		sc.v.Effects |= NeedsFetchStatus | ReadsRemembered
	}
}

// LeavesCursor reports whether the request may leave a cursor for later requests.
func (v *Verdict) LeavesCursor() bool {
	for i := range v.events {
		if e := &v.events[i]; e.kind == pinMade && e.reason == Cursor {
			return true
		}
	}
	return false
}
