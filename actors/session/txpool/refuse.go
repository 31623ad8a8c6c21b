package txpool

import (
	"errors"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/internal/unserved"
	"sluice.internal/sluice.git/actors/session/txpool/txstate"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/internal/wait"
	"sluice.internal/sluice.git/tds"
)

// Every request that gets an error instead of running passes through this file, which asks unserved.AfterWait whether
// the client stays connected, and then marks it. wait.go uses the same rule to decide whether a request keeps waiting.

// unservedRequest describes a request with verdict v for package unserved.
func (r *request) unservedRequest(v *statement.Verdict) unserved.Request {
	c, a := r.client, &r.analysis
	// A transaction-manager request has no verdict, so its effects also count as unknown.
	unanalyzed := !a.hasVerdict && !a.streamed
	unknown := !r.msg.complete || unanalyzed || a.pin != "" || v.Effects&statement.Cut != 0
	return unserved.Request{
		Transaction:    r.transactionKind(v),
		IgnoresErrors:  c.conn.IgnoresErrors(),
		XactAbort:      a.want.MayBe(statement.XactAbort, false) || v.Settings.MayBe(statement.XactAbort, false),
		Extended:       r.waits.extension.Active() || c.inheritsExtension,
		ChangesSession: unknown || v.Effects&statement.Saves != 0 || v.TransactionControl()&statement.Begins != 0 || v.ChangesSession(),
		ReadsError:     v.Effects&statement.NeedsError != 0,
		AfterFailure:   r.followsFailure(),
		BulkRows:       r.msg.typ == tds.PacketBulkLoad,
	}
}

func (r *request) transactionKind(v *statement.Verdict) unserved.Transaction {
	c := r.client
	ended := r.msg.resetsTransaction()
	switch {
	case c.machine.Open() && !ended, c.machine.Deferred() && (c.tran.Released() || c.conn.Quirks().BeginsByText):
		return unserved.Started
	case c.machine.Deferred():
		return unserved.Empty
	case r.analysis.want.MayBe(statement.ImplicitTransactions, false), v.Effects&statement.Implicit != 0:
		return unserved.Implicit
	case r.msg.headers.Transaction != 0 && !ended: // the client believes that it has a transaction
		return unserved.Implicit
	}
	return unserved.Autocommit
}

func (r *request) followsFailure() bool {
	return !r.msg.reset && r.client.state.Values().ReadsFailure(statement.NeedsError)
}

// outcome decides what happens to a request that can wait no longer. It never returns unserved.Wait. It may read the rest
// of a long request.
func (r *request) outcome(cause unserved.Cause) unserved.Outcome {
	// A request that has expired in an outage has not run, and its client may have no state on a server. The client
	// can then stay connected, which matters to applications that never reconnect.
	inOutage := cause == unserved.Outage || cause == unserved.Busy && r.waits.extension.Active()
	unreadText := !r.msg.complete && r.msg.typ == tds.PacketSQLBatch // the rest may check @@ERROR, or change state
	if cause != unserved.Fatal && (inOutage || unreadText) {
		r.analyzeSkipped()
	}
	return unserved.AfterWait(cause, r.unservedRequest(r.verdictSoFar()))
}

// leavesInOutage reports whether an outage disconnects the waiting client, so that it can use another node; see
// client.Conn.WaitFailed. A drain does not do that to a client whose wait is extended.
func (r *request) leavesInOutage() bool {
	conn := r.client.conn
	return conn.Draining() && (!r.waits.extension.Active() || conn.Releasing() != nil)
}

