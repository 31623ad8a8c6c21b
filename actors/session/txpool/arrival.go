package txpool

import (
	"errors"
	"io"

	"sluice.internal/sluice.git/actors/admission"
	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/txpool/idlepolicy"
	"sluice.internal/sluice.git/actors/session/txpool/query"
	"sluice.internal/sluice.git/actors/session/txpool/txstate"
	"sluice.internal/sluice.git/analysis/readonly"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/internal/wait"
)

// arrival is the step before a request is accepted. It finds out what the request needs from the backend that its client
// has kept. Each need is an idlepolicy.Cause that starts a review of whether the client keeps that backend (review.go).
// This precedes the node's own answers, such as that to a BEGIN, because they depend on the transaction too.
type arrival struct{ *request }

// errEnded means that the session has ended.
var errEnded = errors.New("session: the session has ended")

// await returns when the request may be served. After an error, call answerWithdrawn.
func (r arrival) await() error {
	if r.dependsOnTransaction() && !r.client.survivesReview(idlepolicy.Dependent) {
		return errEnded
	}
	return runSteps(r, arrival.awaitTranCount, arrival.releaseForTables, arrival.rollBackForTables, arrival.releaseForNames, arrival.awaitAdmission)
}

// answerWithdrawn answers a request whose wait has ended with err. It returns false if the session has ended.
func (r arrival) answerWithdrawn(err error) bool {
	c := r.client
	switch {
	case errors.Is(err, admission.ErrWithdrawn):
		if r.delayedByNode(c.conn.Now()) {
			r.analyze()
		}
		return r.answerCanceled()
	case errors.Is(err, io.EOF): // a normal disconnect
		c.conn.Close(bucket.Used, client.ClientLost(nil))
	case !errors.Is(err, errEnded):
		c.conn.Close(bucket.Used, client.ClientLost(err))
	}
	return false
}

// dependsOnTransaction reports whether to query @@TRANCOUNT before the request is accepted. If not, the
// request runs on the client's backend, as if the transaction were still open.
func (r arrival) dependsOnTransaction() bool {
	c := r.client
	switch {
	case !c.state.InDoubt(), r.msg.givenUp():
		return false
	case r.msg.reset, c.state.BlocksRequests():
		return true
	case !c.state.Values().SurvivesQuery():
		return r.mayLoseUnsavedValue()
	}
	return r.needsTranCount()
}

// needsTranCount reports whether the request cannot simply run as if the transaction were still open.
func (r arrival) needsTranCount() bool {
	c := r.client
	if c.conn.Mark() != nil { // whether a BEGIN or ROLLBACK clears the mark depends on the transaction
		return true
	}
	m, _ := r.transactionRequest()
	return m.BeginNext || c.demand(idlepolicy.Request, false) == idlepolicy.Urgent
}

// mayLoseUnsavedValue reports whether the request may lose a value such as @@ERROR to the query. It may if it does not read
// that value, or if it could write on a former server, where only the query shows which transaction is open.
// Unknown code might read the value, and so keeps it unless the request needs the answer, or may need another backend.
func (r arrival) mayLoseUnsavedValue() bool {
	c := r.client
	former := c.conn.Pass.OnFormerServer()
	if !r.msg.complete {
		return former
	}
	r.analyze()
	v := r.verdictSoFar()
	switch {
	case r.queryWouldInterfere():
		return former && query.MustIdentifyBefore(v)
	case r.valuesRequest(v).Unknown && c.state.Values().AtRisk(&c.session().Values):
		return former || r.needsTranCount() || c.state.LacksValuesFor(r.planned())
	}
	return true
}

// releaseTransaction releases the open transaction, unless it has a lasting obstacle.
func (r arrival) releaseTransaction() error {
	c := r.client
	named, reviews := c.machine.Transaction() != 0 && r.msg.headers.Transaction != 0, 2 // a changed view needs a second one
	err := r.wait(delay{reason: wait.Lookup, until: r.queueDeadline(), poll: askAgainAfter, over: func(bool) (bool, error) {
		for ; ; reviews-- {
			d, alive := c.review(idlepolicy.NeedsTables)
			if !alive {
				return true, errEnded
			}
			over := !c.machine.Open() || !d.Obstacle.Temporary() && d.Obstacle != readonly.Failed
			if over || reviews == 1 {
				return over, nil
			}
		}
	}})
	if err == nil && named && !c.machine.Open() {
		r.restoreDescriptor()
	}
	return unlessExpired(err)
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

// leavesValuesOnBackend reports whether to end the identity hold without saving an @@ERROR that cannot be raised again.
// Unread code may need the server's own value, and while nothing waits the request will probably get the same backend
// again. A restore of tables would destroy that value.
func (r *request) leavesValuesOnBackend() bool {
	c := r.client
	mayNeedServer := r.verdictSoFar().RunsUnknownCode() && !r.substitutable() && !c.state.Values().CanRaiseAgain()
	return c.state.Reason() == idlepolicy.AwaitsNextRead && mayNeedServer && c.state.SavedTables() == nil && c.state.Values().OnlyLastAtRisk(&c.session().Values)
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
