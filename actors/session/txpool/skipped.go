package txpool

import (
	"time"

	"sluice.internal/sluice.git/actors/session/internal/unserved"
	"sluice.internal/sluice.git/analysis/prepared"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/tds"
)

// This file marks a client whose request is skipped. incomplete.go applies the mark to later requests. The rules are in
// package unserved.

// action describes the request for package unserved. It does not wait for stored code.
func (r *request) action() *unserved.Action {
	if r.fullyAnalyzed() {
		return r.source(&r.analysis.verdict).Describe()
	}
	return r.source(nil).Describe()
}

// source returns the request as an unserved.Source. v is nil unless a verdict covers the whole request.
func (r *request) source(v *statement.Verdict) *unserved.Source {
	c, m := r.client, &r.msg
	s := &unserved.Source{Type: m.typ, Verdict: v, Inert: !r.analysis.want.Executes(), Analyze: r.verdictOf, OnlyReads: r.onlyReads}
	if !m.buffered() || m.ignored {
		return s
	}
	s.Payload, s.Body = m.payload(), m.body()
	switch {
	case m.typ == tds.PacketTransMgr && r.analysis.pin == "":
		s.Manager = &r.manager
	case m.typ == tds.PacketRPC && r.rpc.Err() == nil:
		s.RPC = &r.rpc
		s.Prepared = func(call *prepared.Call) []byte {
			if text := c.handles.Statement(call); text != nil {
				return text.Text
			}
			return nil
		}
	}
	return s
}

// fullyAnalyzed reports whether the verdict covers all of the request's text.
func (r *request) fullyAnalyzed() bool {
	a := &r.analysis
	whole := r.msg.complete && !r.msg.ignored
	return whole && a.hasVerdict && a.pin == "" && a.verdict.Effects&statement.Cut == 0
}

// onlyReads reports whether verdict v, of the request or a part of it, only reads and takes locks. It does not wait for
// stored code.
func (r *request) onlyReads(v *statement.Verdict) bool {
	return v.ReadsOrLocks() && r.client.code.OnlyReads(v)
}

// verdictOf analyzes a text as if it were the request.
func (r *request) verdictOf(text []byte) *statement.Verdict {
	want := &r.analysis.want
	return new(r.client.analyzer(want).Batch(text, true, *want))
}

func (r *request) executesNothing() bool {
	return r.analysis.needsHandlePlan && r.msg.complete && unserved.ExecutesNothing(&r.rpc)
}

// mayBeInTransaction reports whether the client has a transaction, or may have one that the node cannot see.
func (c *Client) mayBeInTransaction() bool {
	return c.machine.Open() || c.machine.Deferred() || c.state.PinnedBy(statement.OutOfStep)
}

// unservedClient describes the client of a request that has not run.
func (r *request) unservedClient() unserved.Client {
	c := r.client
	hasWritten := c.machine.Open() && !r.msg.resetsTransaction() && !c.state.HasOnlyRead()
	return c.conn.MarkedClient(r.transactionKind(r.verdictSoFar()), hasWritten)
}

// waitedInNode reports whether the request has waited so long, until the given time, that its cancel counts as a timeout
// even after it is sent.
func (r *request) waitedInNode(until time.Time) bool {
	return until.Sub(r.msg.start) > unserved.BlameAfter || r.waits.lock.repeats > 0
}

// delayedByNode reports whether the cancel of a request that was never sent counts as a timeout. A stall counts only for
// such a request, because one that is sent may have arrived after the stall.
func (r *request) delayedByNode(until time.Time) bool {
	return r.waitedInNode(until) || r.delayedByStall()
}

// delayedByStall reports whether the request may have arrived during a stall of the node.
func (r *request) delayedByStall() bool { return r.client.conn.DelayedByStall(r.msg.start) }

// markIfGivenUpInStall marks the client if it may have given up sending the request because the node had stalled.
func (r *request) markIfGivenUpInStall() {
	if r.msg.givenUp() && r.msg.typ != tds.PacketBulkLoad && r.delayedByStall() {
		r.analysis.want = *r.client.state.Settings()
		r.markUnsent(nil)
	}
}

// markUnsent marks the client of a request that no server has run. err is its refusal, or nil after a timeout. Call it
// before a cancel changes the transaction.
func (r *request) markUnsent(err error) *unserved.Mark {
	s := r.describeSkip(r.action(), err)
	if r.fullyAnalyzed() {
		r.analyzeSkipped()
		s.Unread = r.unreadCalls(&r.analysis.verdict)
		s.LosesState = r.losesState(&r.analysis.verdict, r.keepOptions(err))
		s.XactAbort = s.XactAbort || r.client.state.Settings().MayBe(statement.XactAbort, false) && !r.msg.reset
	}
	return r.client.conn.RecordSkip(s)
}

// describeSent describes a request that has timed out on the server, before the client got any of its response. It returns
// nil if the request is not skipped. Call it before the response changes the transaction.
func (r *request) describeSent() *unserved.Skip {
	if r.appliesOptions() { // the server completes such a batch
		return nil
	}
	s, v := r.describeSkip(r.action(), nil), &r.analysis.verdict
	// The row counts show whether a statement has completed, unless an option or a procedure hides them.
	hidesCounts := r.analysis.want.MayBe(statement.NoCount, false) || v.Changes().Has(statement.NoCount) || s.Opaque()
	s.RanInPart = s.Writes && (r.response.summary.Rows > 0 || hidesCounts || s.Begins)
	return &s
}

// markSent is markUnsent for the result of describeSent. Call it after the client's state has recorded the response.
func (r *request) markSent(s *unserved.Skip) {
	if v := &r.analysis.verdict; r.fullyAnalyzed() {
		s.Unread = r.unreadCalls(v)
		s.LosesState = r.losesState(v, r.completeOptions())
	}
	r.client.conn.RecordSkip(*s)
}

func (r *request) describeSkip(a *unserved.Action, err error) unserved.Skip {
	c, nesting := r.client, r.nestingBefore()
	return unserved.Skip{
		Nested: c.machine.Open() && nesting.Depth() > 1, // a cancel under XACT_ABORT would erase the evidence
		Action: a, Client: r.unservedClient(), Err: err, XactAbort: r.analysis.want.MayBe(statement.XactAbort, false),
		Savepoints: c.machine.Open() && !r.attempt.beganDeferred && !c.machine.Free() || c.tran.MayLackSavepoint(),
	}
}

// losesState reports whether a skipped request with verdict v is known to leave session state. kept are the options whose
// changes are not lost.
func (r *request) losesState(v *statement.Verdict, kept statement.Options) bool {
	session := r.client.sessionState(kept)
	return session.ChangedBy(v) || r.msg.typ == tds.PacketRPC && session.ChangedByPrepared(&r.rpc, func(text []byte) *statement.Verdict {
		return new(r.lastKnownAnalyzer().Text(text, true, r.analysis.want))
	})
}

func (c *Client) sessionState(kept statement.Options) *unserved.Session {
	return &unserved.Session{Base: c.login.Base, Pins: c.state.Pins(), Silenced: c.state.Silenced(), Exempt: kept}
}
