package txpool

import (
	"time"

	"sluice.internal/sluice.git/actors/session/txpool/clientstate"
	"sluice.internal/sluice.git/actors/session/txpool/txstate"
	"sluice.internal/sluice.git/analysis/readonly"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/tds"
)

// A request is set aside only if a rollback and a reset provably undo it, and its client loses nothing with the backend.
// This file has the rules for the session. undo.go has those for the request's SQL.

// asideVerdict is the decision on an offer.
type asideVerdict struct {
	allowed bool
	pending bool // the request may be allowed once its stored code is read
	partway bool // see lockWait.partway
}

// judge decides whether the running message may be set aside. That is the request, or the node's sp_prepare for it.
func (r aside) judge() asideVerdict {
	if !r.canSendAgain() || r.hasLockTimeout() || !r.keepsValues() {
		return asideVerdict{}
	}
	if may, pending := r.mayLeaveBackend(); !may {
		return asideVerdict{pending: pending}
	}
	undo := undoOf(r.request)
	if r.client.machine.Stage() == txstate.Preparing { // the request itself has not been sent
		return asideVerdict{allowed: true, partway: undo.Partway || !undo.Proven}
	}
	if undo.Writes && !r.inTransaction() {
		return asideVerdict{}
	}
	return asideVerdict{allowed: undo.Proven, pending: undo.Pending, partway: undo.Partway}
}

// canSendAgain reports whether the node has all of the request and none of its response, and has the memory to let it wait.
func (r aside) canSendAgain() bool {
	c := r.client
	return r.msg.buffered() && !r.msg.ignored && !r.response.began && !c.conn.Host().Admission.Full(c.memoryOwner())
}

// hasLockTimeout reports whether the server may end the wait with error 1222, which the node cannot imitate.
func (r aside) hasLockTimeout() bool {
	_, set := r.analysis.want.Flag(statement.LockTimeout)
	_, setAtLogin := r.client.login.Base.Flag(statement.LockTimeout)
	return set || setAtLogin || r.analysis.want.Unknown().Has(statement.LockTimeout)
}

// keepsValues reports whether the repeat, and later requests, would get the right values of earlier requests.
func (r aside) keepsValues() bool {
	values, e := r.client.state.Values(), r.effects()
	backend := r.client.session().Values
	if r.queryWouldInterfere() || e&statement.LeavesLast != 0 && values.Unsaved(&backend) {
		return false
	}
	if e&(statement.NeedsFetchStatus|statement.NeedsCursorRows) != 0 { // not every such value can be restored
		return false
	}
	// The identity and cursor values are saved after the cancel, so the request must not have changed them.
	backend.Queried(true)
	return e&(statement.Identity|statement.Remembered) == 0 || !values.ShouldSave(&backend)
}

// mayLeaveBackend reports whether the client could have released its backend and its transaction before the request.
func (r aside) mayLeaveBackend() (may, pending bool) {
	c := r.client
	switch {
	case !c.login.ReleasesTransactions(), c.state.OutOfStep(), c.state.PinnedBeyondTransaction(), c.state.MayBeAborted():
		return false, false
	case c.machine.Free():
		return true, false
	case !c.machine.Open(), r.msg.reset, r.resetAhead:
		return false, false
	case !r.inTransaction(): // beginning again could create a transaction that the client does not have
		return false, false
	}
	return clientstate.SurvivesRollback(&c.state, c.conn.Age(), time.Now().Add(undoLookupWait))
}

// inTransaction reports whether the request's writes are certainly part of a transaction, provided that mayLeaveBackend is true.
func (r aside) inTransaction() bool {
	return clientstate.StillOpen(&r.client.state) || r.beginsImplicitly()
}

// beginsImplicitly reports whether the request begins a transaction unless one is open.
func (r aside) beginsImplicitly() bool {
	on, _ := r.analysis.want.Flag(statement.ImplicitTransactions)
	return on && !r.analysis.want.Unknown().Has(statement.ImplicitTransactions) && r.effects()&statement.Implicit != 0
}

// isFailedRead reports whether the request has only read or locked rows, and its client has seen no statement of it succeed.
func (r aside) isFailedRead() bool {
	found, v := &r.response.summary, &r.analysis.verdict
	if !r.response.timedOut && (!found.Failed || found.Cancelled || found.Completed || r.hidesStatements()) {
		return false
	}
	return r.fullyAnalyzed() && r.onlyReads(v)
}

// hidesStatements reports whether a statement of the request may have succeeded without a DONE token.
func (r aside) hidesStatements() bool {
	footprint, _ := r.analysis.verdict.Footprint()
	noCount := r.analysis.want.MayBe(statement.NoCount, false) || r.analysis.verdict.Changes().Has(statement.NoCount)
	return footprint.Has(readonly.Calls) || noCount && r.msg.typ != tds.PacketSQLBatch
}
