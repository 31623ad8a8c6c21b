package txpool

import (
	"errors"

	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/packets"
	"sluice.internal/sluice.git/actors/session/txpool/clientstate"
	"sluice.internal/sluice.git/actors/session/txpool/lastvalues"
	"sluice.internal/sluice.git/actors/session/txpool/query"
	"sluice.internal/sluice.git/actors/session/txpool/serversession"
	"sluice.internal/sluice.git/actors/session/txpool/txstate"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/analysis/storedcode"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/tds"
)

// prepare makes the backend ready for the request. It restores the client's settings, begins its
// deferred transaction, and restores the prepared statements and earlier values that the request
// needs. If a reset is due and no query here has carried it, the request carries it (resetsFirst).
func (c *Client) prepare(r *request) txstate.Decision {
	r.attempt.fresh = !c.machine.Kept()
	r.attempt.needsLivenessCheck = r.attempt.fresh
	w := preparation{c, r, c.session(), r.link()}
	err := w.makeReady()
	switch {
	case r.waits.lock.waiting:
		return aside{r}.prepareCanceled(err)
	case c.state.Aborted():
		return w.abandonTransaction(errAborted)
	case errors.Is(err, errNoTranCount):
		return w.abandonTransaction(err)
	}
	if answer, ok := errors.AsType[*earlyAnswer](err); ok {
		c.state.Values().Failed()
		return w.answerEarly(answer.tokens, answer.rolledBack)
	}
	if stopped, ok := errors.AsType[refusedError](err); ok {
		return w.refuse(stopped.why)
	}
	if lost, ok := errors.AsType[lastvalues.Lost](err); ok {
		r.plan.NotRun()
		if err = w.resourceError(); err == nil {
			return w.refuse(r.lostValueError(lost, r.verdictSoFar()))
		}
	}
	switch {
	case errors.Is(err, errPostponed):
		return c.stepKind(txstate.EvPostponed)
	case errors.Is(err, query.ErrCancelled):
		return c.step(txstate.Event{Kind: txstate.EvReady, Interrupted: true})
	case err != nil && w.keepsStateAfter(err):
		return w.repeatHere(err)
	case err != nil:
		return w.abandonBackend(err)
	}
	r.attempt.resetsFirst = w.s.NeedsReset()
	if r.carriesNodeReset() {
		client.Inc(c.conn.Bucket().Metrics.Resets)
	}
	return c.stepKind(txstate.EvReady)
}

// abandonBackend closes a backend whose preparation has failed. The request gets another, unless the client's state
// was on this one.
func (w preparation) abandonBackend(err error) txstate.Decision {
	c, r := w.c, w.r
	if errors.Is(err, serversession.ErrSpareUnknown) {
		c.state.NotAnnounced() // from now on, send a separate BEGIN request, which every server announces
	}
	if errors.Is(err, packets.ErrNotSilent) {
		r.err = c.conn.Loss(c.lease, err)
	} else {
		r.err = c.conn.Error(refusal.BackendLost, err, "failed to prepare the connection for this client")
		w.logAbandoned(err)
	}
	// The next attempt need not wait if the backend kept an earlier client's state, or may have died in the pool.
	if !errors.Is(err, backend.ErrKept) && (!r.backendIsStale() || query.IsServerError(err)) {
		r.recordFailedSetup(err)
	}
	return c.stepKind(txstate.EvUnready)
}

// logAbandoned logs the first backend that a request abandons.
func (w preparation) logAbandoned(err error) {
	if c := w.c; w.r.waits.failed == nil {
		c.conn.Host().Log.Warn("closing backend: failed to prepare it for a client", "bucket", c.conn.Bucket().ID, "err", w.r.describeFailure(err))
	}
}

// resourceClass is the lowest severity of errors that a statement does not cause by itself.
const resourceClass = 17

// resourceError returns the server's error if a query has failed for a lack of resources, and the setup can be
// repeated without a loss. Restoring a value needs features that some servers lack, so other errors are final there.
func (w preparation) resourceError() error {
	e, ok := errors.AsType[*tds.ServerError](w.r.attempt.queryFailure.Err)
	if !ok || e.Class < resourceClass || w.c.machine.Kept() && !w.keepsStateAfter(repeatable{e}) {
		return nil
	}
	return repeatable{e}
}

