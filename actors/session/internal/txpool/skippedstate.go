package txpool

import (
	"sluice.internal/sluice.git/actors/session/internal/unserved"
	"sluice.internal/sluice.git/actors/statement"
)

// This file records in the mark that a skipped request would have left session state. The rules are in unserved.Session.

// noteLostState makes the commit of an incomplete transaction close the connection if the request, which has failed or
// timed out, is known to leave session state. It never marks a transaction.
func (r *request) noteLostState(sent bool) {
	c := r.client
	if mark := c.machine.Incomplete(); mark.SurvivesCommit() && r.losesState(sent) {
		c.setIncomplete(mark.AfterLostState())
	}
}

func (r *request) losesState(sent bool) bool {
	c := r.client
	if !r.fullyAnalyzed() || sent && r.optionChange() == unserved.Applies { // the server completes such a batch
		return false
	}
	if !sent { // the verdict of a sent request is still needed, for its response
		r.analyzeWithLastKnownCode()
	}
	session := unserved.Session{Base: c.login.Base, Pins: c.state.Pins(), Silenced: c.state.Silenced()}
	return session.ChangedBy(&r.analysis.verdict) || session.ChangedByPrepared(&r.rpc, func(text []byte) *statement.Verdict {
		return new(r.lastKnownAnalyzer().Text(text, true, r.analysis.want))
	})
}
