package txpool

import (
	"time"

	"sluice.internal/sluice.git/actors/backend"
	"sluice.internal/sluice.git/actors/session/internal/txstate"
	"sluice.internal/sluice.git/actors/statement"
	"sluice.internal/sluice.git/tds"
)

// conclude updates what is known of the client's session and of the server's from a response
// that was read to its end. It returns the event for the state machine.
func (p *Pool) conclude(r *request) txstate.Event {
	a := &r.response.found
	s := p.session()
	now := p.conn.Now()
	r.response.ended = now
	p.lease.Conn.Session.Measured(now.Sub(r.run.sent))
	if a.RoleError != 0 {
		p.reportRoleError(s, a.RoleError)
	}
	stays := p.concludeReset(r, s, now)
	dropped := r.dropped()
	e := p.endOf(r, dropped)
	e.Unannounced = p.core.Unannounced() && (!a.Reset || r.keepsTransaction())
	o := p.outcome(r, e.Unannounced)
	inWrongDatabase := r.run.outsideDatabase && a.Database == "" // a USE that did not lead back
	e.OutOfSync = e.OutOfSync || inWrongDatabase && o.IsOpen
	before := p.state.Settings
	p.concludeState(r, s, o)
	p.concludeTurn(r, s)
	p.concludeChanges(r, o.IsOpen)
	if p.state.Settings != before {
		p.inferred.Changed(&before, &p.state.Settings)
		p.state.Settle(p.state.Settings.Relative(p.login.base), now)
	}
	if stays || inWrongDatabase {
		r.run.diverged |= 1 << statement.Database
	}
	if level := before.Level(); a.Reset && level != 0 && level == p.state.Settings.Level() {
		r.run.diverged |= 1 << statement.Isolation // see LeftByReset
	}
	s.settings = p.state.Settings.Forget(r.run.diverged)
	if p.noteEnvChanges(r, s); !o.IsOpen {
		p.checkReports(r, s)
	}
	e.AwaitsNext = !inWrongDatabase && (dropped || p.settings.Linger > 0 && p.values.Holds(!o.Errors && r.leavesValue()))
	switch t := &a.Transaction; {
	case t.Opened():
		p.step(txstate.Event{Kind: txstate.EvBegan, Transaction: t.Descriptor})
	case t.Changed:
		p.on(txstate.EvEnded)
	}
	return e
}

// outcome is what the response tells of the client's session. unannounced means that a transaction
// is open of which the server has not told.
func (p *Pool) outcome(r *request, unannounced bool) statement.Outcome {
	a := &r.response.found
	o := statement.Outcome{
		Errors: a.Failed || a.Cancelled || r.msg.ignored || r.response.lost, Wire: !r.response.lost, Database: a.Database, Language: a.Language,
		WasOpen: p.core.Open() && (!r.msg.reset || r.keepsTransaction()), IsOpen: p.core.Transaction() != 0 || unannounced, RolledBack: a.Transaction.RolledBack,
		ReturnStatus: a.ReturnStatus, NoDocument: a.NoDocument, NotCompiled: a.NotCompiled(r.msg.typ) && !r.response.lost, Now: r.response.ended,
	}
	if a.Transaction.Changed {
		o.IsOpen = a.Transaction.Descriptor != 0
	}
	return o
}

// leavesValue reports whether the client's next request may ask for a value that the response did
// not contain. A commit counts if the last request of its transaction did.
func (r *request) leavesValue() bool {
	return r.judged.commits || r.judged.known && r.judged.verdict.LeavesValue()
}

// concludeReset notes what a reset has done to the client's session and to the server's. It
// returns true if the server's may be in another database than the client's login.
func (p *Pool) concludeReset(r *request, s *backendSession, now time.Time) (stays bool) {
	reset := r.response.found.Reset
	stays = (reset || r.judged.known && r.judged.verdict.Effects&statement.Resets != 0) && (s.neutral || p.login.stays(&s.settings))
	if reset {
		p.resetAcknowledged(s)
	}
	if r.msg.reset {
		p.applyClientReset(r, now)
	}
	return stays
}

// applyClientReset updates the client's state once the server has had the request's reset.
func (p *Pool) applyClientReset(r *request, now time.Time) {
	// Servers do not tell of every transaction, not to TDS 7.1 for one.
	untold := r.keepsTransaction() && p.core.Transaction() == 0 && p.state.Pinned()
	p.resetState()
	switch {
	case untold && p.core.Unannounced():
		p.state.Pin(statement.Transaction, "", "", now)
	case untold:
		p.state.Pin(statement.OutOfStep, "transaction not announced", "", now)
	}
}

// endOf returns the event for the end of a response, with all reasons for not using the
// backend again.
func (p *Pool) endOf(r *request, dropped bool) txstate.Event {
	a := &r.response.found
	e := txstate.Event{Kind: txstate.EvDone}
	e.OutOfSync = (r.msg.reset || r.run.resetsFirst) && !a.Reset && !r.response.lost && !dropped || a.Fatal
	// A query ends like this if its session was killed: the server hangs up a moment later.
	e.Suspect = a.Failed && a.Error == nil && !a.Cancelled && !r.msg.ignored
	e.Suspect = e.Suspect || a.Failed && p.login.traits.Leaves()
	if !a.Cancelled && !r.msg.ignored {
		s := p.conn.JudgeBackend(p.lease.Conn, a.Failed, a.Number())
		e.Suspect, e.Failing = e.Suspect || s == backend.Suspect, s == backend.Failing
	}
	return e
}

