package txpool

import (
	"time"

	"sluice.internal/sluice.git/actors/backend"
	"sluice.internal/sluice.git/actors/session/internal/response"
	"sluice.internal/sluice.git/actors/session/internal/serversession"
	"sluice.internal/sluice.git/actors/session/internal/serverstate"
	"sluice.internal/sluice.git/actors/session/internal/txstate"
	"sluice.internal/sluice.git/actors/statement"
	"sluice.internal/sluice.git/tds"
)

// conclusion is the step after a response has been read completely, and before the client gets its
// last packets. It updates the tracked state of the client's session and of the server's.
type conclusion struct {
	c     *Client
	r     *request
	s     *serversession.Session
	found *response.Summary
	now   time.Time

	event       txstate.Event      // the facts from which the backend's fate follows
	diverged    statement.Options  // options in which the backend may differ from the client
	testedLevel uint8              // the isolation level before a reset whose effect is read back; 0: none
	lesson      serverstate.Lesson // cache entries to fill once the options are read back
}

func (c *Client) newConclusion(r *request) conclusion {
	return conclusion{c: c, r: r, s: c.session(), found: &r.response.found, now: c.conn.Now()}
}

// conclude runs the step, and returns what to do with the backend.
func (w *conclusion) conclude() txstate.Decision {
	c, r := w.c, w.r
	c.lease.Conn.Session.Measured(w.now.Sub(r.run.sent))
	w.assessBackend()
	w.record()
	if questions := w.openQuestions(); questions != 0 {
		w.askBackend(questions)
		w.now = c.conn.Now()
	}
	return w.decide()
}

// assessBackend records in the event any reason not to reuse the backend.
func (w *conclusion) assessBackend() {
	c, r, found, e := w.c, w.r, w.found, &w.event
	if found.RoleError != 0 {
		c.reportRoleError(w.s, found.RoleError)
	}
	e.Kind = txstate.EvDone
	unacknowledged := (r.msg.reset || r.run.resetsFirst) && !found.Reset && !r.response.lost && !r.dropped()
	e.OutOfSync = unacknowledged || found.Fatal || r.response.surplus
	// A query ends like this if its session was killed: the server hangs up a moment later.
	e.Suspect = found.Failed && found.Error == nil && !found.Cancelled && !r.msg.ignored
	e.Suspect = e.Suspect || found.Failed && c.login.Traits.Leaves()
	if !found.Cancelled && !r.msg.ignored {
		health := c.conn.JudgeBackend(c.lease.Conn, found.Failed, found.Number())
		e.Suspect, e.Failing = e.Suspect || health == backend.Suspect, health == backend.Failing
	}
}

// record applies the request's analysis and the server's reports.
func (w *conclusion) record() {
	c, r, found, e := w.c, w.r, w.found, &w.event
	dropped := r.dropped()
	w.recordReset()
	e.Unannounced = c.machine.Unannounced() && (!found.Reset || r.msg.keepsTransaction())
	o := w.outcome()
	inWrongDatabase := r.run.outsideDatabase && found.Database == "" // its USE has failed
	if inWrongDatabase {
		w.diverged |= 1 << statement.Database
		e.OutOfSync = e.OutOfSync || o.IsOpen
	}
	level := c.state.Settings.Level()
	if r.needs.any(needsStateUpdate | needsHandles | needsLoginValues) {
		w.recordState(o)
	}
	w.recordResponsePins(o)
	w.recordValues()
	w.recordChanges(o.IsOpen)
	if found.Reset && level != 0 && level == c.state.Settings.Level() {
		w.diverged |= 1 << statement.Isolation // see LeftByReset
	}
	w.s.SetSettings(c.state.Settings.Forget(w.diverged))
	if w.doubtEnvChanges(); !o.IsOpen {
		w.checkReports()
	}
	e.AwaitsNext = !inWrongDatabase && (dropped || c.settings.identityHold() > 0 && c.values.Holds(!o.Errors && r.leavesValue()))
	switch t := &found.Transaction; {
	case t.Opened():
		c.step(txstate.Event{Kind: txstate.EvBegan, Transaction: t.Descriptor})
	case t.Changed:
		c.on(txstate.EvEnded)
	}
}

