package txpool

import (
	"cmp"

	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/internal/response"
	"sluice.internal/sluice.git/actors/session/txpool/txstate"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/analysis/storedcode"
	"sluice.internal/sluice.git/observation/readiness"
	"sluice.internal/sluice.git/tds"
)

// shadowRequest is the request that a Shadow follows.
type shadowRequest struct {
	*request // nil between requests
	stage    shadowStage
	digest   string // the request's first statement, without literals
	cost     readiness.Cost

	outcome      readiness.Outcome
	onlyControls bool // the request only begins or ends a transaction, or sets a savepoint
}

type shadowStage uint8

const (
	shadowBuffering shadowStage = iota
	shadowAnalyzed              // the request may wait for stored code
	shadowRunning
	shadowAnsweredLocally // the node would not send the request to a server
)

// Request passes the next packet of a request, which it may modify. If the result is not nil,
// transaction pooling would wait for that lookup. The caller should wait too, and must then pass the
// same packet again.
func (s *Shadow) Request(h tds.Header, packet []byte) *storedcode.Lookup {
	c, x := s.client, &s.current
	if x.request == nil {
		x.request = newRequest(c, c.conn.Now())
		c.beginRequest(x.request, client.Message{Header: h})
	}
	if x.stage == shadowBuffering {
		if x.msg.add(h, packet) && !x.msg.complete {
			return nil
		}
		x.stage = s.analyze()
	}
	if x.stage == shadowAnalyzed {
		if x.waits.lookups > 0 {
			x.analyze()
		}
		if lookup := s.code.lookUp(x.request); lookup != nil && x.waits.lookups < maxLookups {
			x.waits.lookups++
			return lookup
		}
		x.stage = s.start()
	}
	if x.stage == shadowRunning && !x.msg.complete {
		s.stream(h, packet[tds.HeaderSize:])
	}
	return nil
}

// Answered reports whether the node itself would answer the current request.
func (s *Shadow) Answered() bool { return s.current.stage == shadowAnsweredLocally }

// analyze analyzes the buffered request, in place of Client.serve, and returns its next stage.
func (s *Shadow) analyze() shadowStage {
	c, r := s.client, s.current.request
	if r.msg.reset {
		s.code.calledUnread = false
		s.tables = shadowTables{}
		s.server.reset(r.msg.keepsTransaction())
	}
	s.useNodeDescriptor(r)
	if c.readHeaders(r) != nil {
		return shadowAnsweredLocally // the server closes the connection
	}
	s.beginOutcome()
	c.state.CodeRead(c.conn.Now())
	if answer, _ := c.answerLocally(r); answer != nil {
		return shadowAnsweredLocally
	}
	s.restoreTables()
	r.decideNeeds()
	s.current.digest = r.digest()
	return shadowAnalyzed
}

// useNodeDescriptor writes the descriptor that the node has issued into a request. The observed client
// knows only the server's.
func (s *Shadow) useNodeDescriptor(r *request) {
	c := s.client
	if !c.machine.Deferred() || r.msg.typ == tds.PacketBulkLoad {
		return
	}
	if headers, err := tds.DecodeAllHeaders(r.msg.payload(), c.conn.Version()); err == nil && headers.Transaction != 0 {
		s.server.descriptor = headers.Transaction
		ours, _ := c.tran.Descriptors()
		r.msg.setTransaction(ours)
	}
}

// start simulates the acquire and prepare steps, and returns the request's next stage. The observed session
// already has the client's settings, statements and values.
func (s *Shadow) start() shadowStage {
	c, r := s.client, s.current.request
	if r.msg.ignored && r.msg.typ != tds.PacketBulkLoad {
		return shadowAnsweredLocally
	}
	// In a busy pool, the backend of an identity hold goes to a waiting client.
	s.current.cost.Checkout = c.machine.Free()
	s.current.cost.Setup = c.machine.Deferred() || r.analysis.want != statement.Settings{}
	if c.stepKind(txstate.EvRequest).Act == txstate.ActAcquire {
		s.attach(&r.analysis.want)
	}
	w := preparation{c, r, c.session(), r.link()}
	r.attempt.analysisGaps = r.analysisGaps()
	s.followNames(r)
	_ = w.beginDeferred() // an assumed BEGIN does not fail
	if r.msg.reset {
		w.s.Prepared.Forget()
	}
	for w.s.Prepared.Due() {
		w.s.Prepared.Cleanup(nil, c.conn.Version())
	}
	if r.analysis.needsHandlePlan { // not PrepareCombined, because the server gets the request unchanged
		r.plan.Prepare(r.msg.payload(), &r.rpc, &c.handles, w.s.Prepared, r.scope(), c.machine.Transaction())
	}
	if r.analysis.needsHandlePlan && r.plan.Long() {
		r.plan.Add(r.msg.payload())
		r.sendableBytes(false)
	}
	c.stepKind(txstate.EvReady)
	r.attempt.hasRowCount = true
	r.attempt.long = !r.msg.complete
	r.response.unparsable = c.state.OutOfStep()
	c.login.Format.Begin(&r.response.walker, &r.response)
	return shadowRunning
}

