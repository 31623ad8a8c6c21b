package txpool

import (
	"errors"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/refusal"
	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/internal/lastvalues"
	"sluice.internal/sluice.git/actors/session/internal/query"
	"sluice.internal/sluice.git/actors/session/internal/txstate"
	"sluice.internal/sluice.git/actors/statement"
	"sluice.internal/sluice.git/tds"
)

// This file connects package lastvalues to requests, and refuses those that would read a wrong value.

// These values are fixed at a backend's login, so they cannot be restored either.
const (
	lostHostName      lastvalues.Lost = "HOST_NAME()"
	lostLoginDatabase lastvalues.Lost = "ORIGINAL_DB_NAME()"
)

// reads describes the request, which has verdict v, for package lastvalues.
func (r *request) reads(v *statement.Verdict) lastvalues.Request {
	p := r.pooling
	silenced := p.settings.Silenced.Has(statement.UnseenCode)
	return lastvalues.Request{
		Settings: &r.judged.want, Transaction: p.core.Transaction(), Effects: v.Effects,
		Blind:   r.msg.reset || r.msg.typ == tds.PacketBulkLoad,
		Unknown: !r.msg.complete || !silenced && v.RunsUnknownCode(),
		Trusted: v.Effects&statement.Unseen != 0 && (silenced || p.settings.library() == nil),
		Open:    p.core.Open(), Fragile: p.login.traits.Leaves(),
	}
}

// left describes the finished request for package lastvalues.
func (r *request) left() lastvalues.Outcome {
	return lastvalues.Outcome{
		Response: &r.response.found, Effects: r.effects(), Type: r.msg.typ,
		Analyzed: r.judged.known, Ignored: r.msg.ignored, Unparsed: r.response.lost, OneCall: r.rpc.Len() == 1,
		NoCount: r.judged.want.MayBe(statement.NoCount, false) || r.judged.verdict.Changes().Has(statement.NoCount),
	}
}

// valueServer returns the prober without an allocation.
func (r *request) valueServer() lastvalues.Server {
	r.run.prober = r.prober()
	return &r.run.prober
}

// queryWouldInterfere reports whether a query of the node would destroy a value that the request reads.
func (w preparation) queryWouldInterfere(v *statement.Verdict) bool {
	reads := w.r.reads(v)
	return w.p.values.QueryWouldInterfere(&w.s.values, &reads)
}

func (w preparation) restoreIdentity() error {
	reads := w.r.reads(w.r.known())
	return w.p.values.RestoreIdentity(&w.s.values, &reads, w.r.valueServer())
}

func (w preparation) restoreRowCount() (err error) {
	reads := w.r.reads(w.r.known())
	w.r.run.hasRowCount, err = w.p.values.RestoreRowCount(&w.s.values, &reads, w.r.valueServer())
	return err
}

// shouldSave reports whether to read values from the backend before it is released.
func (p *Pool) shouldSave() bool {
	return p.settings.Linger > 0 && !p.outOfStep && !p.conn.Lane().IsBeside() && p.state.Settings.Executes() &&
		p.values.ShouldSave(&p.session().values)
}

// moveToOtherBackend saves the client's values, and returns errPostponed.
func (w preparation) moveToOtherBackend() error {
	p := w.p
	if !w.r.msg.reset && !w.s.needsReset && p.shouldSave() {
		if err := p.values.Save(&w.s.values, w.r.valueServer(), p.core.Transaction()); errors.Is(err, query.ErrCancelled) || !query.Answered(err) {
			return err
		}
	}
	return errPostponed
}

// lostInRest returns a value that the backend lacks although a long request reads it, or "". The
// request has verdict v, and is too far along for anything to be restored.
func (r *request) lostInRest(v *statement.Verdict) lastvalues.Lost {
	p, s := r.pooling, r.pooling.session()
	switch {
	case !r.judged.want.Executes():
		return ""
	case p.lacks(v.LoginValues()) != 0:
		return lostHostName
	case s.neutral && v.UsesLoginDatabase():
		return lostLoginDatabase
	}
	reads := r.reads(v)
	return p.values.Missing(&s.values, &reads, r.run.hasRowCount)
}

// lostValueError returns the error for a request that reads a lost value, and learns from it.
func (r *request) lostValueError(v lastvalues.Lost, verdict *statement.Verdict) *refusal.Error {
	p, e := r.pooling, verdict.Effects
	p.values.Missed(e)
	var why *refusal.Error
	switch v {
	case lostHostName:
		p.usedLoginValues(verdict.LoginValues())
		why = p.conn.Error(refusal.WrongHostName, nil, "retry after the transaction ends or on a new connection, or set pool.match_host_name or pool.match_app_name")
	case lostLoginDatabase:
		p.sharesFrom = never
		why = p.conn.Error(refusal.ValueLost, nil, "ORIGINAL_DB_NAME() would return the wrong database on a connection that several databases share; retry after the transaction ends, or set pool.share_databases to false")
	default:
		why = p.conn.Error(refusal.ValueLost, nil, string(v)+" of an earlier batch cannot be restored; read "+string(v)+" in the batch that sets it, raise pool.identity_hold, or use session pooling")
	}
	why.Fatal = v == lastvalues.LostError
	return r.fatalIfGuard(why, e)
}

// fatalIfGuard returns the error that refuses a request with effects e. If the request checks
// @@ERROR after a failure, the error ends the session: tools such as sqlcmd continue after other
// errors, and would run the step that the check guards.
func (r *request) fatalIfGuard(why *refusal.Error, e statement.Effects) *refusal.Error {
	if why.Closes() || r.msg.reset || !r.pooling.values.ReadsFailure(statement.NeedsError) {
		return why
	}
	if !r.msg.complete && r.judged.scans && r.msg.typ == tds.PacketSQLBatch { // the check may be in the rest
		r.msg.owesAck, r.msg.complete = r.pooling.conn.Wire.ScanMessage(r.scan.Add), true
		r.judged.verdict, r.judged.scans = r.scan.End(), false
		e |= r.judged.verdict.Effects
	}
	if e&statement.NeedsError == 0 {
		return why
	}
	fatal := *why
	fatal.Fatal = true
	return &fatal
}

// refusePrepared answers a request that has a backend with an error of the node.
func (p *Pool) refusePrepared(r *request, why *refusal.Error) txstate.Decision {
	why = r.fatalIfGuard(why, r.effects())
	r.err = why
	if !why.Closes() && r.msg.typ != tds.PacketBulkLoad { // whose server would wait for the rows
		tokens, _ := p.conn.Wire.ReportError(why)
		return p.answerEarly(r, client.FailedDone(r.msg.typ).Append(tokens, p.conn.Version()), false)
	}
	p.answerError(r, why)
	p.conn.Close(bucket.Broken, why)
	return txstate.Decision{Act: txstate.ActEnd, How: bucket.Broken}
}
