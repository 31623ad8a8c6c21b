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

// timeoutMark returns the mark that the transaction would have if a delayed request were canceled now.
func (p *Pool) timeoutMark(m client.Message) unserved.Mark {
	if !p.delayed(m) {
		return p.incomplete
	}
	step, v := p.stepOf(m.Header, m.Packet), p.verdictOf(m)
	t := unserved.Timeout{Request: p.conn.UnanalyzedRequest(), Loss: unserved.Work, Opens: p.opens(m.Header, m.Packet, step)}
	if step == unserved.Reads && !p.preparesWork(m.Header, m.Packet) {
		t.Loss = unserved.Nothing
	}
	p.mu.Lock()
	if t.Transaction == unserved.Autocommit && p.legacy.implicit {
		t.Transaction = unserved.Implicit
	}
	mayHaveWritten := p.legacy.uncommitted.possible()
	p.mu.Unlock()
	if !t.Marks() && !p.incomplete.Set() {
		return 0
	}
	t.XactAbort = p.words.has(foundXactAbort) || v.Settings.MayBe(statement.XactAbort, false)
	open := p.conn.Transaction() == client.OpenTransaction // only after a stall, because no pause delays such a transaction
	return p.incomplete.After(unserved.Canceled, unserved.Skip{
		Request: t.Request, MayWrite: p.mayWrite(m), Controls: p.mayControl(m, &v), Opens: t.Transaction == unserved.Autocommit,
		Savepoints: open, AfterWrite: open || mayHaveWritten,
	})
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
