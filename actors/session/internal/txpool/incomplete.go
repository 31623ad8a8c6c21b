package txpool

import (
	"time"

	"sluice.internal/sluice.git/actors/session/internal/txpool/query"
	"sluice.internal/sluice.git/actors/session/internal/unserved"
	"sluice.internal/sluice.git/actors/statement"
	"sluice.internal/sluice.git/internal/pooling/storedcode"
	"sluice.internal/sluice.git/tds"
)

// This file decides which requests run in an incomplete transaction (see skipped.go), and when the mark is cleared.

// markedStep is what a request does to an incomplete transaction.
type markedStep struct {
	unserved.Step
	namesRollback bool // a ROLLBACK of the request may only return to a savepoint
}

// passesMark reports whether the analyzed request may proceed. It judges only the request's own text, so
// preparation.checkMarkedCode must follow.
func (r *request) passesMark() bool {
	c := r.client
	if !c.machine.Incomplete().Set() || r.msg.ignored {
		return true
	}
	r.run.marked = r.markedStep((*statement.Verdict).ReadsOrLocks)
	runs, clears := c.machine.Incomplete().Admits(r.run.marked.Step, c.mayBeInTransaction())
	switch {
	case clears:
		c.setIncomplete(0)
	case r.run.marked.Step == unserved.RollsBack: // the rest of the request may write
		c.setIncomplete(c.machine.Incomplete() &^ unserved.NothingToStore)
	}
	return runs
}

// mustOnlyRead reports whether the request runs in an incomplete transaction, and does not begin by rolling it back.
func (r *request) mustOnlyRead() bool {
	return r.client.machine.Incomplete().Set() && r.run.marked.Step != unserved.RollsBack
}

// checkMarkedCode refuses a request in an incomplete transaction unless its procedures are known to only read. It
// first waits briefly for their footprints.
func (w preparation) checkMarkedCode() error {
	r := w.r
	if r.markedStep(r.onlyReads).Step != unserved.Continues {
		return nil
	}
	if r.awaitLookup(time.Now().Add(storedcode.MaxWait)) != nil {
		return query.ErrCancelled
	}
	if r.markedStep(r.onlyReads).Step != unserved.Continues {
		return nil
	}
	return refusedError{w.c.conn.IncompleteError(w.c.machine.Incomplete())}
}

// markedStep classifies the request. onlyReads judges the part of the request that does not roll back.
func (r *request) markedStep(onlyReads func(*statement.Verdict) bool) markedStep {
	a := &r.analysis
	switch {
	case r.msg.typ == tds.PacketTransMgr && a.pin == "":
		return markedStep{unserved.StepOfManager(&r.manager), r.manager.Name != ""}
	case r.executesNothing():
		return markedStep{Step: unserved.Reads}
	case !r.fullyAnalyzed():
		return markedStep{Step: unserved.Continues}
	case onlyReads(&a.verdict):
		return markedStep{Step: unserved.Reads}
	case !a.want.Executes():
		return markedStep{Step: unserved.Continues}
	case a.verdict.Effects&statement.Resets != 0 && r.rpc.Len() == 1:
		return markedStep{Step: unserved.RollsBack}
	}
	text := statement.ReadRestart(r.onlyText())
	step := unserved.StepOfText(text, func(rest []byte) bool { return onlyReads(r.verdictOf(rest)) })
	return markedStep{step, text.AnyNamed}
}

func (r *request) executesNothing() bool {
	return r.analysis.needsHandlePlan && r.msg.complete && unserved.ExecutesNothing(&r.rpc)
}

// onlyText returns the SQL text of a batch, or of an RPC that executes one text. It returns nil for other requests.
func (r *request) onlyText() []byte {
	switch {
	case r.msg.typ == tds.PacketSQLBatch:
		return r.msg.body()
	case r.analysis.needsHandlePlan:
		return unserved.OnlyText(&r.rpc)
	}
	return nil
}

// reviseMark clears the mark if the request has rolled back the whole transaction. certainlyOpen means that the
// transaction was known to be open before the request.
func (w *conclusion) reviseMark(certainlyOpen bool) {
	const errorNoTransaction = 3903 // a ROLLBACK has run without a transaction
	s, found := w.r.run.marked, w.Response
	if !w.c.machine.Incomplete().Set() || !s.HasRollback() {
		return
	}
	reported := found.Transaction.RolledBack || (found.Transaction.Aborted || found.Number() == errorNoTransaction) && !s.namesRollback
	if reported || s.Step == unserved.RollsBack && !w.Failed() || certainlyOpen && !w.Open() {
		w.c.setIncomplete(0)
	}
}
