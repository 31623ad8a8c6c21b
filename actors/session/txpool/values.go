package txpool

import (
	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/txpool/clientstate"
	"sluice.internal/sluice.git/actors/session/txpool/lastvalues"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/tds"
)

// This file restores values such as @@IDENTITY (package lastvalues), and refuses requests that would
// read a wrong value.

// These values are fixed at a backend's login, so they cannot be restored.
const (
	lostHostName      lastvalues.Lost = "HOST_NAME()"
	lostLoginDatabase lastvalues.Lost = "ORIGINAL_DB_NAME()"
)

// valuesRequest describes a request with verdict v for package lastvalues.
func (r *request) valuesRequest(v *statement.Verdict) lastvalues.Request {
	c := r.client
	silenced := c.settings.Silenced.Has(statement.UnseenCode)
	effects := v.Effects &^ r.attempt.substituted
	if len(v.Unread()) > 0 { // a trigger, view or function that has not been read
		effects |= statement.MayNeedIdentity
	}
	return lastvalues.Request{
		Settings: &r.analysis.want, Transaction: c.machine.Transaction(), Effects: effects, LeavesCursor: v.LeavesCursor(),
		Marked:     r.attempt.savedIfMarked,
		Blind:      r.msg.reset || r.msg.typ == tds.PacketBulkLoad,
		Unknown:    !r.msg.complete || !silenced && v.RunsUnknownCode(),
		Unreadable: !silenced && v.RunsUnreadableCode(),
		Trusted:    v.Effects&statement.Unseen != 0 && (silenced || c.settings.StoredCode == nil),
		Open:       c.machine.Open(), Fragile: c.login.Traits.Leaves(),
	}
}

// valuesOutcome describes the finished request for package lastvalues.
func (r *request) valuesOutcome() lastvalues.Outcome {
	o := lastvalues.Outcome{
		Response: &r.response.summary, Effects: r.effects(), Type: r.msg.typ,
		Analyzed: r.analysis.hasVerdict, Ignored: r.msg.ignored, Unparsed: r.response.unparsable, OneCall: r.rpc.Len() == 1,
		NoCount:       r.analysis.want.MayBe(statement.NoCount, false) || r.analysis.verdict.Changes().Has(statement.NoCount),
		Substitutable: r.substitutable(),
		Disabled:      !r.analysis.want.Executes() || !r.analysis.verdict.Settings.Executes(),
		Conditional:   r.analysis.verdict.EndsConditionally(),
	}
	if o.Effects&statement.Uncounted != 0 {
		_, o.CallsNothing = r.analysis.verdict.Rejected()
	}
	o.RunsNothing = o.Effects&statement.LeavesLast != 0 && r.runsNoStatement()
	return o
}

// runsNoStatement reports whether the request only declares variables, or prepares or frees statements.
func (r *request) runsNoStatement() bool {
	if r.msg.typ == tds.PacketSQLBatch {
		return r.fullyAnalyzed() && !r.attempt.long && statement.RunsNothing(r.msg.body())
	}
	return r.executesNothing()
}

// queryWouldInterfere reports whether a query of the node would destroy a value that the request reads.
func (r *request) queryWouldInterfere() bool {
	reads := r.valuesRequest(r.verdictSoFar())
	return r.client.state.Values().QueryWouldInterfere(&r.client.session().Values, &reads)
}

func (w preparation) restoreIdentity() error {
	if !w.r.needs.Any(clientstate.NeedsEarlierValues) {
		return nil
	}
	reads := w.r.valuesRequest(w.r.verdictSoFar())
	values := w.c.state.Values()
	err := values.RestoreLasting(&w.s.Values, &reads, w.r.prober())
	w.r.attempt.identityDoubt = values.PlaceholderWatch(&w.s.Values, &reads)
	if habits := w.r.attempt.identityDoubt.Precautions(&reads); habits != 0 {
		w.c.state.ExpectReads(habits)
	}
	return err
}