// outcome returns what the response reports about the client's session.
func (w *conclusion) outcome() statement.Outcome {
	c, r, found := w.c, w.r, w.found
	o := statement.Outcome{
		Errors: found.Failed || found.Cancelled || r.msg.ignored || r.response.lost, Wire: !r.response.lost, Database: found.Database, Language: found.Language,
		WasOpen: c.machine.Open() && (!r.msg.reset || r.msg.keepsTransaction()), IsOpen: c.machine.Transaction() != 0 || w.event.Unannounced,
		RolledBack: found.Transaction.RolledBack, ReturnStatus: found.ReturnStatus, NoDocument: found.NoDocument,
		NotCompiled: found.NotCompiled(r.msg.typ) && !r.response.lost, Now: w.now,
	}
	if found.Transaction.Changed {
		o.IsOpen = found.Transaction.Descriptor != 0
	}
	return o
}

// leavesValue reports whether the client's next request may ask for a value that the response did
// not contain. A commit counts if the last request of its transaction did.
func (r *request) leavesValue() bool {
	return r.analysis.commits || r.analysis.known && r.analysis.verdict.LeavesValue()
}

// callsReset reports whether the request is an RPC of sp_reset_connection.
func (r *request) callsReset() bool {
	return r.analysis.known && r.analysis.verdict.Effects&statement.Resets != 0
}

// recordReset notes what a reset has done to the client's session and to the server's.
func (w *conclusion) recordReset() {
	if (w.found.Reset || w.r.callsReset()) && w.s.ResetLeavesDatabase() {
		w.diverged |= 1 << statement.Database
	}
	if w.found.Reset {
		w.s.ResetAcknowledged()
	}
	if w.r.msg.reset {
		w.c.applyClientReset(w.r, w.now)
	}
}

// recordState applies what the request was predicted to do to the client's session.
func (w *conclusion) recordState(o statement.Outcome) {
	c, r, v := w.c, w.r, &w.r.analysis.verdict
	before := c.state.Settings
	c.state.Release(statement.BulkLoad, "") // any message ends the server's wait for rows
	switch {
	case r.analysis.known:
		if r.callsReset() {
			c.noteResidue()
		}
		c.state.Apply(v, o)
		c.usedLoginValues(v.LoginValues())
		if pin := c.code.Ran(v, o.Errors); pin != "" {
			c.state.Pin(statement.UnseenCode, pin, v.Digest, w.now)
		}
		w.nameCursors()
	case r.msg.typ == tds.PacketTransMgr:
		c.state.ApplyManager(&r.manager, o)
	case r.msg.typ != tds.PacketBulkLoad:
		c.state.Pin(statement.NotUnderstood, "", "", w.now)
	}
	if found := r.plan.Pin(); found != "" {
		c.state.Pin(reasonOf(found), string(found), v.Digest, w.now)
	}
	r.plan.End()
	if r.callsReset() { // a reset frees the server's prepared handles
		if !o.Errors {
			w.s.Recovery.Reset()
		}
		if !o.Errors && r.rpc.Len() == 1 { // else later calls may have prepared statements
			c.handles.Reset()
		}
		w.s.Prepared.Forget()
	}
	if c.state.Settings != before {
		c.inferred.Changed(&before, &c.state.Settings)
		c.state.Settle(c.state.Settings.Relative(c.login.Base), w.now)
	}
}

// nameCursors records the handles of the cursors that the request has opened or prepared. The client
// closes the cursors by these handles.
func (w *conclusion) nameCursors() {
	state, r := &w.c.state, w.r
	cursor, opens := r.plan.Cursor()
	if opens && (cursor != 0 || !r.response.lost) {
		state.NameCursor(cursor)
	}
	prepared, told, prepares := r.plan.PreparedCursor()
	if prepares && (told || !r.response.lost) {
		state.NamePreparedCursor(prepared)
	}
	if w.found.Cancelled && (opens && cursor == 0 || prepares && !told) {
		w.s.RequireCleaning() // the cursor may exist although its handle never arrived
	}
}

