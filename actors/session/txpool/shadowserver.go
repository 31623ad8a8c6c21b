package txpool

import (
	"sluice.internal/sluice.git/actors/session/internal/response"
	"sluice.internal/sluice.git/actors/session/txpool/query"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
	"sluice.internal/sluice.git/tds"
)

// assumedServer is the query.Assumer of a Shadow. It answers the node's queries as if every statement of the
// client had run and succeeded.
type assumedServer struct {
	client         *Client
	session        statement.State
	descriptor     uint64 // the observed server's descriptor of the deferred transaction
	tranCount      int    // estimated @@TRANCOUNT after the last response, minus 1 for a deferred transaction
	unreportedTran bool   // the SQL text has probably begun a transaction that tranCount omits
	queries        int
}

func (a *assumedServer) inTransaction() bool { return a.tranCount > 0 || a.unreportedTran }

func (a *assumedServer) reset(keepsTransaction bool) {
	a.session.Reset()
	a.unreportedTran = a.unreportedTran && keepsTransaction
}

func (a *assumedServer) transactionEnded() {
	a.tranCount = 0
	a.unreportedTran = false
}

// applyResponse applies a request whose response has ended.
func (a *assumedServer) applyResponse(r *request, tranCount int) {
	c, found := a.client, &r.response.summary
	if tranCount > 0 {
		c.session().Recovery.Reset() // the server reports any transaction as unrecoverable, even an empty one
	}
	// The observed server has also run the BEGIN that the node defers.
	if r.mustBeginNext() {
		found.Transaction.Descriptor = 0
		found.Transaction.Began = false
		found.Transaction.Nesting = response.Nesting{}
	}
	if r.mustBeginNext() || c.machine.Deferred() {
		tranCount = max(tranCount-1, 0)
	}
	a.updateTranCount(r, tranCount)
	if !c.state.Pinned() {
		a.session = statement.State{Settings: r.analysis.want}
	}
	o := statement.Outcome{
		ReturnStatus: found.ReturnStatus, NoDocument: found.NoDocument,
		WasOpen: c.machine.Open(), IsOpen: a.inTransaction(), RolledBack: found.Transaction.RolledBack || found.Transaction.Aborted,
		Wire: true, Database: found.Database, Language: found.Language,
	}
	switch {
	case r.analysis.hasVerdict:
		a.session.Assume(&r.analysis.verdict, o)
	case r.msg.typ == tds.PacketTransMgr:
		a.session.ApplyManager(&r.manager, o)
	}
}

func (a *assumedServer) updateTranCount(r *request, tranCount int) {
	v, t := &r.analysis.verdict, &r.response.summary.Transaction
	switch {
	case tranCount > 0, t.Changed, t.Ended, v.Effects&(statement.Commits|statement.RollsBack) != 0:
		a.unreportedTran = false
	case a.tranCount == 0 && a.client.login.Traits.Silent:
		a.unreportedTran = a.unreportedTran || v.Effects&statement.Implicit != 0 || v.LeavesTransactionOpen()
	}
	a.tranCount = tranCount
}

// Run implements query.Runner.
func (a *assumedServer) Run(q query.Request) (result query.Result, _ error) {
	switch q.Kind {
	case roundtrip.BeginRequest, roundtrip.BeginImplicit:
		if !a.client.conn.Version().AtLeast(tds.V72) {
			break
		}
		result.Transaction = response.Transaction{Changed: true, Began: true, Descriptor: max(a.descriptor, 1)}
	case roundtrip.EmptyBatch:
		a.client.session().Recovery.Reset() // this batch clears the "unrecoverable" mark that a cancel leaves
	}
	return result, nil
}

// Value implements query.Assumer.
func (a *assumedServer) Value(kind roundtrip.Kind) (string, error) {
	a.queries++
	switch kind {
	case roundtrip.TranCount:
		if a.inTransaction() {
			return "1", nil
		}
		return "0", nil
	case roundtrip.SaveRowCount, roundtrip.PeekRowCount, roundtrip.EndReadOnly, roundtrip.SaveAndEnd:
		return "1", nil
	case roundtrip.SaveLast:
		return "0|1", nil
	case roundtrip.SaveIdentity:
		return "1|1|1", nil
	}
	return "", tds.ErrNotScalar
}

// ReadBack implements query.Assumer.
func (a *assumedServer) ReadBack(state *statement.State) {
	a.queries++
	state.AssumeProbes(&a.session, a.client.conn.Now())
}
