package txpool

import (
	"cmp"
	"fmt"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/internal/stack"
	"sluice.internal/sluice.git/actors/session/internal/unserved"
	"sluice.internal/sluice.git/actors/session/packets"
	"sluice.internal/sluice.git/actors/session/txpool/idlepolicy"
	"sluice.internal/sluice.git/actors/session/txpool/query"
	"sluice.internal/sluice.git/actors/session/txpool/txstate"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/tds"
)

// Receive implements client.Service. It serves one request from start to end, or handles an attention.
// An attention may arrive on a second goroutine while a request is being served.
func (c *Client) Receive(m client.Message) (again bool) {
	if m.Header.Type == tds.PacketAttention {
		c.handleAttention(m.Header.Length)
		return true
	}
	stack.ForRequest()
	r := newRequest(c, m.At)
	err := r.msg.receive(c.conn, m.Header)
	c.owner.acquire()
	defer c.owner.release()
	defer r.free()
	c.adoptOffer()
	if c.machine.Stage() == txstate.Over || c.machine.Open() && !c.survivesReview(idlepolicy.Request) {
		return false
	}
	c.beginRequest(r, m)
	if err == nil {
		err = c.readHeaders(r)
	}
	if err != nil {
		c.conn.Close(bucket.Used, client.ClientLost(err))
		return false
	}
	step := arrival{r}
	if err := step.await(); err != nil {
		return step.answerWithdrawn(err) && c.endRequest(r)
	}
	return c.serve(r) && c.endRequest(r)
}

// runSteps calls the steps in order, until one fails.
func runSteps[T any](state T, steps ...func(T) error) error {
	for _, step := range steps {
		if err := step(state); err != nil {
			return err
		}
	}
	return nil
}

// serve analyzes a request, and either answers it without a server or passes it to carryOut. It
// returns false if the session has ended.
func (c *Client) serve(r *request) bool {
	r.markIfGivenUpInStall()
	// A server that waits for the rows of a bulk load must be told that the client has abandoned the
	// load.
	if r.msg.abandoned && (r.msg.typ != tds.PacketBulkLoad || !c.machine.Held()) {
		c.takeAttention(tds.HeaderSize)
		c.acknowledgeAttention()
		return true
	}
	if !c.state.Arrived(r.msg.reset) {
		c.refuseReclaimed(r)
		return false
	}
	switch answer, denied := c.answerLocally(r); {
	case denied != nil:
		return c.refuseMarked(r, denied)
	case answer != nil:
		r.traceAnswered()
		c.respond(r, answer)
		return true
	case r.delayedByStall() && r.msg.received() && c.conn.HasCanceled():
		return r.answerCanceled()
	case r.readsLostValue(c.conn.Lane().Lost()):
		return c.refuse(r, c.conn.Error(refusal.UnreadResults, nil, ""))
	}
	return c.serveOnBackend(r)
}

// serveOnBackend passes an analyzed request to carryOut. It returns false if the session has ended.
func (c *Client) serveOnBackend(r *request) bool {
	// Options that the node has only read back in this database must not override the defaults of the next one.
	if c.lease == nil && r.analysis.verdict.Changes().Has(statement.Database) && c.state.ForgetDatabaseDefaults() != 0 {
		r.analyze()
	}
	r.decideNeeds()
	if r.needsOtherBackend() && !r.releaseForOtherBackend() {
		return false
	}
	c.conn.Running(r.describe(), r.msg.start)
	r.noteLongWrite()
	why := c.conn.BeforeDatabaseChange(c.state.Settings().Database(), r.msg.typ, r.msg.beginning(), r.msg.short())
	if why != nil && !r.msg.ignored {
		return c.refuse(r, why)
	}
	return c.carryOut(r, c.step(txstate.Event{
		Kind: txstate.EvRequest, Transaction: r.msg.headers.Transaction, Bulk: r.msg.typ == tds.PacketBulkLoad, Ignored: r.msg.ignored,
		Completes: r.appliesOptions(),
	}))
}

