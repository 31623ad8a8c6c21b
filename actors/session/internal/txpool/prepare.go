package txpool

import (
	"errors"

	"sluice.internal/sluice.git/actors/refusal"
	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/internal/lastvalues"
	"sluice.internal/sluice.git/actors/session/internal/query"
	"sluice.internal/sluice.git/actors/session/internal/txstate"
	"sluice.internal/sluice.git/actors/session/packets"
	"sluice.internal/sluice.git/actors/statement"
	"sluice.internal/sluice.git/tds"
)

// prepare makes the backend ready for the request. It resets a session that another client has
// used, restores this client's settings, begins its deferred transaction, and prepares the
// statements that the request needs.
func (p *Pool) prepare(r *request) txstate.Decision {
	r.run.fresh = !p.core.Kept()
	r.run.unchecked = r.run.fresh
	p.updateAnalysis(r)
	w := preparation{p, r, p.session()}
	answer, rolledBack, err := w.makeReady()
	if err == nil && answer == nil && w.s.neutral && !w.inDatabase() {
		err = errNotEntered
	}
	if stopped, ok := errors.AsType[gateError](err); ok {
		return p.refusePrepared(r, stopped.why)
	}
	if lost, ok := errors.AsType[lastvalues.Lost](err); ok {
		r.plan.NotRun()
		return p.refusePrepared(r, r.lostValueError(lost, r.known()))
	}
	switch {
	case errors.Is(err, packets.ErrNotSilent):
		r.err = p.conn.Loss(p.lease, err)
		return p.step(txstate.Event{Kind: txstate.EvUnready, Stale: r.stale()})
	case errors.Is(err, errPostponed):
		return p.on(txstate.EvPostponed)
	case errors.Is(err, query.ErrCancelled):
		return p.step(txstate.Event{Kind: txstate.EvReady, Interrupted: true})
	case err != nil:
		// The next backend then gets a BEGIN of its own, which every server announces.
		p.learned.unannounced = p.learned.unannounced || errors.Is(err, errSpareUnknown)
		r.err = p.conn.Error(refusal.BackendLost, err, "failed to prepare the connection for this client")
		p.conn.Host().Log.Warn("closing backend: failed to prepare it for a client", "bucket", p.conn.Bucket().ID, "err", err)
		// Other backends would refuse the same settings.
		return p.step(txstate.Event{Kind: txstate.EvUnready, Stale: r.stale() && !query.IsServerError(err)})
	case answer != nil:
		return p.answerEarly(r, answer, rolledBack)
	}
	if r.run.resetsFirst = w.s.needsReset; r.ourReset() {
		client.Inc(p.conn.Bucket().Metrics.Resets)
	}
	return p.on(txstate.EvReady)
}

// errPostponed makes a request give its backend back and acquire another.
var errPostponed = errors.New("session: the request needs another connection")

// preparation is the sequence of steps before a backend gets a request.
type preparation struct {
	p *Pool
	r *request
	s *backendSession
}

// makeReady runs the steps. An answer that is not nil is the whole response to the request, and
// rolledBack means that the client's transaction has ended with it.
func (w preparation) makeReady() (answer []byte, rolledBack bool, err error) {
	r := w.r
	if err := w.readAhead(); err != nil {
		return nil, false, err
	}
	if err := w.recheckGate(); err != nil {
		return nil, false, err
	}
	if !r.msg.complete { // a long request cannot be sent again
		if err := r.checkAlive(); err != nil {
			return nil, false, err
		}
	}
	if err := w.restoreLevel(); err != nil {
		return nil, false, err
	}
	switch {
	case w.s.neutral:
		err = w.prepareNeutral()
	case r.run.fresh:
		answer, err = w.restoreSession()
	}
	if err == nil && answer == nil {
		answer, err = w.beginTransaction()
		rolledBack = answer != nil
	}
	if r.msg.reset {
		w.s.prepared.Forget()
	}
	if err != nil || answer != nil {
		return answer, rolledBack, err
	}
	if err = w.s.dropSpare(r, w.p.conn.Version()); err == nil {
		err = w.restoreIdentity()
	}
	if err == nil && r.judged.inText && !r.msg.reset {
		err = w.rewriteText()
	}
	if err == nil && r.judged.handles {
		answer, rolledBack, err = w.prepareStatements()
	}
	if err == nil && answer == nil {
		err = w.restoreRowCount() // last, because the steps above may change it
	}
	return answer, rolledBack, err
}

