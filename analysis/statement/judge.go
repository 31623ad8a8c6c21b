package statement

import "sluice.internal/sluice.git/tds"

// Judge is the T-SQL analyzer. The zero value trusts code that it cannot see (TrustUnseen).
type Judge struct {
	Unseen Policy
	Code   Code // summaries of stored code; nil if none are available
	// Prepared resolves the handles of sp_execute. It may be nil.
	Prepared Statements
	Texts    *Texts // cache of texts that change no session state; may be nil
	// Lasting means that a SET in a prepared statement or in sp_executesql
	// outlives that scope, as on Babelfish. LastingInside means the same for
	// dynamic SQL that another text runs.
	Lasting, LastingInside bool
	// Impersonating means that the client may be running as another user
	// (State.Impersonating). Unqualified names then resolve in that user's default schema.
	Impersonating bool
	// PinsFetchedSPID pins a request for which Verdict.FetchesSPID is true.
	PinsFetchedSPID bool
	// GuardsFetchedSPID does the same, with a pin that Verdict.DropFetchPin can remove.
	GuardsFetchedSPID bool
	// FullFootprint makes the analysis continue after a readonly.Obstacle that is not Final, to find
	// further obstacles and the objects that are read; see Verdict.FullFootprint.
	FullFootprint bool
	// FollowsTables finds what a request may do to #tables; see ReachOf. It bypasses Texts.
	FollowsTables bool
	// Completes predicts a text that no statement fails in, on SQL Server. It is for a text that no server will run,
	// so that no probe can show the result. Do not combine it with Texts.
	Completes bool
	// Version is the client's TDS version, which determines the separator of
	// RPC calls.
	Version tds.Version
	// Blind analyzes every request as an empty batch. Tests set it to show that
	// isolation between clients does not depend on analysis.
	Blind bool

	forUndo bool // see ForUndo
}

// Batch analyzes the text of a SQL batch (UTF-16LE, after ALL_HEADERS) of a client
// with settings s. If the text is not complete, the missing part pins the client.
func (j Judge) Batch(text []byte, complete bool, s Settings) Verdict {
	return j.text(text, complete, s, false)
}

// Text analyzes text that runs in its own scope, such as the first parameter
// of sp_executesql. Its SET options and temporary tables end with it.
func (j Judge) Text(text []byte, complete bool, s Settings) Verdict {
	return j.text(text, complete, s, true)
}

func (j Judge) text(text []byte, complete bool, s Settings, nested bool) Verdict {
	if j.Blind {
		text, complete = nil, true
	}
	if complete {
		if v, ok := j.cachedVerdict(text, &s, nested); ok {
			return v
		}
	}
	var r reader
	r.begin(j, s, nested, 0)
	if complete {
		r.analyzeCached(text, nil)
	} else {
		r.lex.b = text[:len(text)&^1]
		r.text = r.lex.b
		r.run()
		r.noteTruncated()
		r.end()
	}
	r.leaveScope()
	r.v.setDigest(text)
	return r.v
}

// Procedure analyzes a call of the named procedure with unknown parameters.
func (j Judge) Procedure(name string, s Settings) Verdict {
	if j.Blind {
		return j.Batch(nil, true, s)
	}
	var r reader
	r.begin(j, s, false, 0)
	if last := lastPart(name); procedureNamed(last) == procReset {
		resetConnectionCall(&r.scope, true)
	} else {
		r.analyzeCall(last, nil, false)
	}
	r.values.maySetRowCount, r.values.didSetRowCount = true, true
	r.end()
	if r.v.Pins() || r.v.varied != 0 {
		r.v.Digest = truncateDigest(name)
	}
	return r.v
}

// setDigest sets v.Digest if the request changes pins or settings.
func (v *Verdict) setDigest(text []byte) {
	if v.Pins() || v.varied != 0 {
		v.Digest = Digest(text)
	}
}
