package txpool

import (
	"sluice.internal/sluice.git/actors/session/internal/unserved"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/tds"
)

// This file applies the options of a request that would otherwise be skipped. The rules are in unserved.OptionChangeOf.

// appliesOptions reports whether the request only sets options, which take effect even if it times out.
func (r *request) appliesOptions() bool {
	c, v := r.client, &r.analysis.verdict
	if r.msg.typ != tds.PacketSQLBatch || v.Harmless() || !r.msg.short() || !r.fullyAnalyzed() {
		return false
	}
	return unserved.OptionChangeOf(r.msg.body(), v, c.login.Base, c.state.PinnedBy(statement.IdentityInsert)) == unserved.Applies
}

// applyOptions gives the client, and any backend that it holds, the options of a request that was never sent, if it only
// sets options. After an error, the two may differ, so the session must end.
func (r *request) applyOptions() (applied bool, err error) {
	c, v := r.client, &r.analysis.verdict
	if !r.appliesOptions() {
		return false, nil
	}
	after, valid := unserved.Accepted(v, &r.analysis.want, &c.login.Base, c.login.ReleasesTransactions())
	mayHaveAborted := c.machine.Open() && (r.run.rolledBack || r.run.queryCanceled && r.analysis.want.MayBe(statement.XactAbort, false))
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
	if c.machine.Held() && (resets || r.run.fresh) { // the backend does not have the client's session yet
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

// keepBrowseOptions applies the unserved.BrowseOptions of a skipped read, and returns those that it has applied.
func (r *request) keepBrowseOptions(a *unserved.Action) statement.Options {
	c, v := r.client, &r.analysis.verdict
	kept := unserved.BrowseOptions & v.Changes() &^ v.Settings.Unknown()
	if kept == 0 || !a.Reads || a.Begins || r.msg.reset {
		return 0
	}
	if c.machine.Held() && (!r.run.fresh || c.machine.Open()) && !r.setOptionsOnBackend(kept) {
		return 0
	}
	c.state.AdoptOptions(kept, v, c.conn.Now())
	return kept
}

// setOptionsOnBackend gives the client's backend some options of a skipped request, and reports whether that has succeeded.
func (r *request) setOptionsOnBackend(o statement.Options) bool {
	if !r.msg.short() || r.msg.ignored || r.msg.abandoned { // the server may await the rest of the request
		return false
	}
	c, link := r.client, r.client.untimedLink()
	defer link.close()
	return c.revertSession(&link.prober) == nil && link.SetOptions(o, &r.analysis.verdict.Settings, c.machine.Transaction()) == nil
}

// keepCommitMode applies the SET IMPLICIT_TRANSACTIONS of a skipped batch that does more than set options. It returns
// false if the client may rely on a change that was not applied. err is the refusal, or nil after a timeout.
func (r *request) keepCommitMode(err error) bool {
	c, v := r.client, &r.analysis.verdict
	switch turnsOn := v.Settings.MayBe(statement.ImplicitTransactions, false); {
	case err != nil && c.conn.Quirks().PoolsWithoutReset(): // the driver knows that its own statement has failed
		return true
	case r.msg.reset, c.machine.Held(), err != nil && !turnsOn:
		return false
	}
	c.state.AdoptOptions(1<<statement.ImplicitTransactions, v, c.conn.Now())
	return true
}