// answerLocally analyzes a request. It returns the complete response if no server is needed, and a denial if the client's
// mark does not admit the request.
func (c *Client) answerLocally(r *request) ([]byte, *denial) {
	answer := r.accept()
	denied := r.passMark() // even a prepare that the node answers can be a retry
	if answer != nil {
		return answer, nil
	}
	if denied != nil {
		return nil, denied
	}
	if answer = c.answerTransaction(r); answer == nil {
		return nil, nil
	}
	c.state.Values().Answered()
	if r.marked.HasRollback() { // the node answers only the rollback of a whole transaction
		c.conn.UpdateMark((*unserved.Mark).AfterRollback)
	}
	return answer, nil
}

// carryOut follows the state machine's decisions until the request is over. It returns false if
// the session has ended.
func (c *Client) carryOut(r *request, d txstate.Decision) bool {
	for {
		if d.Act == txstate.ActAcquire || d.Act == txstate.ActPrepare {
			r.newAttempt()
		}
		if d.Release && d.Act != txstate.ActCut { // ActCut still needs the lease to report the cause
			c.release(d.How, c.conn.Now())
		}
		switch d.Act {
		case txstate.ActAcquire:
			d = checkout{r}.acquire()
		case txstate.ActPrepare:
			d = c.prepare(r)
		case txstate.ActSend:
			var ended bool
			if d, ended = c.relay(r); ended {
				return false
			}
		case txstate.ActConclude:
			d = c.finish(r)
		case txstate.ActRefuse:
			if !c.refuse(r, r.err) {
				return false
			}
			d = c.stepKind(txstate.EvWritten)
		case txstate.ActStray:
			return c.refuse(r, c.conn.Error(refusal.StrayTransaction, nil, ""))
		case txstate.ActIgnored:
			c.respond(r, tds.Done{Status: tds.DoneError}.Append(nil, c.conn.Version()))
			return true
		case txstate.ActDropped:
			response := r.cancelUnsent()
			if response == nil {
				return false
			}
			c.respond(r, response)
			fallthrough
		case txstate.ActAck:
			r.answerAttention()
			d = c.stepKind(txstate.EvWritten)
		case txstate.ActProtocol:
			e := c.conn.Error(refusal.Protocol, nil, "bulk load data without a preceding INSERT BULK")
			c.closeWithError(r, bucket.Used, e)
			return false
		case txstate.ActCut:
			c.skipRest(r)
			loss := c.conn.Loss(c.lease, r.err)
			_ = c.conn.Wire.ReplyFatal(c.conn.Wire.AppendRefusal(nil, loss), client.FailedDone(r.msg.typ).Kind)
			c.conn.BackendFailed(loss, false)
			return false
		case txstate.ActEnd:
			c.conn.Close(d.How, nil)
			return false
		default:
			return true
		}
	}
}

// finish concludes a response, and releases the backend unless the client keeps it. Only then does it
// send the last packets, because the client may be slow to read them. See also conclusion.respondEarly.
func (c *Client) finish(r *request) txstate.Decision {
	step := r.newConclusion()
	step.assessBackend()
	d := step.conclude()
	r.recordSetupSuccess(step.Now)
	// A MARS branch that has answered its request ends without a cause, which would disconnect its client.
	if step.Event.OutOfSync && !c.machine.Left() && !c.conn.Lane().IsBranch() {
		c.conn.SetCause(&client.LostError{Side: "backend", Err: cmp.Or(step.probeErr, client.ErrOutOfSync)})
	}
	if d.Release && d.Act == txstate.ActNone {
		r.attempt.handedOver = c.lease != nil && c.lease.InDemand()
		c.release(d.How, step.Now)
		r.yieldAfterHandoff()
	}
	c.code.AwaitAnnounced()
	c.conn.Served(0)
	r.response.sendLast()
	if d.Act == txstate.ActEnd {
		_ = c.conn.Wire.AwaitBacklog() // the session ends either way
		return d
	}
	c.conn.Bucket().Metrics.QuerySeconds.Update(r.response.writtenAt.Sub(r.response.start).Seconds())
	return c.stepKind(txstate.EvWritten)
}

