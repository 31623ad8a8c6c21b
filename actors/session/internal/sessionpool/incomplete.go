package sessionpool

import (
	"cmp"

	"sluice.internal/sluice.git/actors/refusal"
	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/internal/unserved"
	"sluice.internal/sluice.git/actors/statement"
	"sluice.internal/sluice.git/tds"
)

// A request that is canceled while it waits for a pause, or during a stall of the node, can leave its transaction
// incomplete (package unserved). Nothing more is written until the client rolls back, and any rollback that it sends
// clears the mark.

// timeoutMark returns the mark that the transaction would have if the request were canceled now.
func (p *Pool) timeoutMark(m client.Message) unserved.Mark {
	if !p.delayed(m) { // the client could have canceled just as early on a direct connection
		return p.incomplete
	}
	legacy := p.currentLegacy()
	timeout := p.timeoutOf(m, legacy.implicit)
	if !timeout.Marks() && !p.incomplete.Set() { // any skipped request can change the flags of an existing mark
		return 0
	}
	skip := p.skipOf(m, timeout.Request, legacy.uncommitted.possible())
	return p.incomplete.After(unserved.Canceled, skip)
}

// timeoutOf describes a canceled request for the decision whether its transaction is incomplete. implicit means that
// a TDS 7.1 session may have IMPLICIT_TRANSACTIONS on.
//
// XactAbort stays false, because the node drops a canceled read of one packet, and so the server rolls nothing back.
func (p *Pool) timeoutOf(m client.Message, implicit bool) unserved.Timeout {
	step := p.stepOf(m.Header, m.Packet)
	t := unserved.Timeout{Request: p.conn.UnanalyzedRequest(), Loss: unserved.Work, Opens: p.opens(m.Header, m.Packet, step)}
	if step == unserved.Reads && !p.preparesWork(m.Header, m.Packet) {
		t.Loss = unserved.Nothing
	}
	if implicit && t.Transaction == unserved.Autocommit { // the request would have begun a transaction
		t.Transaction = unserved.Implicit
	}
	return t
}

// skipOf describes a canceled request for the flags of its mark, which decide how the client can continue. uncommitted
// means that a TDS 7.1 session may have writes, even if its transaction does not count as open.
func (p *Pool) skipOf(m client.Message, r unserved.Request, uncommitted bool) unserved.Skip {
	v := p.verdictOf(m)
	r.XactAbort = p.words.has(foundXactAbort) || v.Settings.MayBe(statement.XactAbort, false)
	// Only a stall delays a request in an open transaction; a pause does not. Session pooling does not record what
	// such a transaction has done, so it may have writes and savepoints.
	open := p.conn.Transaction() == client.OpenTransaction
	return unserved.Skip{
		Request:    r,
		MayWrite:   p.mayWrite(m),
		Controls:   p.mayControl(m, &v),
		Opens:      r.Transaction == unserved.Autocommit, // in that mode, only a skipped BEGIN sets a mark
		Savepoints: open,
		AfterWrite: open || uncommitted,
	}
}

// delayed reports whether the node has delayed the request, so that its cancel counts as a timeout.
func (p *Pool) delayed(m client.Message) bool {
	return p.conn.IgnoresErrors() && p.conn.Now().Sub(m.At) > unserved.BlameAfter || p.delayedByStall(m)
}

// delayedByStall reports whether the request may write or change options, and may have arrived during a stall of the node.
func (p *Pool) delayedByStall(m client.Message) bool {
	return p.conn.DelayedByStall(m.At) && m.Header.Type != tds.PacketBulkLoad && (p.mayWrite(m) || p.optionChange(m) != unserved.NoChange)
}

// markCanceled applies the result of timeoutMark.
func (p *Pool) markCanceled(m unserved.Mark) {
	if m.Set() && !p.incomplete.Set() {
		p.conn.LogIncomplete(unserved.Canceled)
	}
	p.setIncomplete(cmp.Or(m, p.incomplete))
}

// checkMark returns the error for a request that would continue an incomplete transaction, or nil. resets means that the
// client has sent a reset with this request. A reset that is left over from the skipped request precedes the transaction.
func (p *Pool) checkMark(m client.Message, resets bool) *refusal.Error {
	open := p.conn.Transaction() == client.OpenTransaction
	if p.namedRollback && !open { // the name was not that of a savepoint
		p.setIncomplete(0)
	}
	p.namedRollback = false
	if !p.incomplete.Set() {
		return nil
	}
	step := p.stepOf(m.Header, m.Packet)
	p.namedRollback = step == unserved.NamedRollback && open
	runs, clears := p.incomplete.Admits(step, step == unserved.Begins && p.conn.Transaction() != client.NoTransaction)
	switch {
	case clears, resets:
		p.setIncomplete(0)
	case !runs && !p.isEmptyCommit(m):
		return p.conn.IncompleteError(p.incomplete)
	}
	return nil
}

func (p *Pool) setIncomplete(m unserved.Mark) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.incomplete = m
}

// Incomplete implements client.Service.
func (p *Pool) Incomplete() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.incomplete.Set()
}
