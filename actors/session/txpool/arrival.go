package txpool

import (
	"sluice.internal/sluice.git/actors/session/txpool/idlepolicy"
	"sluice.internal/sluice.git/actors/session/txpool/txstate"
	"sluice.internal/sluice.git/analysis/readonly"
	"sluice.internal/sluice.git/analysis/statement"
)

// This file finds out what a new request needs from the backend that its client has kept. Each need is an
// idlepolicy.Cause that starts a review of whether the client keeps that backend (review.go).

// dependsOnTransaction reports whether to query @@TRANCOUNT before the request is analyzed. If not, the
// request runs on the client's backend, as if the transaction were still open.
func (r *request) dependsOnTransaction() bool {
	c := r.client
	switch {
	case !c.state.InDoubt(), r.msg.ignored || r.msg.abandoned:
		return false
	case r.msg.reset, c.state.BlocksRequests():
		return true
	case !c.state.Values().SurvivesQuery():
		return !r.mayReadUnsavedValue() || r.mayWriteOnFormerServer()
	case c.conn.Mark() != nil: // whether a BEGIN or ROLLBACK clears the mark depends on the transaction
		return true
	}
	m, _ := r.transactionRequest()
	return m.BeginNext || c.demand(idlepolicy.Request, false) == idlepolicy.Urgent
}

// mayReadUnsavedValue reports whether a query would destroy a value that the request may read, such as
// @@ERROR. It discards its analysis, which would be invalid if the transaction turned out to have ended.
func (r *request) mayReadUnsavedValue() bool {
	if !r.msg.complete {
		return true
	}
	r.analyzeWithoutAnswer()
	interferes := r.queryWouldInterfere()
	r.analysis = analysis{}
	return interferes
}

// needsOtherBackend reports whether the analyzed request should ask the bucket for a backend, although
// an identity hold or a transaction keeps one.
func (r *request) needsOtherBackend() bool {
	c := r.client
	switch c.state.Reason() {
	case idlepolicy.AwaitsNextRead:
		reads := r.valuesRequest(r.verdictSoFar())
		// A request gives up the backend while its stored code is read, unless it needs a value of an
		// earlier request.
		awaitsCode := reads.Effects&statement.NeedsEarlier == 0 && (r.lookUp() != nil || r.codeRisk().Asks)
		return awaitsCode || !c.state.Values().Serves(&c.session().Values, &reads, c.lease.Claim(r.msg.start))
	case idlepolicy.InTransaction:
		if c.state.SessionObstacle() != readonly.None {
			return false
		}
		// Change backends if this one has another client's login values. Otherwise the HOST_NAME() that an
		// audit trigger stores would depend on whether the transaction was released.
		v := r.verdictSoFar()
		needs := c.state.Lacks(v.LoginValues()|v.SessionColumns()|r.columnsInList(v)|c.state.Presumed(v)) != 0 || r.wouldStarveLookup()
		// If the client has a pin besides its transaction, a release could read its settings back from the
		// server, and so invalidate the request's analysis.
		return needs && !c.state.PinnedBeyondTransaction() && !r.msg.reset && r.msg.headers.Transaction == c.machine.Transaction()
	default:
		return false
	}
}

// leavesValuesOnBackend reports whether to end the identity hold without saving @@ERROR. Unread code may need the
// server's own value, and while nothing waits the request will probably get the same backend again. A restore of tables
// would destroy that value.
func (r *request) leavesValuesOnBackend() bool {
	c := r.client
	return c.state.Reason() == idlepolicy.AwaitsNextRead && r.verdictSoFar().RunsUnknownCode() && !r.substitutable() && c.state.SavedTables() == nil &&
		c.state.Values().OnlyLastAtRisk(&c.session().Values)
}

// releaseForOtherBackend releases the client's backend if it can. It returns false if the session has ended.
func (r *request) releaseForOtherBackend() bool {
	c := r.client
	if r.leavesValuesOnBackend() {
		if d := c.stepKind(txstate.EvHoldOver); d.Release {
			c.release(d.How, c.conn.Now())
		}
		return true
	}
	named := c.machine.Transaction() != 0
	alive := c.survivesReview(idlepolicy.NeedsOther)
	if named && c.machine.Deferred() {
		r.restoreDescriptor()
	}
	return alive
}