// errPostponed makes a request give its backend back and acquire another.
var errPostponed = errors.New("session: the request needs another connection")

// preparation holds the state of the steps that make a backend ready for a request.
type preparation struct {
	c    *Client
	r    *request
	s    *serversession.Session
	link *serversession.Link
}

// makeReady runs the preparation steps. Each does nothing unless the request needs it.
func (w preparation) makeReady() error {
	err := runSteps(w,
		preparation.awaitTranCount,
		preparation.updateAnalysis,
		preparation.restoreSession,
		preparation.awaitSkippedCalls,
		preparation.readBeforeRunning,
		preparation.readCodeForTables,
		preparation.checkMarkedCode,
		preparation.refuseUserCount,
		preparation.requireLoginValues,
		preparation.checkAlias,
		preparation.enforcePinMargin,
		preparation.enforceCodeRisk,
		preparation.provideTables, // after every step that may change backends
		preparation.beginDeferred,
	)
	if w.r.msg.reset {
		w.s.Prepared.Forget()
	}
	if err == nil {
		err = w.link.DropSpare()
	}
	if err != nil {
		return err
	}
	return runSteps(w,
		preparation.restoreIdentity,
		preparation.awaitTranCount, // before a prepare can begin another implicit transaction
		preparation.prepareStatements,
		preparation.restoreRowCount, // after the steps that may change @@ROWCOUNT
		preparation.awaitTranCount,
		preparation.checkDatabase,
	)
}

// restoreSession gives the backend the client's database and settings, unless the pause gate stops the request.
func (w preparation) restoreSession() error {
	r := w.r
	r.attempt.settingsFixed = true
	if r.attempt.fresh && !serversession.ProtocolOf(w.c.lease.Conn.Answer).Serves(w.c.login.answer.Value().protocol) {
		why := w.c.conn.Error(refusal.BackendLost, nil, "the server's TDS version, packet size or features have changed since this client logged in; reconnect")
		why.Fatal = true
		return refusedError{why}
	}
	if err := w.link.ReadAhead(&r.analysis.want); err != nil {
		return err
	}
	if err := w.recheckGate(); err != nil {
		return err
	}
	if !r.msg.complete { // a long request cannot be sent again
		if err := r.checkAlive(); err != nil {
			return err
		}
	}
	switch err := w.link.RestoreLevel(w.c.machine.Transaction()); {
	case errors.Is(err, serversession.ErrSettingsRefused):
		return repeatable{err}
	case err != nil:
		return err
	case w.s.Foreign():
		return w.prepareForeign()
	case r.attempt.fresh:
		return w.refuseIfDatabaseUnavailable(w.restoreSettings())
	}
	return nil
}

// restoreSettings applies the client's settings to a newly acquired backend. If that takes a batch,
// the batch also begins the client's deferred transaction where possible.
func (w preparation) restoreSettings() error {
	c, r, s, want := w.c, w.r, w.s, &w.r.analysis.want
	if err := w.link.VerifyReset(); err != nil {
		return err
	}
	if c.state.Values().Outdated(&s.Values) {
		s.RequireReset()
	}
	begins := w.beginsDeferred() && !r.restoresTables()
	var byBegin byte
	if begins && c.conn.Version().AtLeast(tds.V72) {
		byBegin = c.tran.Isolation()
	}
	sql := s.Plan(want, byBegin)
	if s.Prepared.Due() && !r.queryWouldInterfere() {
		if err := w.freeHandles(); err != nil {
			return err
		}
	}
	if sql == "" && s.NeedsReset() && w.needsSeparateReset() {
		sql = serversession.EmptyBatch
	}
	switch {
	case sql == "" && !s.Spare().Exists(), w.canAdopt():
		return nil
	case begins && !r.msg.reset && c.canUsePlainBegin(want) && s.AcceptsSpares():
		return w.link.Apply(s.Plan(want, 0), want, true)
	}
	err := w.link.Apply(sql, want, false)
	if byBegin != 0 { // the BEGIN that would set the isolation level may never be sent
		s.ForgetLevel()
	}
	return err
}

