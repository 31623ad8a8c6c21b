package statement

import (
	"bytes"
	"slices"
	"strings"
)

// SQL text can create a statement or an API cursor, whose handle goes to a variable and is not
// reported in the response. If the same text frees that variable's handle, the two calls cancel out.

// cursorInText names the pin of an API cursor that SQL text has opened.
const cursorInText = "API cursor in SQL text"

// maxTextHandles limits the handle variables that are tracked at a time.
const maxTextHandles = 16

// textHandle is a variable that holds a handle.
type textHandle struct {
	variable string
	reason   Reason
	pin      string
	text     token
}

// CreatesHandles reports whether the analysis has seen SQL text create a statement or an API cursor.
// The verdict then pins unless the text also frees it.
func (v *Verdict) CreatesHandles() bool {
	return slices.ContainsFunc(v.events, func(e event) bool {
		return e.kind == pinMade && (e.reason == Prepared || e.name == cursorInText)
	})
}

// createHandle analyzes a call in SQL text that prepares a statement or opens a cursor.
func (r *reader) createHandle(reason Reason, proc string, args []argument, ok bool) {
	pin := proc
	if reason == Cursor {
		pin = cursorInText
	}
	r.addEvent(event{kind: pinMade, reason: reason, name: pin})
	r.takeTextHandle(args) // the variable's previous handle can no longer be freed through it
	proc = strings.ToLower(proc)
	text := statementOf(proc, args)
	simple := proc == "sp_prepare" || proc == "sp_prepexec" || proc == "sp_cursoropen"
	if !simple || !ok || text == nil || !text.value.isText() || text.value.incomplete {
		if reason == Prepared {
			r.noteUnseenCode(proc)
		}
		return
	}
	r.mayRunLiteral(&text.value) // also for sp_prepare, because a later request may run the statement
	if reason == Cursor {
		r.noteCursorOpen(nil)
	}
	r.followHandle(&args[0], textHandle{reason: reason, pin: pin, text: text.value})
}

// openMetadataCursor analyzes sp_ddopen in SQL text.
func (r *reader) openMetadataCursor(args []argument, ok bool) {
	r.addEvent(event{kind: pinMade, reason: Cursor, name: cursorInText})
	r.takeTextHandle(args)
	if ok && len(args) > 0 {
		r.followHandle(&args[0], textHandle{reason: Cursor, pin: cursorInText})
	}
}

// followHandle remembers the variable that receives a handle.
func (r *reader) followHandle(receiver *argument, h textHandle) {
	if receiver.value.kind == tokVar && !r.statementMayRepeat && len(r.textHandles) < maxTextHandles {
		h.variable = receiver.value.value()
		h.text.text = bytes.Clone(h.text.text)
		r.textHandles = append(r.textHandles, h)
	}
}

// mayRunLiteral analyzes a text that may or may not run.
func (r *reader) mayRunLiteral(text *token) {
	r.v.Effects |= Unseen | Identity | Writes | Remembered
	was := r.cond
	r.cond = true
	r.analyzeLiteralScope(text, parameters{})
	r.cond = was
}

// findTextHandle returns the index of the handle that a call's first argument holds, or -1.
func (r *reader) findTextHandle(args []argument) int {
	if len(args) == 0 || args[0].value.kind != tokVar {
		return -1
	}
	name := args[0].value.value()
	return slices.IndexFunc(r.textHandles, func(h textHandle) bool { return equalFold(h.variable, name) })
}

// takeTextHandle stops tracking the variable in a call's first argument.
func (r *reader) takeTextHandle(args []argument) (h textHandle) {
	if i := r.findTextHandle(args); i >= 0 {
		h = r.textHandles[i]
		r.textHandles = slices.Delete(r.textHandles, i, i+1)
	}
	return h
}

// useHandle analyzes sp_execute or sp_unprepare in SQL text.
func (r *reader) useHandle(proc string, args []argument, ok bool) {
	r.v.Effects |= Handles
	switch i := r.findTextHandle(args); {
	case strings.EqualFold(proc, "sp_unprepare"):
		r.endHandle(Prepared, args, ok)
	case i >= 0:
		r.mayRunLiteral(&r.textHandles[i].text)
	default:
		r.noteUnseenCode(proc)
	}
}

// endHandle analyzes a call that frees a statement or closes a cursor. Its only argument is the handle.
func (r *reader) endHandle(reason Reason, args []argument, ok bool) {
	if !ok || len(args) != 1 {
		return
	}
	if h := r.takeTextHandle(args); h.reason == reason && r.noExecOptions() == 0 {
		r.undo(event{reason: reason, name: h.pin})
		return
	}
	n, isInt := args[0].value.integer()
	if !isInt || n == 0 || n >= 1<<31 || args[0].minus && r.isModule { // a summary loses the order of calls
		return
	}
	if args[0].minus {
		n = -n
	}
	r.notePinEnded(event{reason: reason, name: handleName(reason, int32(n)), exact: true})
}
