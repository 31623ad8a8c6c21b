package txpool

import (
	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/analysis/storedcode"
	"sluice.internal/sluice.git/tds"
)

// A request whose wait expires during an outage gets the error of the last server login, which would
// end the session. But the request has not run, and a waiting client has no state on a server. The
// client can therefore stay connected, which matters to applications that never reconnect.
// Package unserved decides that, from an analysis of the whole request.

// analyzeWithLastKnownCode completes the request's analysis at the end of a wait. It uses the cached definitions
// of procedures, although the node may be unable to check that they are current.
func (r *request) analyzeWithLastKnownCode() {
	j := r.lastKnownAnalyzer()
	switch a := &r.analysis; {
	case a.streamed && !r.msg.complete:
		r.analyzeAndDiscard(j)
	case a.hasVerdict && !a.streamed && a.verdict.RunsUnknownCode():
		r.analyzeBuffered(j)
	}
}

func (r *request) lastKnownAnalyzer() statement.Judge {
	j := r.client.analyzer(&r.analysis.want)
	if code, ok := j.Code.(*storedcode.Client); ok {
		j.Code = storedcode.LastKnown{Client: code}
	}
	return j
}

// analyzeAndDiscard analyzes a long request while it reads the rest from the client.
func (r *request) analyzeAndDiscard(j statement.Judge) {
	r.analyzeBuffered(j)
	calls := r.msg.typ == tds.PacketRPC
	add := func(payload []byte, last bool) {
		if !calls {
			r.scan.Add(payload)
			return
		}
		for r.calls.Feed(payload, last); r.calls.Next(); {
			r.scan.Take(&r.calls)
		}
	}
	r.msg.ackPending = client.ScanMessage(r.msg.rest, func(payload []byte) { add(payload, false) })
	r.msg.complete = true
	add(nil, true)
	r.analysis.verdict = r.scan.End()
	r.analysis.streamed = false
	// Only the handles in the buffered calls can be resolved to their statements.
	if calls {
		r.analysis.hasVerdict = r.calls.Err() == nil && !r.analysis.unresolvedHandle
	} else {
		r.analysis.hasVerdict = r.effects()&statement.Handles == 0
	}
}