// recordResponsePins adds the pins that do not come from the SQL text: those for prepared statements,
// and those that the response calls for.
func (w *conclusion) recordResponsePins(o statement.Outcome) {
	c, r := w.c, w.r
	pin := func(reason statement.Reason, name string) {
		c.state.Pin(reason, name, r.analysis.verdict.Digest, w.now)
	}
	if r.analysis.pin != "" {
		pin(reasonOf(r.analysis.pin), string(r.analysis.pin))
	}
	switch {
	case !w.found.Transaction.Distributed:
	case r.analysis.known:
		pin(statement.DTC, statement.DistributedTransaction)
	default:
		pin(statement.DTC, "")
	}
	if r.response.lost {
		pin(statement.OutOfStep, "")
	}
	if c.learned.announcing(r, o.WasOpen) && (c.settings.Transactions == AskNever || c.login.Traits.Uncounted) {
		pin(statement.OutOfStep, "transaction not announced")
	}
	if w.found.Reset && !r.msg.reset && !r.run.resetsFirst && (!r.callsReset() || o.Errors) {
		pin(statement.NotUnderstood, "reset")
		w.s.Prepared.Forget()
	}
}

// recordValues counts the request, and notes which values it has left for the next one.
func (w *conclusion) recordValues() {
	c, lane := w.c, w.c.conn.Lane()
	if ran, wrote := lane.BranchRan(); ran { // a MARS branch has finished before this request
		c.values.RanElsewhere(wrote)
		lane.Lost().Add(wrote, false)
	}
	left := w.r.left()
	wrote := c.values.Record(&w.s.Values, &left)
	lane.Counted(uint16(c.values.RowCount()))
	lane.Lost().Ended(wrote)
}

// recordChanges announces the client's changes of stored code again if the response has ended their
// transaction, and applies the unread code that is known by now.
func (w *conclusion) recordChanges(open bool) {
	c, t := w.c, &w.found.Transaction
	open = open || t.Depth > 0 && !t.Changed // without an announcement
	if t.RolledBack || t.Aborted {
		c.code.RolledBack()
	}
	if c.machine.Open() && !open || t.Changed || t.Ended {
		c.code.TransactionEnded(open)
	} else {
		c.code.Concluded(open)
	}
	c.learnCode()
}

// decide completes the event with the pins and the hold, and passes it to the state machine.
func (w *conclusion) decide() txstate.Decision {
	c, r, e := w.c, w.r, &w.event
	c.outOfStep = r.response.lost
	open := c.machine.Transaction() != 0 || e.Unannounced
	if !open && r.nextFollows() {
		r.next.tokens = c.deferBegin(nil, r.next.tran)
	}
	w.raisePins()
	if e.Pinned = c.mustKeep(r.analysis.verdict.Digest, e.Unannounced, w.now); e.AwaitsNext {
		c.hold.grant(c.values.HoldTime(c.settings.identityHold()))
	} else if !open && !e.Pinned && !e.Suspect && !e.Failing && c.shouldSave() {
		e.AwaitsNext = true
		c.hold.grant(0) // the values are saved as soon as the client has its response
	}
	c.conn.Pins.Set(c.state.Pins(), c.settings.Pins)
	if fate := c.machine.Fate(e); fate.Abnormal() {
		c.conn.Host().Log.Debug("backend is not reused as it is", "bucket", c.conn.Bucket().ID, "reason", fate.String())
	}
	d := c.step(*e)
	if !c.stateless() {
		c.stopBranches()
	}
	return d
}

// raisePins adds the pins that only the configuration asks for.
func (w *conclusion) raisePins() {
	state, raised, digest := &w.c.state, w.c.settings.Raised, w.r.analysis.verdict.Digest
	if raised.Has(statement.SetOption) && state.Settings != (statement.Settings{}) {
		state.Pin(statement.SetOption, raisedPin, digest, w.now)
	}
	if raised.Has(statement.Prepared) && w.r.prepares() {
		state.Pin(statement.Prepared, raisedPin, digest, w.now)
	}
}