// concludeState notes what the request has done to the client's session, and what pins the
// client from now on.
func (p *Pool) concludeState(r *request, s *backendSession, o statement.Outcome) {
	p.state.Release(statement.BulkLoad, "") // any message ends the server's wait for rows
	switch {
	case r.judged.known:
		if r.judged.verdict.Effects&statement.Resets != 0 {
			s.needsCleaning = s.needsCleaning || p.leavesResidue()
		}
		p.state.Apply(&r.judged.verdict, o)
		p.concludeCode(&r.judged.verdict, o)
		p.concludeCursors(r, s)
	case r.msg.typ == tds.PacketTransMgr:
		p.state.ApplyManager(&r.manager, o)
	case r.msg.typ != tds.PacketBulkLoad:
		p.state.Pin(statement.NotUnderstood, "", "", o.Now)
	}
	p.concludePins(r, o)
	r.plan.End()
	p.concludeResetCall(r, s, o)
}

// concludeResetCall handles a reset that no bit asked for: an RPC of sp_reset_connection, or
// an ENVCHANGE 18 that nothing predicted. Either frees the server's prepared handles.
func (p *Pool) concludeResetCall(r *request, s *backendSession, o statement.Outcome) {
	called := r.judged.known && r.judged.verdict.Effects&statement.Resets != 0
	switch {
	case called && !o.Errors:
		s.recovery.Reset()
		if r.rpc.Len() == 1 { // else later calls may have prepared statements
			p.handles.Reset()
		}
	case r.response.found.Reset && !r.msg.reset && !r.run.resetsFirst:
		p.state.Pin(statement.NotUnderstood, "reset", r.judged.verdict.Digest, o.Now)
	case !called:
		return
	}
	s.prepared.Forget()
}

// concludeCursors gives the cursors that the request has opened or prepared their names: the
// handles by which the client will close them.
func (p *Pool) concludeCursors(r *request, s *backendSession) {
	cursor, opens := r.plan.Cursor()
	if opens && (cursor != 0 || !r.response.lost) {
		p.state.NameCursor(cursor)
	}
	prepared, told, prepares := r.plan.PreparedCursor()
	if prepares && (told || !r.response.lost) {
		p.state.NamePreparedCursor(prepared)
	}
	if r.response.found.Cancelled && (opens && cursor == 0 || prepares && !told) {
		// The cursor may exist although its handle never arrived. A reset closes it.
		s.needsCleaning = true
	}
}

// concludePins pins the client for what is not in the request's text: its prepared statements, and
// what the response showed or left open.
func (p *Pool) concludePins(r *request, o statement.Outcome) {
	digest := r.judged.verdict.Digest
	if r.judged.pin != "" {
		p.state.Pin(reasonOf(r.judged.pin), string(r.judged.pin), digest, o.Now)
	}
	if found := r.plan.Pin(); found != "" {
		p.state.Pin(reasonOf(found), string(found), digest, o.Now)
	}
	if r.response.found.Transaction.Distributed {
		name := ""
		if r.judged.known {
			name = statement.DistributedTransaction
		}
		p.state.Pin(statement.DTC, name, digest, o.Now)
	}
	if r.response.lost {
		p.state.Pin(statement.OutOfStep, "", digest, o.Now)
	}
	if p.learned.announcing(r, o.WasOpen) && (p.settings.Transactions == AskNever || p.login.traits.Uncounted) {
		p.state.Pin(statement.OutOfStep, "transaction not announced", digest, o.Now)
	}
}

// concludeTurn counts the request, and notes which values it left for the next one.
func (p *Pool) concludeTurn(r *request, s *backendSession) {
	mars := p.conn.Lane()
	if ran, wrote := mars.RanBeside(); ran { // and was over before this one
		p.values.RanElsewhere(wrote)
		mars.Lost().Add(wrote, false)
	}
	left := r.left()
	wrote := p.values.Record(&s.values, &left)
	mars.Counted(uint16(p.values.RowCount()))
	mars.Lost().Ended(wrote)
}

// decide ends a response once it is known what the request left.
func (p *Pool) decide(r *request, e txstate.Event) txstate.Decision {
	p.outOfStep = r.response.lost
	open := p.core.Transaction() != 0 || e.Unannounced
	if !open && r.nextFollows() {
		r.next.tokens = p.deferBegin(nil, r.next.tran)
	}
	p.decidePins(r, &e)
	if e.AwaitsNext {
		p.hold.grant(p.values.HoldTime(p.settings.Linger))
	} else if !open && !e.Pinned && !e.Suspect && !e.Failing && p.shouldSave() {
		e.AwaitsNext = true
		p.hold.grant(0) // the values are saved as soon as the client has its response
	}
	p.conn.Pins.Set(p.state.Pins(), p.settings.Pins)
	d := p.step(e)
	if !p.stateless() {
		p.stopBranches()
	}
	return d
}
