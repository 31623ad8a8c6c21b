package txpool

import (
	"sluice.internal/sluice.git/actors/session/txpool/clientstate"
	"sluice.internal/sluice.git/analysis/readonly"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/observation/readiness"
	"sluice.internal/sluice.git/tds"
)

// This file describes how an observed client uses its transactions. It goes by what the client asks for, because a
// commit or rollback has no effect, and may have no token, once the server has ended the transaction.

// hasUsedTransaction reports whether the client has a transaction open that has run a statement.
func (s *Shadow) hasUsedTransaction() bool {
	c := s.client
	return c.machine.Open() && s.server.inTransaction() || c.machine.Deferred() && c.tran.Released()
}

// beginOutcome records what is known of a request before its analysis.
func (s *Shadow) beginOutcome() {
	x := &s.current
	o := &x.outcome
	o.Transactional = s.hasUsedTransaction() || s.client.machine.Deferred()
	if x.msg.reset && !x.msg.keepsTransaction() {
		*o = readiness.Outcome{Control: readiness.RollsBack}
	}
	m, ok := s.loneControl()
	x.onlyControls = ok
	switch {
	case !ok:
	case m.Type == tds.TMCommit:
		*o = readiness.Outcome{Control: readiness.Commits}
	case m.Type == tds.TMRollback:
		*o = readiness.Outcome{Control: readiness.RollsBack}
	case m.Type == tds.TMBegin && !o.Transactional:
		o.Control = readiness.Begins
	}
}

// loneControl parses a request that only begins or ends a transaction, or sets a savepoint.
func (s *Shadow) loneControl() (m tds.TransMgr, ok bool) {
	switch msg := &s.current.msg; {
	case !msg.complete || msg.ignored:
	case msg.typ == tds.PacketSQLBatch:
		text, ok := statement.ReadTransactionBatch(msg.body())
		return text.TransMgr, ok
	case msg.typ == tds.PacketTransMgr:
		m, err := tds.DecodeTransMgr(msg.payload(), s.client.conn.Version())
		return m, err == nil
	}
	return m, false
}

// completeOutcome adds what the analysis and the response show.
func (s *Shadow) completeOutcome() {
	x := &s.current
	o, v, found := &x.outcome, &x.analysis.verdict, &x.response.summary
	o.Failed = found.Error != nil
	if x.onlyControls || !x.analysis.hasVerdict {
		return
	}
	footprint, _ := v.Footprint()
	calls := footprint.Has(readonly.Calls) || v.Effects&statement.Unseen != 0 // the verdict includes statements that may not be reached
	o.Edits = clientstate.EditsDirectly(v)
	asked := v.TransactionControl() & (statement.Begins | statement.Commits | statement.RollsBack)
	certain := !o.Failed && !calls && v.Effects&statement.Writes == 0 // a write may have a trigger
	switch {
	case o.Control != readiness.Continues:
	case found.Transaction.Aborted, asked == statement.RollsBack && certain:
		o.Control = readiness.RollsBack
	case asked&statement.Begins != 0 && !o.Transactional:
		o.Control = readiness.Begins
	case found.Transaction.Ended && asked&statement.Begins == 0, asked == statement.Commits && certain:
		o.Control = readiness.Commits
	}
	o.Transactional = (o.Transactional || v.Effects&statement.Implicit != 0 || v.BeginsWithoutCommit()) && o.Control != readiness.Commits
}
