package statement

import (
	"slices"

	"sluice.internal/sluice.git/tds"
)

// Observe mode cannot send probe queries, so it assumes their most likely results. Nothing in
// this file may decide whether a connection is shared.

// Assume is like Apply, but assumes that every statement of the request ran and succeeded. It adds no
// unread-code pins. Once that code has been read, the caller can get its effects from Judge.Run.
func (st *State) Assume(v *Verdict, o Outcome) {
	certain := *v
	certain.unread = nil
	certain.events = slices.Clone(v.events)
	o.Errors = false
	for i := range certain.events {
		e := &certain.events[i]
		e.cond = false
		if e.kind == pinMayHaveEnded {
			e.kind = pinEnded
		}
	}
	st.Apply(&certain, o)
	// An uncertain pin was probably released, so drop it. The exception is a pin with a known count,
	// such as a lock that was taken twice and released once.
	st.drop(func(p *Pin) bool {
		ended := p.uncertain && (p.uncounted || !p.Reason.counted())
		p.uncertain = false
		return ended
	})
}

// Run returns the verdict for one run of the procedure or triggers that ref names. m is the summary of
// that code, and s holds the client's settings.
func (j Judge) Run(ref Reference, m *Module, s Settings) Verdict {
	var r reader
	r.begin(j, s, false, 0)
	r.applyModule(m, ObjectName{Database: tds.AppendUTF16(nil, ref.Database), Name: tds.AppendUTF16(nil, ref.Name)}, ref.Triggers)
	r.values.maySetRowCount, r.values.didSetRowCount = true, true
	r.end()
	r.v.Digest = truncateDigest("EXEC " + ref.Name)
	if ref.Queried {
		r.v.Digest = truncateDigest(ref.Name)
	} else if ref.Triggers {
		r.v.Digest = truncateDigest("trigger on " + ref.Name)
	}
	return r.v
}
