package statement

import (
	"bytes"
	"slices"

	"sluice.internal/sluice.git/tds"
)

// Observe mode cannot send probe queries, so it assumes their most likely results. Nothing in
// this file may decide whether a connection is shared.

// Assume is Apply for a request of which every statement is assumed to have run and succeeded.
// Stored code that has not been analyzed pins nothing: the caller can apply it later with Judge.Run.
func (st *State) Assume(v *Verdict, o Outcome) {
	certain := *v
	certain.unread, certain.events, o.Errors = nil, slices.Clone(v.events), false
	for i := range certain.events {
		e := &certain.events[i]
		if e.cond = false; e.kind == pinMayHaveEnded {
			e.kind = pinEnded
		}
	}
	st.Apply(&certain, o)
	// Drop uncertain pins, because a statement has probably released them. A pin that counts
	// acquisitions stays, because the statement may have released only one of several.
	st.drop(func(p *Pin) bool {
		ended := p.uncertain && (p.uncounted || !p.Reason.counted())
		p.uncertain = false
		return ended
	})
}

// AssumedPins returns the pins that would remain after the probe queries that read back
// options and context.
func (st *State) AssumedPins() (pins []Pin) {
	for _, p := range st.pins {
		if !p.OfContext() && (p.Reason != SetOption || !hasNamed(st.Settings.unknown&readableOptions, p.Name)) {
			pins = append(pins, p)
		}
	}
	return pins
}

// Run analyzes one execution of the stored code that ref names, whose summary
// is m.
func (j Judge) Run(ref Reference, m *Module, s Settings) Verdict {
	var r reader
	r.begin(j, s, false, 0)
	r.applyModule(m, ObjectName{Database: tds.AppendUTF16(nil, ref.Database), Name: tds.AppendUTF16(nil, ref.Name)}, ref.Triggers)
	r.maySetRowCount, r.didSetRowCount = true, true
	r.end()
	if r.v.Digest = truncateDigest("EXEC " + ref.Name); ref.Triggers {
		r.v.Digest = truncateDigest("trigger on " + ref.Name)
	}
	return r.v
}

// NamesSPID reports whether a text has @@SPID outside of comments and literals.
func NamesSPID(text []byte) bool {
	if !bytes.Contains(text, []byte("@\x00@\x00")) {
		return false
	}
	l := lexer{b: text[:len(text)&^1], final: true}
	var t token
	for l.next(&t); t.kind > tokCut; l.next(&t) {
		if isSPID(&t) {
			return true
		}
	}
	return false
}
