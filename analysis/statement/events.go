package statement

import "sluice.internal/sluice.git/tds"

// Limits on the data that is kept for one request, however long it is.
const (
	maxEvents          = 1024    // beyond this, older events are replaced by their net effect
	recentEvents       = 256     // newest events, which compact keeps so that they can be undone
	maxSummarizedNames = 64      // names in that net effect
	maxUnread          = maxPins // distinct references to stored code that has not been read yet
	maxSysname         = 128     // UTF-16 units of an identifier
)

// addEvent records an event of the statement that is being analyzed.
func (r *reader) addEvent(e event) {
	r.noteAnalysisGap(&e)
	e.tran = r.tran
	e.cond = e.cond || r.cond || r.noExecOptions() != 0
	e.optional = e.optional || e.kind == pinMade && namedObjects.Has(e.reason) && r.isOptional()
	e.uncounted = e.uncounted || r.statementMayRepeat
	if e.reason.counted() && r.statementMayRepeat && r.guarded {
		// As the single statement of a WHILE, this may acquire the state many times. One later release
		// cannot cancel that.
		e.loose = true
	}
	if e.kind == pinTransient && r.inTry() {
		e.kind = pinMade
		e.cond = true
		e.endedInTry = r.innerTry() // TRY hides the error from the response
		e.loose = e.endedInTry == 0 || r.overflowFrames > 0
	}
	r.record(e)
}

func (r *reader) record(e event) {
	if e.reason == UnseenCode && r.inTry() { // the errors matter if the code becomes readable while its pin lasts
		r.v.hidesErrors = true
	}
	n := len(r.v.events)
	if n > 0 && (e.kind == pinTransient || e.kind == pinMade && e.reason == UnseenCode) {
		last, merged := &r.v.events[n-1], e
		merged.uncounted = e.uncounted || e.reason.counted() // an error may leave the state of both events
		if *last == e || *last == merged {
			*last = merged
			return
		}
	}
	if n >= maxEvents {
		r.compact()
	}
	r.v.events = append(r.v.events, e)
}

// compact replaces the older events by their net effect.
func (r *reader) compact() {
	old := len(r.v.events) - recentEvents
	events := make([]event, 0, maxEvents)
	expand(limitChanges(summarize(r.v.events[:old], r.v.Effects), maxSummarizedNames, NotUnderstood), func(e event) {
		e.loose = true
		events = append(events, e)
	})
	moved := func(at int) int { return max(at-old, 0) + len(events) }
	r.undoableFrom = moved(r.undoableFrom)
	for i := range r.frames[:r.frameCount] {
		f := &r.frames[i]
		f.events, f.undoableFrom = moved(f.events), moved(f.undoableFrom)
	}
	r.v.events, r.v.compacted = append(events, r.v.events[old:]...), true
}

// pinForUnknownCode pins the client because code ran whose effect is not known.
func (r *reader) pinForUnknownCode(name string) {
	r.v.tranNames.unknownCode = true
	r.addEvent(event{kind: pinMade, reason: UnseenCode, name: name})
}

// noteUnreadCall records a call of stored code that Judge.Code does not know yet.
func (r *reader) noteUnreadCall(n ObjectName, triggers bool) {
	if !n.Queried {
		r.v.Effects |= Identity | Writes | Remembered
	}
	if max(len(n.Database), len(n.Schema), len(n.Name)) > 2*maxSysname {
		r.pinForUnknownCode("a name that is too long")
		return
	}
	r.addUnread(Reference{triggers, tds.DecodeUTF16(n.Database), tds.DecodeUTF16(n.Schema), tds.DecodeUTF16(n.Name), n.Queried})
}

func (r *reader) addUnread(ref Reference) {
	r.v.hidesErrors = r.v.hidesErrors || r.inTry()
	switch {
	case len(r.v.unread) > 0 && r.v.unread[0] == ref, r.moreUnread[ref]:
		return
	case len(r.v.unread) == maxUnread:
		r.pinForUnknownCode("more calls than are tracked")
		return
	case len(r.v.unread) == 1:
		r.moreUnread = map[Reference]bool{ref: true}
	case len(r.v.unread) > 1:
		r.moreUnread[ref] = true
	}
	r.v.unread = append(r.v.unread, ref)
}