// refuseIfDatabaseUnavailable handles an error of restoreSettings. If the client's database is
// missing, offline or denied, it resets the backend and refuses the request with the server's error.
// A batch that contains only USE is not refused and may run, so that the client can leave
// the database. Other errors are returned unchanged.
func (w preparation) refuseIfDatabaseUnavailable(err error) error {
	r, want := w.r, &w.r.analysis.want
	why := serversession.ClosedDatabase(err)
	if why == nil {
		return err
	}
	// Only USE may run outside the client's database. The client's settings keep naming that database
	// until a USE succeeds.
	*want = want.WithDatabase(w.s.Home())
	if err := w.link.ApplyAfterReset(want); err != nil {
		return err
	}
	r.attempt.outsideDatabase = r.msg.typ == tds.PacketSQLBatch && r.msg.complete && statement.OnlyUses(r.msg.body())
	if r.attempt.outsideDatabase {
		return nil
	}
	return refusedError{why}
}

// needsSeparateReset reports whether a due reset must be sent in its own batch, rather than with
// the request. The reasons are:
//
//   - The request is too long to buffer, so it could not be repeated if the reset failed.
//   - The backend has other login defaults, so the client's must be restored after the reset.
//   - The reset is the node's own, and either the server needs statements after a reset or the
//     request names a transaction.
//   - The server may refuse the reset, and its response would not prove that; see doubtsReset.
func (w preparation) needsSeparateReset() bool {
	r := w.r
	ownResetNeedsBatch := !r.msg.reset && (w.c.login.Traits.Leaves() || r.msg.headers.Transaction != 0)
	return !r.msg.complete || w.s.Foreign() || ownResetNeedsBatch || w.doubtsReset()
}

// requireLoginValues checks that functions such as HOST_NAME() and ORIGINAL_DB_NAME() would return
// the client's values, if the request uses them. They are fixed at a backend's login, so a mismatch
// requires another backend. The result is then errPostponed, or a lastvalues.Lost if the client
// cannot change backends.
func (w preparation) requireLoginValues() error {
	c, r := w.c, w.r
	if !r.needs.Any(clientstate.NeedsLoginValues) && !r.attempt.seesOnlyItself && r.attempt.analysisGaps == (storedcode.Doubt{}) {
		return nil
	}
	v := r.verdictSoFar()
	needsDatabase := w.s.Neutral() && v.UsesLoginDatabase()
	assumed := clientstate.Assumed(r.attempt.analysisGaps) | v.SessionColumns() | r.listedColumns(v) | c.state.SessionValues()
	mayNeedDatabase := w.s.Neutral() && c.login.Key.Database != "" && assumed&statement.LoginDatabase != 0
	switch {
	case needsDatabase && !c.machine.Free():
		return lostLoginDatabase
	case needsDatabase:
		c.sharesFrom = neverShares
	case (c.state.Lacks(assumed) != 0 || mayNeedDatabase) && w.mayChangeBackend():
		r.waits.assumed |= assumed
	case c.state.Lacks(c.state.NeededValues()) != 0 && c.machine.Free() && !c.conn.Lane().IsBranch():
	case c.state.Lacks(w.r.requiredValues(v)) != 0 && w.r.analysis.want.Executes():
		return lostHostName
	default:
		c.state.RunsHere(v)
		return nil
	}
	return w.moveToOtherBackend()
}

// mayChangeBackend reports whether the request would lose nothing on another backend.
func (w preparation) mayChangeBackend() bool {
	return w.c.machine.Free() && !w.c.conn.Lane().IsBranch() && !w.r.queryWouldInterfere()
}

// backendIsStale reports whether the backend was opened before the request arrived, and so may have
// died in the pool. Its failure does not delay the next attempt: there are only so many such backends.
func (r *request) backendIsStale() bool { return r.client.lease.Conn.Born.Before(r.msg.start) }

// answerEarly answers a request that has failed while its backend was being prepared.
func (w preparation) answerEarly(answer []byte, rolledBack bool) txstate.Decision {
	c, r := w.c, w.r
	c.state.DoubtTransaction()
	if rolledBack {
		c.state.RolledBack(c.conn.Now())
		c.stepKind(txstate.EvEnded)
	}
	d := c.step(txstate.Event{Kind: txstate.EvAnswered, Pinned: c.state.Pinned()})
	if d.Act == txstate.ActEnd {
		return d
	}
	if d.Release {
		c.release(d.How, c.conn.Now())
	}
	c.respond(r, c.tran.Translate(answer))
	return c.stepKind(txstate.EvWritten)
}
