package txpool

import (
	"time"

	"sluice.internal/sluice.git/actors/refusal"
	"sluice.internal/sluice.git/actors/session/internal/txpool/query"
	"sluice.internal/sluice.git/actors/session/internal/unserved"
	"sluice.internal/sluice.git/actors/statement"
	"sluice.internal/sluice.git/internal/pooling/readonly"
	"sluice.internal/sluice.git/internal/pooling/storedcode"
	"sluice.internal/sluice.git/tds"
)

// This file decides which requests run in an incomplete transaction (see skipped.go), and when the mark is cleared.

// markedStep is what a request does to an incomplete transaction.
type markedStep struct {
	unserved.Step
	namesRollback bool // a ROLLBACK of the request may only return to a savepoint
}

func (s markedStep) hasRollback() bool {
	return s.Step == unserved.MayRollBack || s.Step == unserved.NamedRollback || s.Step == unserved.RollsBack
}

// passesMark reports whether the analyzed request may proceed. It judges only the request's own text, so
// preparation.checkMarkedCode must follow.
func (r *request) passesMark() bool {
	c := r.client
	if !c.machine.Incomplete().Set() || r.msg.ignored {
		return true
	}
	r.run.marked = r.markedStep(func(v *statement.Verdict) bool {
		return v.Obstacle() == readonly.None || v.Obstacle() == readonly.CodeNotYetRead
	})
	runs, clears := c.machine.Incomplete().Admits(r.run.marked.Step, c.mayBeInTransaction())
	if clears {
		c.setIncomplete(unserved.Mark{})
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
	return refusedError{w.c.incompleteError()}
}

func (c *Client) incompleteError() *refusal.Error {
	e := c.conn.Error(refusal.IncompleteTransaction, nil, c.machine.Incomplete().Why())
	e.Fatal = true // so that the driver does not recover the session
	return e
}

// markedStep classifies the request. onlyReads judges the part of the request that does not roll back.
func (r *request) markedStep(onlyReads func(*statement.Verdict) bool) markedStep {
	a := &r.analysis
	switch {
	case r.msg.typ == tds.PacketTransMgr && a.pin == "":
		return managerStep(&r.manager)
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
	s := markedStep{namesRollback: text.AnyNamed}
	switch {
	case text.Begins:
		s.Step = unserved.Begins
	case text.RollsBack && !text.Named:
		s.Step = unserved.RollsBack
	case text.Rest == nil || !onlyReads(new(r.client.analyzer(&a.want).Batch(text.Rest, true, a.want))):
		s.Step = unserved.Continues
	case text.RollsBack:
		s.Step = unserved.NamedRollback
	default:
		s.Step = unserved.MayRollBack
	}
	return s
}

func managerStep(m *tds.TransMgr) markedStep {
	switch {
	case m.Type == tds.TMBegin:
		return markedStep{Step: unserved.Begins}
	case m.Type != tds.TMRollback:
		return markedStep{Step: unserved.Continues}
	case m.Name != "":
		return markedStep{Step: unserved.NamedRollback, namesRollback: true}
	}
	return markedStep{Step: unserved.RollsBack}
}

// executesNothing reports whether the request only prepares or frees statements, or fetches from or closes cursors.
func (r *request) executesNothing() bool {
	if !r.analysis.needsHandlePlan || !r.msg.complete {
		return false
	}
	for i := range r.rpc.Len() {
		switch r.rpc.At(i).Proc {
		case tds.ProcPrepare, tds.ProcUnprepare, tds.ProcCursorPrepare, tds.ProcCursorUnprepare, tds.ProcCursorFetch, tds.ProcCursorOption, tds.ProcCursorClose:
		default:
			return false
		}
	}
	return true
}

// onlyText returns the SQL text of a batch, or of an RPC that executes one text. It returns nil for other requests.
func (r *request) onlyText() []byte {
	switch call := &r.rpc.First; {
	case r.msg.typ == tds.PacketSQLBatch:
		return r.msg.body()
	case !r.analysis.needsHandlePlan || r.rpc.Len() != 1:
	case call.Proc == tds.ProcExecute:
		return call.Runs()
	case call.Proc == tds.ProcExecuteSQL, call.Proc == tds.ProcPrepExec:
		return call.Stmt.UTF16
	}
	return nil
}

// reviseMark clears the mark if the request has rolled back the whole transaction. certainlyOpen means that the
// transaction was known to be open before the request.
func (w *conclusion) reviseMark(certainlyOpen bool) {
	const errorNoTransaction = 3903 // a ROLLBACK has run without a transaction
	s, found := w.r.run.marked, w.Response
	if !w.c.machine.Incomplete().Set() || !s.hasRollback() {
		return
	}
	reported := found.Transaction.RolledBack || (found.Transaction.Aborted || found.Number() == errorNoTransaction) && !s.namesRollback
	if reported || s.Step == unserved.RollsBack && !w.Failed() || certainlyOpen && !w.Open() {
		w.c.setIncomplete(unserved.Mark{})
	}
}
