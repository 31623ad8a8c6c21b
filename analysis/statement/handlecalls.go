package statement

import (
	"bytes"
	"slices"
	"strings"

	"sluice.internal/sluice.git/analysis/readonly"
)

// SQL text can create a statement or an API cursor, whose handle goes to a variable and is not
// reported in the response. If the same text frees that variable's handle, the two calls cancel out.

// textCursorPin names the pin of an API cursor that SQL text has opened.
const textCursorPin = "API cursor in SQL text"

// maxTextHandles limits the handle variables that are tracked at a time.
const maxTextHandles = 16

// textHandle is a variable that holds a handle.
type textHandle struct {
	variable      string
	reason        Reason
	pinName       string
	statementText token
}

// textHandles tracks the variables that hold handles which a text has created.
type textHandles struct{ held []textHandle }

// CreatesHandles reports whether the analysis has seen SQL text create a statement or an API cursor.
// The verdict then pins unless the text also frees it.
func (v *Verdict) CreatesHandles() bool {
	return slices.ContainsFunc(v.events, func(e event) bool {
		return e.kind == pinMade && (e.reason == Prepared || e.name == textCursorPin)
	})
}

// noteHandleCreated analyzes a call in SQL text that prepares a statement or opens a cursor.
func (r *reader) noteHandleCreated(reason Reason, proc string, args []argument, ok bool) {
	pin := proc
	if reason == Cursor {
		pin = textCursorPin
	}
	r.addEvent(event{kind: pinMade, reason: reason, name: pin})
	r.handles.takeTextHandle(args) // the variable's previous handle can no longer be freed through it
	proc = strings.ToLower(proc)
	text := statementOf(proc, args)
	simple := proc == "sp_prepare" || proc == "sp_prepexec" || proc == "sp_cursoropen"
	if !simple || !ok || text == nil || !text.value.isWholeText() {
		if simple && text != nil && !text.value.isText() {
			r.v.reads.Note(readonly.DynamicSQL)
		}
		if reason == Prepared {
			r.noteUnseenCode(proc)
		}
		r.noteUnreadableCall()
		return
	}
	r.analyzeConditionalText(&text.value) // also for sp_prepare, because a later request may run the statement
	if reason == Cursor {
		r.noteCursorOpen(nil)
	}
	r.handles.trackHandle(&r.scope, &args[0], textHandle{reason: reason, pinName: pin, statementText: text.value})
}

// noteMetadataCursor analyzes sp_ddopen in SQL text.
func (p *textHandles) noteMetadataCursor(sc *scope, args []argument, ok bool) {
	sc.addEvent(event{kind: pinMade, reason: Cursor, name: textCursorPin})
	p.takeTextHandle(args)
	if ok && len(args) > 0 {
		p.trackHandle(sc, &args[0], textHandle{reason: Cursor, pinName: textCursorPin})
	}
}

// trackHandle remembers the variable that receives a handle.
func (p *textHandles) trackHandle(sc *scope, receiver *argument, h textHandle) {
	if receiver.value.kind == tokVar && !sc.statementMayRepeat && len(p.held) < maxTextHandles {
		h.variable = receiver.value.value()
		h.statementText.text = bytes.Clone(h.statementText.text)
		p.held = append(p.held, h)
	}
}

// analyzeConditionalText analyzes a text that may or may not run.
func (r *reader) analyzeConditionalText(text *token) {
	r.v.Effects |= Unseen | Identity | Writes | Remembered
	was := r.cond
	r.cond = true
	r.analyzeLiteralScope(text, parameters{})
	r.cond = was
}

// findTextHandle returns the index of the handle that a call's first argument holds, or -1.
func (p *textHandles) findTextHandle(args []argument) int {
	if len(args) == 0 || args[0].value.kind != tokVar {
		return -1
	}
	name := args[0].value.value()
	return slices.IndexFunc(p.held, func(h textHandle) bool { return equalFold(h.variable, name) })
}

// takeTextHandle stops tracking the variable in a call's first argument.
func (p *textHandles) takeTextHandle(args []argument) (h textHandle) {
	if i := p.findTextHandle(args); i >= 0 {
		h = p.held[i]
		p.held = slices.Delete(p.held, i, i+1)
	}
	return h
}

// noteHandleUsed analyzes sp_execute or sp_unprepare in SQL text.
func (r *reader) noteHandleUsed(proc string, args []argument, ok bool) {
	r.v.Effects |= Handles
	switch i := r.handles.findTextHandle(args); {
	case strings.EqualFold(proc, "sp_unprepare"):
		r.handles.noteHandleFreed(&r.scope, Prepared, args, ok)
	case i >= 0:
		r.analyzeConditionalText(&r.handles.held[i].statementText)
	default:
		r.noteUnseenCode(proc)
	}
}

// noteHandleFreed analyzes a call that frees a statement or closes a cursor. Its only argument is the handle.
func (p *textHandles) noteHandleFreed(sc *scope, reason Reason, args []argument, ok bool) {
	if !ok || len(args) != 1 {
		return
	}
	if h := p.takeTextHandle(args); h.reason == reason && sc.noExecOptions() == 0 {
		sc.undo(event{reason: reason, name: h.pinName})
		return
	}
	n, isInt := args[0].value.integer()
	isHandle := isInt && n != 0 && n < 1<<31
	if !isHandle || args[0].minus && sc.isModule { // a summary loses the order of calls, which -1 (all) needs
		return
	}
	if args[0].minus {
		n = -n
	}
	sc.notePinEnded(event{reason: reason, name: handleName(reason, int32(n)), exact: true})
}
