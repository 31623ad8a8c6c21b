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
func (sc *scope) addEvent(e event) {
	sc.noteAnalysisGap(&e)
	e.tran = sc.tran
	e.cond = e.cond || sc.mayNotRun()
	e.optional = e.optional || e.kind == pinMade && namedObjects.Has(e.reason) && sc.isOptional()
	e.uncounted = e.uncounted || sc.statementMayRepeat
	if e.reason.counted() && sc.statementMayRepeat && sc.guarded {
		// As the single statement of a WHILE, this may acquire the state many times. One later release
		// cannot cancel that.
		e.loose = true
	}
	if e.kind == pinTransient && sc.inTry() {
		e.kind = pinMade
		e.cond = true
		e.endedInTry = sc.innerTry() // TRY hides the error from the response
		e.loose = e.endedInTry == 0 || sc.overflowFrames > 0
	}
	sc.record(e)
}

func (sc *scope) record(e event) {
	if e.reason == UnseenCode && sc.inTry() { // the errors matter if the code becomes readable while its pin lasts
		sc.v.hidesErrors = true
	}
	n := len(sc.v.events)
	if n > 0 && (e.kind == pinTransient || e.kind == pinMade && e.reason == UnseenCode) {
		last, merged := &sc.v.events[n-1], e
		merged.uncounted = e.uncounted || e.reason.counted() // an error may leave the state of both events
		if *last == e || *last == merged {
			*last = merged
			return
		}
	}
	if n >= maxEvents {
		sc.compact()
	}
	sc.v.events = append(sc.v.events, e)
}

// compact replaces the older events by their net effect.
func (sc *scope) compact() {
	old := len(sc.v.events) - recentEvents
	events := make([]event, 0, maxEvents)
	expand(limitChanges(summarize(sc.v.events[:old], sc.v.Effects), maxSummarizedNames, NotUnderstood), func(e event) {
		e.loose = true
		events = append(events, e)
	})
	moved := func(at int) int { return max(at-old, 0) + len(events) }
	sc.undoableFrom = moved(sc.undoableFrom)
	for i := range sc.frames[:sc.frameCount] {
		f := &sc.frames[i]
		f.events, f.undoableFrom = moved(f.events), moved(f.undoableFrom)
	}
	sc.v.events, sc.v.compacted = append(events, sc.v.events[old:]...), true
}

// pinForUnknownCode pins the client because code ran whose effect is not known.
func (sc *scope) pinForUnknownCode(name string) {
	sc.v.tranNames.unknownCode = true
	sc.addEvent(event{kind: pinMade, reason: UnseenCode, name: name})
}

// noteUnreadCall records a call of stored code that Judge.Code does not know yet.
func (sc *scope) noteUnreadCall(n ObjectName, triggers bool) {
	if !n.Queried {
		sc.v.Effects |= Identity | Writes | Remembered
	}
	if max(len(n.Database), len(n.Schema), len(n.Name)) > 2*maxSysname {
		sc.pinForUnknownCode("a name that is too long")
		return
	}
	sc.addUnread(Reference{triggers, tds.DecodeUTF16(n.Database), tds.DecodeUTF16(n.Schema), tds.DecodeUTF16(n.Name), n.Queried})
}

func (sc *scope) addUnread(ref Reference) {
	sc.v.hidesErrors = sc.v.hidesErrors || sc.inTry()
	switch {
	case len(sc.v.unread) > 0 && sc.v.unread[0] == ref, sc.moreUnread[ref]:
		return
	case len(sc.v.unread) == maxUnread:
		sc.pinForUnknownCode("more calls than are tracked")
		return
	case len(sc.v.unread) == 1:
		sc.moreUnread = map[Reference]bool{ref: true}
	case len(sc.v.unread) > 1:
		sc.moreUnread[ref] = true
	}
	sc.v.unread = append(sc.v.unread, ref)
}