// stream analyzes one further packet of a long request, in place of transmitLong.
func (s *Shadow) stream(h tds.Header, payload []byte) {
	r := s.current.request
	r.msg.recordEnd(h)
	if r.analysis.needsHandlePlan && r.plan.Long() {
		_ = r.rewriteRest(payload, h.EOM(), func([]byte, bool) error { return nil })
	} else {
		r.readRest(payload, h.EOM())
	}
	if r.analysis.streamed && r.msg.complete {
		r.finishCallScan()
	}
}

// Response passes the next packet of the response, which it may modify.
func (s *Shadow) Response(h tds.Header, packet []byte) {
	if s.current.stage != shadowRunning {
		return
	}
	f := &s.current.response
	f.walk(packet[tds.HeaderSize:])
	f.omitted.cuts = f.omitted.cuts[:0]
	if h.EOM() {
		f.checkParsed(f.walker.EndOfMessage())
	}
}

// ResponseEnd is what session pooling knows at the end of a response.
type ResponseEnd struct {
	Cancelled bool // an attention was sent
	TranCount int  // an estimate of @@TRANCOUNT, which omits implicit transactions that were not announced
}

// End concludes the current request, or an attention between requests. It returns the work that
// transaction pooling would do before the request, if another client had used the backend meanwhile, and
// the part of the outcome that the packets show.
func (s *Shadow) End(e ResponseEnd) (readiness.Cost, readiness.Outcome) {
	c, x := s.client, &s.current
	defer s.endRequest()
	switch {
	case x.stage == shadowRunning:
		s.conclude(e)
	case e.Cancelled && c.state.PinnedBy(statement.BulkLoad):
		c.state.LoadAbandoned(c.conn.Now())
	}
	if !c.machine.Open() && !c.machine.Deferred() {
		s.server.transactionEnded()
	}
	if x.request != nil {
		c.settleReset(x.request)
	}
	c.state.Finished(c.conn.Age())
	x.cost.OwnHostName = s.matchesHostName || c.state.NeededValues()&(statement.LoginHostName|statement.LoginProcessID) != 0
	x.outcome.Open = s.hasUsedTransaction()
	return x.cost, x.outcome
}

// conclude applies the response to the client's state, and may release the backend. It replaces Client.finish.
func (s *Shadow) conclude(e ResponseEnd) {
	c, r := s.client, s.current.request
	found := &r.response.summary
	if !r.msg.complete {
		r.markDiscarded()
	}
	found.Cancelled = found.Cancelled || e.Cancelled
	found.Reset = found.Reset || r.msg.reset && !response.AcknowledgesResets(c.conn.Version())
	r.analysis.verdict.Digest = cmp.Or(s.current.digest, r.analysis.verdict.Digest, r.kindDigest())
	s.cause.last = r.analysis.verdict.Digest
	s.completeOutcome()
	rejected := r.discardIfRejected()
	s.server.applyResponse(r, e.TranCount)
	if r.analysis.hasVerdict && !rejected {
		s.observer.Ran(&r.analysis.verdict)
	}
	c.stepKind(txstate.EvResponseRead)
	step := r.newConclusion()
	if d := step.conclude(); d.Release {
		c.release(d.How, step.Now)
	}
	c.stepKind(txstate.EvWritten)
	s.noteTableFeatures(r)
	s.updateCause()
}

func (s *Shadow) endRequest() {
	if s.current.request != nil {
		s.current.free()
	}
	s.current = shadowRequest{}
}
