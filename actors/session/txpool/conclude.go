package txpool

import (
	"fmt"
	"slices"
	"time"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/internal/unserved"
	"sluice.internal/sluice.git/actors/session/txpool/clientstate"
	"sluice.internal/sluice.git/actors/session/txpool/deferred"
	"sluice.internal/sluice.git/actors/session/txpool/query"
	"sluice.internal/sluice.git/actors/session/txpool/txstate"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/analysis/storedcode"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/internal/wait"
	"sluice.internal/sluice.git/tds"
)

// conclusion is the step after a response has been read completely, and usually before the client gets its
// last packets. It passes the response to the client's state, and runs the queries that are needed to
// determine that state.
type conclusion struct {
	clientstate.Conclusion
	c        *Client
	r        *request
	probeErr error // why a probe got no answer
	wrote    bool  // the request may have written
}

func (r *request) newConclusion() conclusion {
	c, a := r.client, &r.analysis
	rejected := r.discardIfRejected()
	return conclusion{c: c, r: r, Conclusion: clientstate.Conclusion{
		Outcome: r.valuesOutcome(), Verdict: &a.verdict, Payload: r.msg.payload(), Manager: &r.manager, Plan: &r.plan, Pin: a.pin, Needs: r.needs, Now: c.conn.Now(),
		Reset: r.msg.reset, KeepsTransaction: r.msg.keepsTransaction(), NodeReset: r.attempt.resetsFirst, Dropped: r.resetWasDiscarded(),
		OutsideDatabase: r.attempt.outsideDatabase, Commits: r.commitsInHold, Prepares: r.prepares(), Branch: c.conn.Lane().IsBranch(), KeptLevel: r.levelBeforeReset(),
		Holds: c.nextStartsIdentityHold, AsksAtOnce: r.next.wanted || c.machine.Deferred() || c.shadow() != nil || r.marked.HasRollback() || r.rollback.missed,
		Rejected: rejected, FailedRead: aside{r}.isFailedRead(),
	}}
}

// levelBeforeReset helps the node learn whether the server's resets keep the isolation level. It
// returns the level from before the request's reset, for comparison with the level afterwards. It
// returns 0 if that test is not needed or would prove nothing. A request that sets any level, even
// the current one, hides what the reset did.
func (r *request) levelBeforeReset() uint8 {
	a := &r.analysis
	tests := r.msg.reset && a.want.Level() != 0 && r.client.login.Policy.TestsLevel()
	plain := a.hasVerdict && !r.attempt.long && a.verdict.Effects&(statement.Unseen|statement.Transactions) == 0
	if !tests || !plain || !a.verdict.Harmless() {
		return 0
	}
	if r.msg.typ == tds.PacketSQLBatch {
		v := r.client.settings.Judge.Batch(r.msg.body(), true, statement.Settings{})
		if v.Settings.Level() != 0 || v.Settings.Unknown().Has(statement.Isolation) {
			return 0
		}
	}
	return a.want.Level()
}

// conclude records the session state after the response, and returns what to do with the backend.
func (w *conclusion) conclude() txstate.Decision {
	c, r := w.c, w.r
	r.analysis.tables.conclude(r, w.Now)
	wasOpen := c.machine.Open() && (!w.Reset || w.KeepsTransaction || w.Dropped)
	if !wasOpen {
		c.state.ForgetTransaction()
	}
	if !wasOpen && !c.machine.Deferred() {
		c.tran.Ended() // in TDS 7.1, it may still describe an earlier transaction
	}
	certainlyOpen := wasOpen && !c.state.InDoubt()
	timedOut := w.timedOut()
	var sent *unserved.Skip
	switch {
	case timedOut && r.msg.ignored:
		r.markUnsent(nil)
	case timedOut:
		sent = r.describeSent()
	case r.attempt.wrongValue != nil:
		r.markWrongValue()
	case w.Response.Cancelled && c.shadow() == nil:
		c.conn.LogTimeoutOnServer()
	}
	missed := w.missedSavepoint() // before the response changes the transaction
	w.record()
	if sent != nil {
		r.markSent(sent)
	}
	c.nextStartsIdentityHold = false
	if err := w.askServer(); !query.Answered(err) {
		c.conn.Host().Log.Warn("closing backend: session state probe failed", "bucket", c.conn.Bucket().ID, "err", err)
		w.Event.OutOfSync, w.probeErr = true, fmt.Errorf("session state probe failed: %w", err)
	}
	if !timedOut && r.attempt.wrongValue == nil { // otherwise a statement after the ROLLBACK may be missing
		w.reviseMark(certainlyOpen)
	}
	if missed != nil {
		c.conn.RecordSkip(missed.OfMissedSavepoint(!w.Open()))
	}
	if !w.Open() && r.mustBeginNext() {
		r.next.tokens = r.deferBegin(nil, r.next.tran)
	}
	w.Decide()
	w.RecordTransaction(wasOpen, &r.analysis.want)
	c.publishPins()
	if c.state.Pinned() {
		c.lease.Pin()
	}
	fate := c.machine.Fate(&w.Event)
	r.trace.fate = fate.String()
	if fate.Abnormal() {
		c.conn.Host().Log.Debug("backend is not reused as it is", "bucket", c.conn.Bucket().ID, "reason", fate.String())
	}
	d := c.step(w.Event)
	if c.conn.NoteRequest(w.wrote, w.Response.Transaction.Ended) { // only now is a transaction without a token recorded
		r.noteWrites()
	}
	if !c.state.Stateless() {
		c.stopBranches()
	}
	return d
}

