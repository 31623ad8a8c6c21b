package statement

// @@FETCH_STATUS and @@CURSOR_ROWS belong to the session, and outlast the cursor that has set them.

// cursorStatements tracks the statements of a text that have set those values.
type cursorStatements struct {
	// fetchDepth is 1 + the block depth of a FETCH that has certainly run before the current token, or 0.
	fetchDepth   int
	fetched      bool // a FETCH may have run
	openedCursor bool // an OPEN may have run
	afterRows    bool // the last token is ROW or ROWS
	limitsRows   bool // the last FETCH is the clause that follows OFFSET n ROWS
}

// followPaging notes whether a FETCH is a part of a query. The reader takes it for a new statement.
func (r *reader) followPaging(t *token) {
	if t.kw == kwFetch {
		r.limitsRows = r.afterRows
	}
	r.afterRows = r.stmt != kwFetch && r.stmt != kwOpen && t.kind == tokWord && (t.isWord("ROWS") || t.isWord("ROW"))
}

// noteFetch records a completed FETCH.
func (r *reader) noteFetch() {
	if r.limitsRows {
		return
	}
	r.fetched = true
	r.v.Effects |= Remembered
	if !r.cond {
		r.v.Effects |= ReplacesFetchStatus
	}
	if !r.guarded && r.overflowFrames == 0 && r.fetchDepth == 0 {
		r.fetchDepth = r.frameCount + 1
	}
}

// noteCursorReads records reads of the values in e, unless the text has certainly set them itself.
func (r *reader) noteCursorReads(e Effects) {
	if e&NeedsCursorRows != 0 && !r.openedCursor {
		r.v.Effects |= NeedsCursorRows | ReadsRemembered
	}
	switch {
	case e&(NeedsFetchStatus|MayNeedFetchStatus) == 0, r.fetchDepth > 0:
	case e&NeedsFetchStatus == 0, r.fetched && r.openedCursor:
		r.v.Effects |= MayNeedFetchStatus | ReadsRemembered
	default:
		r.v.Effects |= NeedsFetchStatus | ReadsRemembered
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