// skip returns the response to a request that gets err instead of running, and marks its client. If the session cannot
// continue, skip ends it with the error and returns nil.
func (r *request) skip(err error) (response []byte) {
	cause := unserved.CauseOf(err, r.attempt.expiredInOutage && !r.leavesInOutage())
	if cause == unserved.Busy || cause == unserved.Outage {
		response, failure := r.answerOptions()
		if response != nil {
			return response
		}
		if failure != nil {
			cause, err = unserved.Fatal, failure
		}
	}
	if r.outcome(cause) == unserved.Close {
		r.client.closeWithError(r, bucket.Broken, unserved.Closing(err))
		return nil
	}
	err = r.markUnsent(err).Marking(err)
	r.client.state.Values().Refused(numberOf(err))
	return r.errorResponse(err)
}

// numberOf returns the number of the last error that a client gets for err.
func numberOf(err error) int32 {
	if refused, ok := errors.AsType[*backend.LoginError](err); ok && len(refused.Errors) > 0 {
		return refused.Errors[len(refused.Errors)-1].Number
	}
	if own, ok := errors.AsType[*refusal.Error](err); ok {
		return int32(own.Cause)
	}
	if rejected, ok := errors.AsType[*tds.ServerError](err); ok {
		return rejected.Number
	}
	return int32(refusal.Internal)
}

// refuse answers a request with an error instead of running it. It returns false if that has ended
// the session.
func (c *Client) refuse(r *request, err error) bool {
	response := r.skip(err)
	if response == nil {
		return false
	}
	c.respond(r, response)
	return true
}

// refuse is like Client.refuse, for a request in the prepare step. It returns the state machine's next action.
func (w preparation) refuse(err error) txstate.Decision {
	r := w.r
	r.err = r.withTotalWait(err)
	if response := r.skip(r.err); response != nil {
		return w.answerEarly(response, false)
	}
	return txstate.Decision{Act: txstate.ActEnd, How: bucket.Broken}
}

// refuseRest is like Client.refuse, for a long request with verdict v that is partly sent. The relay step
// sends the error.
func (r *request) refuseRest(err error, v *statement.Verdict) {
	r.err = err
	r.attempt.fatal = unserved.AfterWait(unserved.CauseOf(err, false), r.unservedRequest(v)) == unserved.Close
	if r.attempt.fatal {
		r.err = unserved.Closing(err)
		return
	}
	skip := r.describeSkip(r.source(v).Describe(), err)
	skip.LosesState, skip.Unread = r.losesState(v, 0), r.unreadCalls(v)
	r.attempt.refusal, _ = r.client.conn.Wire.ReportError(r.client.conn.RecordSkip(skip).Marking(err))
}

// errorResponse returns the response for an error that leaves the client connected.
func (r *request) errorResponse(err error) (tokens []byte) {
	conn := r.client.conn
	if rejected, ok := errors.AsType[*tds.ServerError](err); ok && unserved.CauseOf(err, false) == unserved.Rejected {
		tokens = rejected.Append(nil, conn.Version())
	} else {
		tokens = conn.Wire.ReportSurvivableError(err)
	}
	return client.FailedDone(r.msg.typ).Append(tokens, conn.Version())
}

// closeWithError answers a request with an error, and ends the session. how is the state in which to release
// the client's backend, if it has one.
func (c *Client) closeWithError(r *request, how bucket.GiveBack, err error) {
	if _, _, recorded := c.conn.Usage.Unanswered(); !recorded { // for the log of lost writes
		c.conn.Running(r.describe(), r.msg.start)
	}
	c.skipRest(r)
	tokens, _ := c.conn.Wire.ReportError(err)
	own, isOwn := errors.AsType[*refusal.Error](err)
	if c.recovery != nil && (isOwn && own.Fatal || unserved.Scope(r.unservedRequest(r.verdictSoFar())) == wait.Always) {
		// Mark the session as unrecoverable. Otherwise the driver would resume it on a new connection, and
		// the client would continue without this request.
		tokens = append(c.recovery.AppendUpdate(nil, true, c.state.Settings(), &c.login.Base), tokens...)
	}
	c.checkWriteError(c.conn.Wire.ReplyFatal(tokens, client.FailedDone(r.msg.typ).Kind))
	c.conn.Close(how, err)
}
