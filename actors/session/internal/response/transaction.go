package response

import "sluice.internal/sluice.git/tds"

// Transaction tracks the session's transaction through a response.
type Transaction struct {
	// These fields come from ENVCHANGE tokens, which announce only the outermost transaction.
	Changed     bool   // a transaction began or ended
	Descriptor  uint64 // the open transaction, or 0 if there is none; valid if Changed is set
	Began       bool   // a transaction began, and may have ended again
	RolledBack  bool
	Distributed bool

	// These fields come from DONE tokens, which arrive even without announcements, as in TDS 7.1.
	Ended   bool // a COMMIT or ROLLBACK has run
	Aborted bool // a ROLLBACK has run
	// Nesting starts without a transaction, unless the caller has set it before the response.
	Nesting Nesting
}

// End records that the transaction ended without an announcement, as by a reset.
func (t *Transaction) End() { t.Changed, t.Descriptor = true, 0 }

// Opened reports whether the response has announced a transaction that is still open.
func (t *Transaction) Opened() bool { return t.Changed && t.Descriptor != 0 }

// EndsTransaction reports whether a server error always leaves no transaction: a failed conversion, a
// deadlock, a rollback in a trigger, COMMIT or ROLLBACK without one, an update conflict, or an
// uncommittable transaction.
func EndsTransaction(number int32) bool {
	switch number {
	case 241, 245, 1205, 3609, 3902, 3903, 3960, 3998:
		return true
	}
	return false
}

// ViolatesConstraint reports whether a server error rejects a NULL, a duplicate key, or a row that
// conflicts with a constraint.
func ViolatesConstraint(number int32) bool {
	return number == 515 || number == 547 || number == 2601 || number == 2627
}

func changesTransaction(typ tds.EnvType) bool {
	switch typ {
	case tds.EnvBeginTransaction, tds.EnvEnlistDTC, tds.EnvPromoteTransaction,
		tds.EnvCommitTransaction, tds.EnvRollbackTransaction, tds.EnvDefectDTC, tds.EnvTransactionEnded:
		return true
	}
	return false
}

func (t *Transaction) recordEnvChange(e *tds.EnvChange) {
	switch e.Type {
	case tds.EnvBeginTransaction, tds.EnvEnlistDTC:
		t.Changed = true
		t.Began = true
		t.Descriptor = e.Descriptor()
		t.Distributed = t.Distributed || e.Type == tds.EnvEnlistDTC
	case tds.EnvPromoteTransaction:
		t.Distributed = true
	default:
		t.End()
		t.RolledBack = t.RolledBack || e.Type == tds.EnvRollbackTransaction
	}
}

func (t *Transaction) recordDone(d tds.Done) {
	t.Nesting.Done(d)
	if d.Status&tds.DoneError == 0 {
		t.Aborted = t.Aborted || d.CurCmd == tds.CurCmdAbort
		t.Ended = t.Ended || t.Aborted || d.CurCmd == tds.CurCmdCommit
	}
}