// timedOut reports whether the client has canceled a request that the node had delayed, before any of its response.
// A client can also cancel a long request by setting the IGNORE bit.
func (w *conclusion) timedOut() bool {
	r := w.r
	canceled := w.Response.Cancelled || r.msg.ignored && r.err == nil
	return r.attempt.delayed && canceled && !w.c.machine.Left()
}

// missedSavepoint describes the request if a ROLLBACK in it has missed a savepoint that a release may have discarded, and
// otherwise returns nil. The client's COMMIT would store the writes that it has tried to undo. A ROLLBACK to the name of a
// nested transaction gets the same error on a direct connection, so it does not count.
func (w *conclusion) missedSavepoint() *unserved.Skip {
	if !w.c.tran.MayLackSavepoint() || len(w.Response.UnknownSavepoints) == 0 || w.c.shadow() != nil {
		return nil
	}
	w.awaitTransactionNames()
	mayBeLost := func(text string) bool { return !w.Verdict.RollsBackToOwnBegin(text, w.c.code.Known) }
	if !slices.ContainsFunc(w.Response.UnknownSavepoints, mayBeLost) {
		return nil
	}
	return new(w.r.describeSkip(w.r.action(), nil))
}

// awaitTransactionNames waits until the stored code that the request has run is read, for at most storedcode.MaxWait.
// The lookup does not get the client's backend, because a catalog query would clear @@ERROR there. A cancel does not end
// the wait, because the client would then lose its transaction.
func (w *conclusion) awaitTransactionNames() {
	c, unread := w.c, w.Verdict.Unread()
	if len(unread) == 0 || !w.r.mayRunCode() {
		return
	}
	defer c.code.Unfollow()
	woken, until := newSignal(), time.Now().Add(storedcode.MaxWait)
	over := func(bool) (bool, error) { return c.conn.Closed() || !c.code.Precede(unread, woken.notify), nil }
	_ = w.r.wait(delay{reason: wait.Lookup, until: until, poll: lookupRetryInterval, wake: woken, over: over}) // unread code counts as a risk
	w.Now = c.conn.Now()
}

// assessBackend records the backend's response time, and in the event any reason not to reuse it.
func (w *conclusion) assessBackend() {
	c, r, found, e := w.c, w.r, w.Response, &w.Event
	c.lease.Conn.Session.Measured(w.Now.Sub(r.attempt.sent))
	if found.RoleError != 0 {
		c.reportRoleError(c.session(), found.RoleError)
	}
	carriedReset := r.msg.reset || r.attempt.resetsFirst
	unacknowledged := carriedReset && !found.Reset && !r.response.unparsable && !w.Dropped
	stranded := found.RoleError != 0 && c.state.Pinned() && c.lease.Conn.Stranded() // the pinned client would never reach the primary
	e.OutOfSync = unacknowledged || stranded || found.Fatal || r.response.hasTrailingData
	// A query fails without an error token if its session was killed; the server disconnects soon after.
	e.Suspect = found.Failed && found.Error == nil && !found.Cancelled && !r.msg.ignored
	e.Suspect = e.Suspect || found.Failed && c.login.Traits.Leaves()
	if !found.Cancelled && !r.msg.ignored {
		health := c.conn.JudgeBackend(c.lease.Conn, found.Failed, found.Number())
		e.Suspect, e.Failing = e.Suspect || health == backend.Suspect, health == backend.Failing
	}
}

