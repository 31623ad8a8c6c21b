package txpool

import (
	"sluice.internal/sluice.git/actors/session/internal/unserved"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/tds"
)

// This file applies the options of a request that cannot run. The rules are in package unserved.

// appliesOptions reports whether the request only sets options, which take effect even if it times out.
func (r *request) appliesOptions() bool {
	c, v := r.client, &r.analysis.verdict
	if r.msg.typ != tds.PacketSQLBatch || v.Harmless() || !r.msg.short() || !r.fullyAnalyzed() {
		return false
	}
	return unserved.OptionChangeOf(r.msg.body(), r.completedVerdict(), c.login.Base, c.state.PinnedBy(statement.IdentityInsert)) == unserved.Applies
}

// completedVerdict returns the verdict of a batch for the case that none of its statements fails.
func (r *request) completedVerdict() *statement.Verdict {
	v := &r.analysis.verdict
	if r.msg.typ != tds.PacketSQLBatch || !r.client.login.ReleasesTransactions() {
		return v
	}
	return unserved.Completed(r.source(v).Body, v, &r.analysis.want)
}

// acceptedSettings returns the settings after a batch that no server has run; see unserved.Accepted.
func (r *request) acceptedSettings() (after statement.Settings, valid bool) {
	l := r.client.login
	return unserved.Accepted(r.completedVerdict(), &r.analysis.want, &l.Base, l.ReleasesTransactions())
}

// applyOptions gives the client, and any backend that it holds, the options of a request that was never sent, if it only
// sets options. After an error, the two may differ, so the session must end.
func (r *request) applyOptions() (applied bool, err error) {
	c, v := r.client, &r.analysis.verdict
	if !r.appliesOptions() {
		return false, nil
	}
	after, valid := r.acceptedSettings()
	mayHaveAborted := c.machine.Open() && (r.attempt.rolledBack || r.attempt.queryCanceled && r.analysis.want.MayBe(statement.XactAbort, false))
	if !valid || mayHaveAborted || r.msg.reset && !c.resetWithoutServer(r) {
		return false, nil
	}
	if c.machine.Held() && c.revertIdleSession() != nil { // a later attempt would overwrite the new options
		return false, nil
	}
	v.Settings = after
	changed := v.Changes() &^ (1 << statement.Database) // a USE names the current database
	c.state.AdoptOptions(changed, v, c.conn.Now())
	c.state.Values().Answered()
	if !c.machine.Held() {
		return true, nil
	}
	link := c.untimedLink()
	defer link.close()
	if err := link.SetOptions(changed, c.state.Settings(), c.machine.Transaction()); err != nil {
		return false, c.conn.Loss(c.lease, err)
	}
	return true, nil
}

// answerOptions returns a successful response to a request that only sets options, in place of a refusal. With an error, a
// driver would assume that the options are unchanged. The response is nil for other requests.
func (r *request) answerOptions() (response []byte, err error) {
	c, resets := r.client, r.msg.reset
	if c.machine.Held() && (resets || r.attempt.fresh) { // the backend does not have the client's session yet
		return nil, nil
	}
	if applied, err := r.applyOptions(); !applied {
		return nil, err
	}
	if resets {
		response = c.acknowledgeReset()
	}
	r.err = nil
	return tds.Done{}.Append(c.resets.appendRollback(response), c.conn.Version()), nil
}

// commitMode is the option that drivers track themselves.
const commitMode statement.Options = 1 << statement.ImplicitTransactions

// keepOptions applies the options that a request would have left, if no server has run it. It returns those whose change
// the client has not lost. err is the refusal, or nil after a timeout.
func (r *request) keepOptions(err error) (kept statement.Options) {
	c, v := r.client, &r.analysis.verdict
	o := r.restorableOptions()
	switch turnsOn := v.Settings.MayBe(statement.ImplicitTransactions, false); {
	case err != nil && c.conn.Quirks().PoolsWithoutReset(): // the driver knows that its own statement has failed
		o, kept = o&^commitMode, commitMode
	case turnsOn && !c.machine.Held() && !r.msg.reset: // a conditional SET counts as not run
		kept = commitMode &^ o
	case !turnsOn && (err != nil || c.machine.Held()): // the client may still expect a transaction, or has one
		o &^= commitMode
	}
	if o == 0 || r.msg.reset && (c.machine.Held() || !c.resetWithoutServer(r)) {
		return kept
	}
	if c.machine.Held() && (!r.attempt.fresh || c.machine.Open()) {
		serverMayAwaitRest := !r.msg.short() || r.msg.abandoned
		if serverMayAwaitRest || !r.setOptionsOnBackend(o) {
			return kept
		}
	}
	c.state.AdoptOptions(o, v, c.conn.Now())
	return kept | o
}

// completeOptions is keepOptions for a request that has timed out on the server, at an unknown statement. Its commit mode
// stays as the server has left it.
func (r *request) completeOptions() (kept statement.Options) {
	c, o := r.client, r.restorableOptions()&^commitMode
	if o == 0 || r.response.summary.Fatal || r.response.unparsable || !r.setOptionsOnBackend(o) {
		return commitMode
	}
	c.state.AdoptOptions(o, &r.analysis.verdict, c.conn.Now())
	c.state.Values().Answered()
	return commitMode | o
}

// restorableOptions returns the options of a skipped request that can take effect without it.
func (r *request) restorableOptions() statement.Options {
	v := &r.analysis.verdict
	after, valid := r.acceptedSettings()
	if r.msg.typ != tds.PacketSQLBatch || !valid {
		return 0
	}
	v.Settings = after
	return unserved.KeptOptions(r.source(v).Body, v)
}

// setOptionsOnBackend gives the client's backend some options of a skipped request, and reports whether that has succeeded.
func (r *request) setOptionsOnBackend(o statement.Options) bool {
	c, link := r.client, r.client.untimedLink()
	defer link.close()
	return c.revertSession(&link.prober) == nil && link.SetOptions(o, &r.analysis.verdict.Settings, c.machine.Transaction()) == nil
}
