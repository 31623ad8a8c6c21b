package txpool

import (
	"time"

	"sluice.internal/sluice.git/actors/session/internal/txpool/txstate"
	"sluice.internal/sluice.git/actors/session/internal/unserved"
	"sluice.internal/sluice.git/actors/statement"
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
		if r.preparesWork() {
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

// onlyReads reports whether verdict v, of the request or a part of it, only reads and takes locks. It does not wait for
// stored code.
func (r *request) onlyReads(v *statement.Verdict) bool {
	return v.ReadsOrLocks() && r.client.code.OnlyReads(v)
}

func (r *request) preparesWork() bool {
	return unserved.PreparesWork(&r.rpc, func(text []byte) bool { return r.onlyReads(r.verdictOf(text)) })
}

// loneControl is like transactionRequest, but also parses a text that the node would leave to the server.
func (r *request) loneControl() (m statement.TransactionText, ok bool) {
	if m, ok = r.transactionRequest(); ok || r.msg.typ != tds.PacketSQLBatch || !r.msg.short() || !r.fullyAnalyzed() {
		return m, ok
	}
	m, ok = statement.ReadTransactionBatch(r.msg.body())
	return m, ok && r.analysis.want.Executes()
}

// mayWrite reports whether the request may do more than read, set options, or only begin or end a transaction.
func (r *request) mayWrite() bool {
	if _, ok := r.loneControl(); ok {
		return false
	}
	return !r.fullyAnalyzed() || !r.onlyReads(r.verdictSoFar()) || r.preparesWork()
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

// heedsTimeouts reports whether a timeout can mark the client's transaction, or revise the mark that it has.
func (c *Client) heedsTimeouts() bool {
	return c.conn.IgnoresErrors() || c.machine.Incomplete().Set()
}

// waitedInNode reports whether the request has waited so long, until the given time, that its cancel counts as a timeout
// even after it is sent.
func (r *request) waitedInNode(until time.Time) bool {
	return until.Sub(r.msg.start) > unserved.BlameAfter
}

// delayedByNode reports whether the cancel of an analyzed request that was never sent counts as a timeout. A stall counts
// only for such a request, because one that is sent may have arrived after the stall.
func (r *request) delayedByNode(until time.Time) bool {
	return r.waitedInNode(until) || r.delayedByStall()
}

// delayedByStall reports whether the request may write or change options, and may have arrived during a stall of the node.
func (r *request) delayedByStall() bool {
	return r.client.conn.DelayedByStall(r.msg.start) && (r.mayWrite() || r.optionChange() != unserved.NoChange)
}

// markIfGivenUpInStall marks the transaction if the client may have given up sending the request because the node had stalled.
func (r *request) markIfGivenUpInStall() {
	if c := r.client; (r.msg.abandoned || r.msg.ignored) && r.msg.typ != tds.PacketBulkLoad && c.conn.DelayedByStall(r.msg.start) {
		r.analysis.want = *c.state.Settings()
		r.markIfTimedOut(false)
	}
}

// markIfTimedOut marks the transaction if the cancel of the request leaves it incomplete. The node has delayed the
// request, and its client has none of the response. Call it before the cancel changes the transaction.
func (r *request) markIfTimedOut(sent bool) {
	c, v := r.client, r.verdictSoFar()
	m, onlyControl := r.transactionRequest()
	t := unserved.Timeout{
		Request: r.unservedRequest(v), Loss: r.loss(),
		Opens:   onlyControl && (m.Type == tds.TMBegin || m.BeginNext) || v.BeginsWithoutCommit(),
		Resumes: r.analysis.want.MayBe(statement.ImplicitTransactions, false) && c.machine.Free(),
	}
	if t.Marks() || c.machine.Incomplete().Set() {
		r.markTransaction(unserved.Canceled, t.Request, sent)
	}
}

// markTransaction marks the transaction of a skipped request as incomplete, or revises the mark that it has.
func (r *request) markTransaction(cause unserved.Mark, skipped unserved.Request, sent bool) {
	c, v := r.client, r.verdictSoFar()
	lone, onlyControl := r.transactionRequest()
	before := c.machine.Incomplete()
	c.setIncomplete(before.After(cause, unserved.Skip{
		Request:    skipped,
		Sent:       sent,
		MayWrite:   r.mayWrite(),
		Controls:   r.manager.Type != tds.TMSave && (!r.fullyAnalyzed() || v.TransactionControl() != 0),
		Opens:      onlyControl && lone.Type == tds.TMBegin,
		Savepoints: c.machine.Open() && !c.machine.Free() || c.tran.MayLackSavepoint() || v.Effects&statement.Saves != 0 || r.manager.Type == tds.TMSave,
		AfterWrite: c.machine.Open() && !c.state.HasOnlyRead(),
	}))
	r.noteLostState(sent)
	if !before.Set() {
		c.conn.LogIncomplete(cause)
	}
}

func (c *Client) setIncomplete(m unserved.Mark) {
	c.step(txstate.Event{Kind: txstate.EvMarked, Mark: m})
}
