package txpool

import (
	"time"

	"sluice.internal/sluice.git/actors/session/internal/unserved"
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
	r.marked = r.action()
	result, mark := c.conn.Admit(r.marked, unserved.Situation{Client: r.unservedClient(), Open: c.mayBeInTransaction()})
	if result == unserved.Runs {
		return nil
	}
	return &denial{result, mark}
}

// passMark is admit for a request that has not asked for a backend. If only its procedures are in doubt, the request
// proceeds, and preparation.checkMarkedCode decides.
func (r *request) passMark() *denial {
	denied := r.admit()
	if denied != nil && r.marked.Writes && r.fullyAnalyzed() && r.analysis.verdict.ReadsOrLocks() {
		r.codeInDoubt = true
		return nil
	}
	return denied
}

// checkMarkedCode refuses a request that the mark admits only if its procedures only read, unless that is known. It first
// waits briefly for their footprints.
func (w preparation) checkMarkedCode() error {
	r := w.r
	if !r.codeInDoubt || r.admit() == nil {
		return nil
	}
	if err := r.awaitOwnCode(time.Now().Add(storedcode.MaxWait)); err != nil {
		return err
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
	a, found := w.r.marked, w.Response
	if a == nil || w.r.msg.ignored {
		return
	}
	if w.c.conn.Mark() != nil {
		w.r.judgeSkippedCalls()
	}
	reported := found.Transaction.RolledBack || (found.Transaction.Aborted || found.Number() == errorNoTransaction) && !a.NamesRollback
	succeeded := a.Rollback == unserved.RollsBack && !w.Failed()
	rolledBack := a.HasRollback() && (reported || succeeded || certainlyOpen && !w.Open())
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