func (w preparation) restorer() restorer {
	return restorer{w.r, w.s, w.p.login, w.p.conn.Bucket().Metrics.Replays}
}

// restoreSettings gives a backend that was just acquired the client's settings. If that takes a
// batch, the batch also begins the client's transaction where it can.
func (w preparation) restoreSettings() error {
	p, r, s, v := w.p, w.r, w.s, w.p.conn.Version()
	t, want := w.restorer(), &r.judged.want
	if p.values.Outdated(&s.values) {
		s.requireReset()
	}
	var byBegin byte
	if v.AtLeast(tds.V72) && w.beginsDeferred() {
		byBegin = p.tran.Isolation()
	}
	sql := t.plan(want, byBegin)
	if s.prepared.Due() && !w.queryWouldInterfere(r.known()) {
		if err := w.freeHandles(); err != nil {
			return err
		}
	}
	if sql == "" && s.needsReset && w.needsResetAlone() {
		sql = resetAlone
	}
	switch {
	case sql == "" && s.spare.Descriptor == 0, w.canAdopt():
		return nil
	case w.beginsInSetup():
		return t.apply(t.plan(want, 0), want, true)
	}
	err := t.apply(sql, want, false)
	if byBegin != 0 { // the BEGIN may not happen
		s.settings = s.settings.Forget(1 << statement.Isolation)
	}
	return err
}

// restoreSession is restoreSettings, with the answer for a client whose database is closed.
func (w preparation) restoreSession() (answer []byte, err error) {
	r, v, want := w.r, w.p.conn.Version(), &w.r.judged.want
	err = w.restoreSettings()
	why := closedDatabase(err)
	if why == nil {
		return nil, err
	}
	// Only USE may run outside the client's database. The client keeps it until a USE succeeds.
	*want = want.WithDatabase("")
	if err := w.restorer().applyAfterReset(want); err != nil {
		return nil, err
	}
	if r.run.outsideDatabase = r.msg.typ == tds.PacketSQLBatch && r.msg.complete && statement.OnlyUses(r.payload()[r.msg.headers.Size:]); r.run.outsideDatabase {
		return nil, nil
	}
	return client.FailedDone(r.msg.typ).Append(why.Append(nil, v), v), nil
}

// needsResetAlone reports whether the request cannot carry a reset that is due. A long
// request cannot be repeated if the reset fails, some servers need statements after a
// reset, and a neutral backend takes none with a request.
func (w preparation) needsResetAlone() bool {
	r := w.r
	return !r.msg.complete || w.s.neutral || !r.msg.reset && (w.p.login.traits.Leaves() || r.msg.headers.Transaction != 0)
}

// beginTransaction checks that the backend has the login values that the request uses, and then
// begins the client's deferred transaction.
func (w preparation) beginTransaction() (answer []byte, err error) {
	if err := w.requireLoginDatabase(); err != nil {
		return nil, err
	}
	if err := w.requireHostName(); err != nil || !w.p.core.Deferred() {
		return nil, err
	}
	if !w.beginsDeferred() {
		w.r.setTransaction(0)
		return nil, nil
	}
	return w.beginDeferred()
}

// stale reports whether the backend is older than the request. Such backends are few, so all of
// them may fail without the client noticing.
func (r *request) stale() bool { return r.pooling.lease.Conn.Born.Before(r.msg.start) }

// answerEarly answers a request that has failed while its backend was prepared.
func (p *Pool) answerEarly(r *request, answer []byte, rolledBack bool) txstate.Decision {
	p.values.Failed()
	if rolledBack {
		p.state.TransactionDone(true, false)
		p.on(txstate.EvEnded)
		p.checkReports(r, p.session())
	}
	d := p.step(txstate.Event{Kind: txstate.EvAnswered, Pinned: p.state.Pinned()})
	if d.Act == txstate.ActEnd {
		return d
	}
	if d.Release {
		p.release(d.How, p.conn.Now())
	}
	p.answer(r, p.tran.Translate(answer))
	return p.on(txstate.EvWritten)
}
