package unserved

import (
	"slices"

	"sluice.internal/sluice.git/internal/passed"
	"sluice.internal/sluice.git/internal/refusal"
)

// Export returns the mark for another process of the node, or nil.
//
// Version 0.19.0 knows only the mark of a skipped write in a transaction. That mark therefore passes without details, and
// no retry ends it afterwards. The other marks need their details, so 0.19.0 declines their clients. It would forget lost
// state at a rollback, and disconnect a client that begins new work.
func (m *Mark) Export() *passed.Incomplete {
	if m == nil {
		return nil
	}
	p := &passed.Incomplete{Cause: int32(m.cause), Savepoints: m.savepoints, KeepsConnection: !m.nested && !m.inherited && m.abort == notAborted}
	if m.has(lostState) || !m.has(lostWrite) {
		p.Details = &passed.Skipped{
			Write: m.has(lostWrite), State: m.has(lostState), Read: m.has(lostRead), Autocommit: m.has(lostAutocommit),
			Retry: m.retry, StateRetry: m.stateRetry, Shape: m.shape, Names: m.named.hashes, AllNames: m.named.all,
			InTransaction: m.inTransaction, Lock: m.lock, Opens: m.opens, Nested: m.nested, AssumesAbort: m.assumesAbort,
			Inherited: m.inherited, Refused: m.refused, Idle: m.idle, Refusals: m.refusals, Abort: uint8(m.abort),
		}
	}
	return p
}

// Import is the reverse of Export. A cause that this version does not know still marks the client.
func Import(p *passed.Incomplete) *Mark {
	if p == nil {
		return nil
	}
	m := &Mark{lost: lostWrite, work: work{savepoints: p.Savepoints, inherited: !p.KeepsConnection && !p.NothingToStore}}
	if cause := refusal.Cause(p.Cause); slices.Contains(refusal.All(), cause) || cause == unknownSavepoint {
		m.cause = cause
	}
	d := p.Details
	if d == nil {
		return m
	}
	var lost losses
	for l, set := range map[losses]bool{lostWrite: d.Write, lostState: d.State, lostRead: d.Read, lostAutocommit: d.Autocommit} {
		if set {
			lost |= l
		}
	}
	if lost == 0 {
		return m
	}
	m.lost = lost
	m.stateRetry = d.StateRetry
	m.refusals = min(d.Refusals, maxRefusals)
	m.work = work{
		retry: d.Retry, shape: d.Shape, inTransaction: d.InTransaction, lock: d.Lock, opens: d.Opens, savepoints: p.Savepoints,
		nested: d.Nested, assumesAbort: d.AssumesAbort, inherited: d.Inherited, refused: d.Refused, idle: d.Idle,
		abort: min(abortStage(d.Abort), awaitsOuter),
	}
	m.named.merge(names{d.Names, d.AllNames})
	return m
}