// record passes the response to the client's state, its MARS lane and its state machine.
func (w *conclusion) record() {
	c, lane := w.c, w.c.conn.Lane()
	if ran, wrote := lane.BranchRan(); ran { // a MARS branch has finished before this request
		c.state.Values().RanElsewhere(wrote)
		lane.Lost().Add(wrote, false)
	}
	wrote := c.state.Apply(&w.Conclusion)
	lane.Counted(uint16(c.state.Values().RowCount()))
	lane.Lost().Ended(wrote)
	if w.CallsReset() && !w.Failed() && w.OneCall { // with several calls, a later one may have prepared statements
		c.handles.Reset()
	}
	if w.Response.Transaction.Changed { // a server may use the same descriptors again
		c.tran = deferred.Transaction{}
	}
	switch t := &w.Response.Transaction; {
	case t.Opened():
		c.step(txstate.Event{Kind: txstate.EvBegan, Transaction: t.Descriptor})
	case t.Changed:
		c.stepKind(txstate.EvEnded)
	}
	w.wrote = wrote
}

// askServer runs the queries for what the response has left unknown. If the result is not query.Answered, the session must end.
func (w *conclusion) askServer() error {
	probes := w.PlanProbes()
	if !probes.Any() && !w.owesNestedBegin() {
		return nil
	}
	err := w.runProbes(probes)
	w.Now = w.c.conn.Now()
	return err
}

// runProbes first determines whether a transaction is open, because that decides what else the backend needs.
func (w *conclusion) runProbes(probes clientstate.Probes) error {
	owesBegin := w.owesNestedBegin() // before the query, which may change Open
	if probes.TranCount {
		w.respondEarly()
		// If the server fails the query, the transaction counts as open, and the node asks again later.
		if err := w.AskTransaction(w.r.prober()); !query.Answered(err) {
			return err
		}
	}
	switch {
	case !w.Open():
		return w.probeOutsideTransaction()
	case owesBegin:
		w.RecordNestedBegin()
		return w.nestNext()
	}
	return nil // the transaction keeps the backend anyway, so the other probes wait for its end
}

// owesNestedBegin reports whether the client asked to end its transaction and begin the next, while a transaction
// may still be open. Unless the server shows that none is, nestNext must send that BEGIN, now or after a later
// answer. Without it, the client's next statements would commit one by one.
func (w *conclusion) owesNestedBegin() bool {
	return w.Open() && w.r.mustBeginNext() && !w.Response.Cancelled && !w.Event.OutOfSync
}

// probeOutsideTransaction determines the state that decides whether the client can release its backend.
func (w *conclusion) probeOutsideTransaction() error {
	err := w.readCode()
	if query.Answered(err) {
		err = w.Settle(w.r.prober())
	}
	if err == nil && w.MarkedByCancel() {
		err = w.r.link().WithdrawCancelReport()
	}
	return err
}

// respondEarly sends the end of the response before the query for @@TRANCOUNT, unless the response
// depends on the answer. It does if it reports the session's recovery state or the next transaction's
// descriptor, or if other nodes must first learn of committed DDL. With MARS, the end of a response
// starts the next stream's request.
func (w *conclusion) respondEarly() {
	c, r := w.c, w.r
	announcesNext := r.next.wanted && c.conn.Version().AtLeast(tds.V72)
	plain := c.shadow() == nil && c.conn.Lane() == nil && c.recovery == nil
	if plain && !announcesNext && !c.code.HasPendingChanges() {
		r.response.sendLast()
	}
}

// readCode waits, for about storedcode.MaxWait at most, until the stored code that the client has
// just run is read. It lends the client's backend for the catalog queries. It waits only while
// unread-code pins hold every connection, because no other request can start then.
func (w *conclusion) readCode() error {
	c := w.c
	if !c.state.CodeRead(w.Now) || c.shadow() != nil || !c.state.Values().SurvivesQuery() || !c.mayRunLookup(nil, false) {
		return nil
	}
	defer c.state.CodeRead(w.Now)
	deadline := w.Now.Add(storedcode.MaxWait)
	return c.runLookupsWhile(false, deadline, func(wake func()) bool {
		if !c.state.CodeRead(w.Now) || !c.followCode(wake) {
			return false
		}
		c.code.Show(&c.lease.Code)
		return c.askAllHeld(bucket.AllHeld{}, deadline)
	})
}
