package txpool

import (
	"time"

	"sluice.internal/sluice.git/actors/session/internal/unserved"
	"sluice.internal/sluice.git/actors/session/txpool/query"
	"sluice.internal/sluice.git/analysis/storedcode"
)

// This file decides which requests run while their client has a mark (see skipped.go), and when the mark ends.

// denial is a mark's decision against a request.
type denial struct {
	result unserved.Admission
	mark   *unserved.Mark // the mark before the request
}

// admit applies the client's mark to the analyzed request. It returns nil if the request may run.
func (r *request) admit() *denial {
	c := r.client
	if c.conn.Mark() == nil || r.msg.ignored {
		return nil
	}
	r.run.marked = r.action()
	result, mark := c.conn.Admit(r.run.marked, unserved.Situation{Client: r.unservedClient(), Open: c.mayBeInTransaction()})
	if result == unserved.Runs {
		return nil
	}
	return &denial{result, mark}
}

// passMark is admit for a request that has not asked for a backend. If only its procedures are in doubt, the request
// proceeds, and preparation.checkMarkedCode decides.
func (r *request) passMark() *denial {
	denied := r.admit()
	if denied != nil && r.run.marked.Writes && r.fullyAnalyzed() && r.analysis.verdict.ReadsOrLocks() {
		r.run.codeInDoubt = true
		return nil
	}
	return denied
}

// mustOnlyRead reports whether the mark admits the request only if its procedures do not write.
func (r *request) mustOnlyRead() bool { return r.run.codeInDoubt }

// checkMarkedCode refuses such a request, unless its procedures are known to only read. It first waits briefly for their
// footprints.
func (w preparation) checkMarkedCode() error {
	r := w.r
	if r.admit() == nil {
		return nil
	}
	if r.awaitLookup(time.Now().Add(storedcode.MaxWait)) != nil {
		return query.ErrCancelled
	}
	if denied := r.admit(); denied != nil {
		return refusedError{w.c.conn.IncompleteError(denied.mark, denied.result)}
	}
	return nil
}

// reviseMark ends the mark if the request has rolled back the whole transaction, or is new work. certainlyOpen means that
// the transaction was known to be open before the request.
func (w *conclusion) reviseMark(certainlyOpen bool) {
	const (
		errorNoTransaction = 3903 // a ROLLBACK has run without a transaction
		errorNoSavepoint   = 6401
	)
	a, found := w.r.run.marked, w.Response
	if a == nil || w.r.msg.ignored {
		return
	}
	if w.c.conn.Mark() != nil {
		w.r.judgeSkippedCalls()
	}
	reported := found.Transaction.RolledBack || (found.Transaction.Aborted || found.Number() == errorNoTransaction) && !a.NamesRollback
	rolledBack := a.HasRollback() && (reported || a.Rollback == unserved.RollsBack && !w.Failed() || certainlyOpen && !w.Open())
	switch {
	case a.NamesRollback && found.Number() == errorNoSavepoint: // the error may end a transaction that the program continues
	case rolledBack && a.ReplacesCommit:
		w.c.conn.UpdateMark((*unserved.Mark).AfterFailedCommit)
	case rolledBack:
		w.c.conn.UpdateMark((*unserved.Mark).AfterRollback)
	case !found.Failed && !found.Cancelled:
		w.c.conn.RecordSuccess(a)
	}
}
