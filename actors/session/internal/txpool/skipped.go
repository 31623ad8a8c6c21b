package txpool

import (
	"sluice.internal/sluice.git/actors/session/internal/txpool/txstate"
	"sluice.internal/sluice.git/actors/session/internal/unserved"
	"sluice.internal/sluice.git/actors/statement"
	"sluice.internal/sluice.git/internal/pooling/readonly"
	"sluice.internal/sluice.git/tds"
)

// This file marks a transaction as incomplete if one of its requests is skipped. incomplete.go applies the mark to
// later requests. The rules are in package unserved.

// loss returns what the client loses if the request does not run.
func (r *request) loss() unserved.Loss {
	c, v := r.client, r.verdictSoFar()
	m, onlyControl := r.transactionRequest()
	switch {
	case onlyControl && (m.Type == tds.TMBegin || m.BeginNext):
		return unserved.State
	case onlyControl && (m.Type == tds.TMCommit || m.Type == tds.TMRollback) && !c.mayBeInTransaction():
		return unserved.Nothing
	case onlyControl && (m.Type == tds.TMCommit || m.Type == tds.TMRollback || m.Type == tds.TMSave):
		return unserved.Work
	case !r.fullyAnalyzed(), v.TransactionControl()&statement.Begins != 0:
		return unserved.State
	case r.onlyReads(v) && (!v.ChangesKnownState() || r.onlyUsesCursor()):
		if unserved.PreparesWork(&r.rpc, func(text []byte) bool { return r.onlyReads(r.verdictOf(text)) }) {
			return unserved.Work
		}
		return unserved.Nothing
	case v.ChangesKnownState():
		return unserved.State
	}
	return unserved.Work
}

// onlyUsesCursor reports whether the request only opens, reads or closes an API cursor. Later requests cannot rely on
// a cursor whose handle the client never got.
func (r *request) onlyUsesCursor() bool {
	return r.effects()&statement.OpensCursor != 0 && r.rpc.Len() == 1 || r.executesNothing()
}

// fullyAnalyzed reports whether the verdict covers all of the request's text.
func (r *request) fullyAnalyzed() bool {
	a := &r.analysis
	return r.msg.complete && !r.msg.ignored && a.hasVerdict && a.pin == "" && a.verdict.Effects&statement.Cut == 0
}

// onlyReads reports whether verdict v, of the request or a part of it, is that of a plain read. It does not wait for
// stored code.
func (r *request) onlyReads(v *statement.Verdict) bool {
	o := v.Obstacle()
	return (o == readonly.None || o == readonly.CodeNotYetRead) && r.client.code.OnlyReads(v)
}

// verdictOf analyzes a text as if it were the request.
func (r *request) verdictOf(text []byte) *statement.Verdict {
	want := &r.analysis.want
	return new(r.client.analyzer(want).Batch(text, true, *want))
}

// mayBeInTransaction reports whether the client has a transaction, or may have one that the node cannot see.
func (c *Client) mayBeInTransaction() bool {
	return c.machine.Open() || c.machine.Deferred() || c.state.PinnedBy(statement.OutOfStep)
}

// markIfTimedOut marks the transaction if the cancel of the request leaves it incomplete. The request has waited for
// unserved.BlameAfter, and its client has none of the response. Call it before the cancel changes the transaction.
func (r *request) markIfTimedOut() {
	c, v := r.client, r.verdictSoFar()
	m, onlyControl := r.transactionRequest()
	t := unserved.Timeout{
		Request: r.unservedRequest(v), Loss: r.loss(),
		Opens:   onlyControl && (m.Type == tds.TMBegin || m.BeginNext) || v.BeginsWithoutCommit(),
		Resumes: r.analysis.want.MayBe(statement.ImplicitTransactions, false) && c.machine.Free(),
	}
	if t.Marks() {
		r.markTransaction(unserved.Canceled, t.Request)
	}
}

// markTransaction marks the transaction of a skipped request as incomplete, unless it is marked already.
func (r *request) markTransaction(m unserved.Mark, skipped unserved.Request) {
	c, v := r.client, r.verdictSoFar()
	if c.machine.Incomplete().Set() {
		return
	}
	lone, onlyControl := r.transactionRequest()
	restartable := skipped.Transaction >= unserved.Empty || skipped.XactAbort || onlyControl && lone.Type == tds.TMBegin
	savepoints := c.machine.Open() && !c.machine.Free() || c.tran.MayLackSavepoint() || v.Effects&statement.Saves != 0 || r.manager.Type == tds.TMSave
	c.setIncomplete(m.With(unserved.Restartable, restartable).With(unserved.Savepoints, savepoints))
	c.conn.LogIncomplete(m)
}

func (c *Client) setIncomplete(m unserved.Mark) {
	c.step(txstate.Event{Kind: txstate.EvMarked, Mark: m})
}