// endRequest makes the client idle. It returns true if this goroutine must resume reading from the
// client.
func (c *Client) endRequest(r *request) bool {
	if r.msg.ackPending {
		c.acknowledgeAttention()
	}
	r.rollback.markIfIncomplete(r)
	c.inheritsExtension = r.nextInheritsExtension()
	r.plan.End()
	c.settleReset(r)
	at, found := r.response.writtenAt, &r.response.summary
	if at.IsZero() { // the node generated the response itself
		at = c.conn.Now()
	}
	if found.Database != "" {
		c.conn.Pass.Locate(found.Database, nil, true)
	}
	if c.conn.Wire.Backlogged() {
		at = c.idleUntilClientReads(at)
	}
	c.stopBranches() // not earlier, because other MARS requests may need a branch to get past the backlog
	c.trackTables(r, at)
	result := client.Result{At: at, Rows: found.Rows, Failed: found.Failed || r.err != nil, Hold: c.beginIdle(at), Stateful: c.withholdsContext() || c.conn.Mark() != nil}
	result.AwaitsRows = c.state.PinnedBy(statement.BulkLoad)
	if c.conn.Tracing() {
		r.addTraceDetails(&result)
	}
	if c.conn.EndRequest(result) != client.NextRead {
		return false
	}
	r.yieldAfterHandoff()
	return true
}

// beginRequest ends the client's idle time, and records the type and the reset of its request.
func (c *Client) beginRequest(r *request, m client.Message) {
	h, lane := m.Header, c.conn.Lane()
	c.endIdle()
	c.state.ReadPauses().EndIdle(m.Pause)
	if ran, wrote := lane.BranchRan(); ran {
		rows := query.RowCount(lane.BranchRowCount())
		c.state.Values().RanElsewhere(wrote)
		c.state.Values().CountedElsewhere(rows)
		lane.Lost().Add(wrote, wrote && rows == 0)
	}
	r.msg.typ = h.Type
	r.msg.status = h.Status
	r.msg.spid = h.SPID
	r.msg.idleBefore = m.Pause
	c.resets.applyPending(r)
	if r.msg.reset {
		c.state.Values().Reset()
		lane.Lost().Reset()
	}
	c.conn.ReviseMark(m.Pause, h.Status)
	c.recordResetHistory(r, c.conn.Wire.CountRequest(h.Type) == 1)
}

// readHeaders decodes a buffered request's ALL_HEADERS, and translates its transaction descriptor.
func (c *Client) readHeaders(r *request) error {
	if r.msg.typ == tds.PacketBulkLoad || r.msg.givenUp() { // these messages may be empty
		return nil
	}
	var err error
	if r.msg.headers, err = tds.DecodeAllHeaders(r.msg.payload(), c.conn.Version()); err != nil {
		return fmt.Errorf("%w: %w", packets.ErrMalformed, err)
	}
	c.translateDescriptor(r)
	return nil
}

// describe returns the statement that the request runs, for statistics and logs. The text of a
// prepared statement is treated like batch text.
func (r *request) describe() client.Statement {
	conn, call := r.client.conn, &r.rpc.First
	switch {
	case r.msg.ignored:
		return client.Statement{}
	case r.msg.typ != tds.PacketRPC || !r.analysis.needsHandlePlan:
	case call.HasText():
		return conn.Describe(tds.PacketSQLBatch, call.Stmt.UTF16)
	case call.Runs() != nil:
		return conn.Describe(tds.PacketSQLBatch, call.Runs())
	case call.Proc == 0:
		return conn.Describe(tds.PacketSQLBatch, call.Name)
	}
	return conn.Describe(r.msg.typ, r.msg.body())
}