// checkIdentityDoubt reports an error to the client if the response so far shows that the request has read a wrong identity
// value. The error precedes the response. If that has begun, it is too late, and the result is an error that ends the session.
func (f *relayedResponse) checkIdentityDoubt() error {
	r, c := f.r, f.r.client
	habits := r.attempt.identityDoubt.Confirmed(&f.summary)
	if habits == 0 {
		return nil
	}
	c.state.ExpectReads(habits)
	why := c.conn.Error(refusal.ValueLost, nil, "the request has run, but has read an identity value that it did not generate and that cannot be restored; check what the request has stored")
	r.attempt.identityDoubt, r.attempt.wrongValue = 0, why
	if f.forwardedBytes > 0 {
		c.conn.SetCause(why)
		return why
	}
	f.precedeWithError(why)
	return nil
}

// precedeWithError gives the client an error before a response of which it has received nothing.
func (f *relayedResponse) precedeWithError(why error) {
	conn, failed := f.r.client.conn, client.FailedDone(f.r.msg.typ)
	failed.Status |= tds.DoneMore
	f.r.attempt.refusal = failed.Append(conn.Wire.ReportSurvivableError(why), conn.Version())
}

// markWrongValue marks the client of a request that has read a wrong identity value, as if a part of it had been skipped.
func (r *request) markWrongValue() {
	s := r.describeSkip(r.action(), r.attempt.wrongValue)
	s.RanInPart = s.Writes
	r.client.conn.RecordSkip(s)
}

// restoreRowCount puts saved values in the text of a batch, and restores those that it still reads on the server.
func (w preparation) restoreRowCount() (err error) {
	if !w.r.needs.Any(clientstate.NeedsEarlierValues) {
		return nil
	}
	if w.r.msg.typ == tds.PacketSQLBatch {
		w.r.sendInstead(w.r.substitutedText())
	}
	reads := w.r.valuesRequest(w.r.verdictSoFar())
	w.r.attempt.hasRowCount, err = w.c.state.Values().RestoreRowCount(&w.s.Values, &reads, w.r.prober())
	if err != nil && w.r.attempt.raisedError { // the server has not shown that the transaction has survived
		w.c.state.QueryFailed(false)
	}
	return err
}

// moveToOtherBackend saves the client's values, such as @@IDENTITY, and returns errPostponed.
func (w preparation) moveToOtherBackend() error {
	c := w.c
	if !w.r.msg.reset && !w.s.NeedsReset() && c.state.ShouldSave() {
		if err := c.state.Values().Save(&w.s.Values, w.r.prober(), c.machine.Transaction()); stopsSetup(err) {
			return err
		}
	}
	return errPostponed
}

// lostValueInRemainder checks a long request once all of it has been analyzed; v is that verdict.
// It returns the name of a value that the request reads and the backend lacks, or "". The request
// is already partly sent, so it is too late to restore the value.
func (r *request) lostValueInRemainder(v *statement.Verdict) lastvalues.Lost {
	c, s := r.client, r.client.session()
	switch {
	case !r.analysis.want.Executes():
		return ""
	case c.state.Lacks(r.requiredValues(v)) != 0:
		return lostHostName
	case s.Neutral() && v.UsesLoginDatabase():
		return lostLoginDatabase
	}
	reads := r.valuesRequest(v)
	return c.state.Values().Missing(&s.Values, &reads, r.attempt.hasRowCount)
}

// lostValueError returns the error for a request that reads a lost value. It also records the read, so
// that the value is available next time.
func (r *request) lostValueError(v lastvalues.Lost, verdict *statement.Verdict) *refusal.Error {
	c, e := r.client, verdict.Effects
	c.state.MissedValue(e, r.substitutable())
	var why *refusal.Error
	switch v {
	case lostHostName:
		required := r.requiredValues(verdict)
		why = c.conn.Error(refusal.WrongHostName, nil, "retry after the transaction ends or on a new connection, or set pool.match_host_name or pool.match_app_name")
		why.Fatal = c.state.LacksForever(required) && !r.onlyReads(verdict) // otherwise the user would lose every such save, unaware
		c.state.UsedLoginValues(required)
	case lostLoginDatabase:
		c.sharesFrom = neverShares
		why = c.conn.Error(refusal.ValueLost, nil, "ORIGINAL_DB_NAME() would return the wrong database on a connection that several databases share; retry after the transaction ends, or set pool.share_databases to false")
	default:
		why = c.conn.Error(refusal.ValueLost, nil, string(v)+" of an earlier batch cannot be restored; read "+string(v)+" in the batch that sets it, raise pool.identity_hold, or use session pooling")
		why.Fatal = v == lastvalues.LostError
	}
	return why
}
