package txpool

import (
	"sluice.internal/sluice.git/actors/session/internal/unserved"
	"sluice.internal/sluice.git/actors/statement"
	"sluice.internal/sluice.git/tds"
)

// This file applies the options of a request that has timed out. The rules are in unserved.OptionChangeOf.

// optionChange returns what a timeout of the request would do to the options that it sets.
func (r *request) optionChange() unserved.OptionChange {
	c, v := r.client, &r.analysis.verdict
	if r.msg.typ != tds.PacketSQLBatch || v.Harmless() || !c.conn.IgnoresErrors() || !r.msg.short() || !r.fullyAnalyzed() {
		return unserved.NoChange
	}
	return unserved.OptionChangeOf(r.msg.body(), v, c.login.Base, c.state.PinnedBy(statement.IdentityInsert))
}

// applyOptions gives the client, and any backend that it holds, the options of a request that was never sent. It
// reports whether that has succeeded.
func (r *request) applyOptions() bool {
	c, v := r.client, &r.analysis.verdict
	after, valid := unserved.Accepted(v, &r.analysis.want, &c.login.Base, c.login.ReleasesTransactions())
	mayHaveAborted := c.machine.Open() && (r.run.rolledBack || r.run.queryCanceled && r.analysis.want.MayBe(statement.XactAbort, false))
	if !valid || mayHaveAborted || r.msg.reset && !c.resetWithoutServer(r) {
		return false
	}
	v.Settings = after
	changed := v.Changes() &^ (1 << statement.Database) // a USE names the current database
	c.state.AdoptOptions(changed, v, c.conn.Now())
	if !c.machine.Held() {
		return true
	}
	link := c.untimedLink()
	defer link.close()
	return link.SetOptions(changed, c.state.Settings(), c.machine.Transaction()) == nil
}

// keepCommitMode applies the SET IMPLICIT_TRANSACTIONS of a batch that has timed out, and that does more than set options.
func (r *request) keepCommitMode() {
	if c := r.client; r.fullyAnalyzed() && !r.msg.reset && !c.machine.Held() {
		c.state.AdoptOptions(1<<statement.ImplicitTransactions, &r.analysis.verdict, c.conn.Now())
	}
}
