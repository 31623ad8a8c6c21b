package statement

import (
	"slices"

	"sluice.internal/sluice.git/tds"
)

// sp_cursor writes rows through an API cursor without naming a table, so the call does not show which
// triggers fire. The analyzer looks up the triggers earlier, from the query that opens the cursor.
// State keeps one combined summary for all of a client's cursors, and applies it at each write.

// cursorUse describes a request's use of API cursors.
type cursorUse struct {
	triggers *Module // triggers on the tables of the request's cursors; nil if Judge.Code is nil
	writes   bool
}

// unknownCursor stands for the triggers of a cursor whose tables are not known.
func unknownCursor() *Module { return Unreadable("triggers of a cursor's tables") }

// noteCursorOpen looks up the triggers of a cursor. query is nil if it is not known.
func (r *reader) noteCursorOpen(query *reader) {
	if r.j.Code == nil {
		return
	}
	r.v.Effects |= Writes // makes the session look up which tables have triggers
	m := unknownCursor()
	isPlainQuery := query != nil && query.cursorTriggers != nil && query.calls == 0 && !query.databaseOverride.set
	if in, ok := r.database(); isPlainQuery && in == nil && ok {
		m = query.cursorTriggers
	}
	for _, ref := range m.unread {
		r.addUnread(ref)
	}
	if r.v.cursor.triggers != nil {
		m = Join(r.v.cursor.triggers, m)
	}
	r.v.cursor.triggers = m
}

// lookUpCursorTriggers looks up the triggers for a cursor's query, which r has read
// completely.
func (r *reader) lookUpCursorTriggers(query []byte) {
	if r.j.Code != nil {
		r.cursorTriggers = r.j.MayWrite(tds.DecodeUTF16(query))
	}
}

// noteCursorWrite analyzes sp_cursor, whose second argument selects the operation.
func noteCursorWrite(sc *scope, optype *argument) {
	const update, remove, insert = 1, 2, 4
	if optype != nil && !optype.minus {
		if n, ok := optype.value.integer(); ok && n&(update|remove|insert) == 0 {
			return // the operation only refreshes, locks or positions
		}
	}
	sc.v.Effects |= Writes
	sc.noteInsert()
	sc.v.cursor.writes = sc.j.Code != nil
}

// useCursors remembers the triggers of the API cursors that the request opens. If the request writes
// through a cursor, useCursors applies the effects of all remembered triggers. It must run before v's
// events add the pins of the new cursors.
func (st *State) useCursors(v *Verdict, o Outcome) {
	if m := v.cursor.triggers; m != nil {
		m = withSourcesOf(v.tables, m)
		if st.cursorTriggers != nil && slices.ContainsFunc(st.pins, func(p Pin) bool { return p.Reason == Cursor }) {
			m = Join(st.cursorTriggers, m)
		}
		st.cursorTriggers = m
	}
	if !v.cursor.writes {
		return
	}
	m := st.cursorTriggers
	if m == nil {
		m = unknownCursor()
	}
	st.applyPossibleRuns(m, Pin{Digest: "sp_cursor", uncertain: o.Errors}, o.Now)
	for _, ref := range m.unread {
		// With an unread-code pin, Learn applies the trigger later.
		if !slices.ContainsFunc(st.pins, func(p Pin) bool { return p.awaits(ref) }) {
			st.pin(UnseenCode, truncateName(ref.Name), "sp_cursor", o.Now)
		}
	}
}

// resolveCursorTrigger updates st.cursorTriggers after the code that ref names has been read. If ref
// is listed there as unread, it is removed, and its summary m is merged in.
func (st *State) resolveCursorTrigger(ref Reference, m *Module) {
	if c := st.cursorTriggers; c != nil && slices.Contains(c.unread, ref) {
		rest := *c
		rest.unread = slices.DeleteFunc(slices.Clone(c.unread), func(r Reference) bool { return r == ref })
		st.cursorTriggers = Join(&rest, m)
	}
}
