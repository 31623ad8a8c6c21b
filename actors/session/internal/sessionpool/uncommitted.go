package sessionpool

import (
	"sluice.internal/sluice.git/actors/session/internal/response"
	"sluice.internal/sluice.git/tds"
)

// uncommittedWork tracks whether a TDS 7.1 session may have writes that a commit would store. tds71State.nesting
// cannot rule them out, because it misses a savepoint that stored code has set. Here, every request that does more than
// read begins an implicit transaction, and no ROLLBACK with a name ends one.
//
// Pauses and timeouts do not use this count, because they would wait for transactions that do not exist.
type uncommittedWork struct {
	nesting response.Nesting
	// As in workRequest, for all the requests that await a response.
	mayWrite, namesRollback bool
}

// workRequest describes a request for uncommittedWork.
type workRequest struct {
	implicit      bool // IMPLICIT_TRANSACTIONS may be on
	mayWrite      bool // the request may write in an implicit transaction
	namesRollback bool // the request may have a ROLLBACK with a name
	guarded       bool // see response.EndsIfOpen
}

// possible reports whether the session may have written since its last outermost commit or whole rollback.
func (u *uncommittedWork) possible() bool { return u.nesting.Depth() > 0 }

// recordRequest records a request that is about to be sent. If it is pipelined, the next tokens can belong to an
// earlier request.
func (u *uncommittedWork) recordRequest(r workRequest, pipelined bool) {
	u.mayWrite = r.mayWrite || pipelined && u.mayWrite
	u.namesRollback = r.namesRollback || pipelined && u.namesRollback
	if r.mayWrite {
		u.nesting.Open()
	}
	u.nesting.Begin(response.Implicit.If(r.implicit) | response.EndsIfOpen.If(r.guarded && !pipelined) |
		response.PartialRollback.If(u.namesRollback))
}

// recordDone records a DONE, DONEPROC or DONEINPROC token. A request that may write leaves nothing uncommitted only if
// its last statement ends the transaction.
func (u *uncommittedWork) recordDone(d tds.Done) {
	u.nesting.Done(d)
	endsTransaction := d.CurCmd == tds.CurCmdCommit || d.CurCmd == tds.CurCmdAbort
	isLast := d.Status&tds.DoneMore == 0
	if u.mayWrite && !(endsTransaction && isLast) {
		u.nesting.Open()
	}
}
