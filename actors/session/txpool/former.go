package txpool

import (
	"sluice.internal/sluice.git/actors/session/internal/response"
	"sluice.internal/sluice.git/actors/session/txpool/query"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/tds"
)

// A TDS 7.1 transaction has no descriptor. This file finds out whether it is still the one that a client may finish on
// a former server; see client.Pass.CheckTransaction.

// nestingBefore returns the count of transaction levels with which the request starts.
func (r *request) nestingBefore() response.Nesting {
	var v *statement.Verdict
	if r.analysis.hasVerdict {
		v = &r.analysis.verdict
	}
	return r.client.state.NestingBefore(v, &r.analysis.want, r.client.machine.Open() && !r.msg.resetsTransaction())
}

// confirmTransaction asks a former server which transaction is open, and refuses the request if that has changed.
func (w preparation) confirmTransaction() error {
	c, r := w.c, w.r
	if c.conn.Version().AtLeast(tds.V72) || !c.conn.Pass.OnFormerServer() {
		return nil
	}
	version := query.VersionOf(c.lease.Conn.Answer)
	acceptsQuery := !c.state.PinnedBy(statement.BulkLoad) && !c.state.OutOfStep() && !r.msg.reset && r.msg.typ != tds.PacketBulkLoad
	if !acceptsQuery || !version.MayIdentifyTransactions() {
		return nil
	}
	values, v := c.state.Values(), r.verdictSoFar()
	mayWrite := !r.msg.complete || query.MustIdentifyBefore(v)
	if !mayWrite && (c.state.InDoubt() || values.ReadsUnsavedFailure(&w.s.Values, v.Effects)) {
		return nil
	}
	found, err := values.IdentifyTransaction(&w.s.Values, r.prober(), version)
	if err == nil {
		err = w.awaitTranCount()
	}
	if err != nil || !found.Known {
		return err
	}
	c.state.ConfirmDepth(found.Depth)
	if e := c.conn.Pass.ConfirmTransaction(c.state.TransactionID(), found.ID); e != nil {
		return refusedError{e}
	}
	return nil
}
