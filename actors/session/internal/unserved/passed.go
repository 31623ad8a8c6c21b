package unserved

import (
	"slices"

	"sluice.internal/sluice.git/internal/passed"
	"sluice.internal/sluice.git/internal/refusal"
)

// Export returns the mark for another process of the node, or nil.
//
// Version 0.20.0 declines a client with a field that it does not know. So only the marks that it could not enforce exactly have
// such fields. Import infers the other details, and refuses more writes if it is in doubt.
func (m *Mark) Export() *passed.Incomplete {
	if m == nil {
		return nil
	}
	d := &passed.Skipped{
		Write: m.has(lostWrite), State: m.has(lostState), Read: m.has(lostRead | lostResult), Autocommit: m.has(lostAutocommit),
		Retry: m.retry, StateRetry: m.stateRetry, Shape: m.shape, Names: m.named.hashes, AllNames: m.named.all,
		InTransaction: m.inTransaction, Lock: m.lock, Opens: m.opens, Nested: m.nested, AssumesAbort: m.assumesAbort,
		Inherited: m.inherited, Refused: m.refused, Idle: m.paused(), Refusals: m.refusals, Abort: uint8(m.abort),
	}
	if m.has(lostResult) {
		d.Retry = only(m.has(lostWork), m.retry, m.resultRetry)
	}
	if m.has(lostIdentity) && (m.identity != notAsked || !d.Write && !d.Autocommit) {
		d.Identity = 1 + uint8(m.identity)
	}
	for _, c := range m.calls {
		d.Calls = append(d.Calls, passed.SkippedCall{Text: c.text, Retry: c.retry})
	}
	if !m.savepoints.all {
		d.SavepointNames = m.savepoints.hashes
	}
	keepsConnection := !m.nested && !m.inherited && m.abort == notAborted
	return &passed.Incomplete{Cause: int32(m.cause), Savepoints: !m.savepoints.isEmpty(), KeepsConnection: keepsConnection, Details: d}
}

// Import is the reverse of Export. A cause or a loss that this version does not know still marks the client.
func Import(p *passed.Incomplete) *Mark {
	if p == nil {
		return nil
	}
	m := &Mark{lost: lostWrite | lostIdentity, work: work{savepoints: names{all: p.Savepoints}, inherited: !p.KeepsConnection && !p.NothingToStore}}
	if cause := refusal.Cause(p.Cause); slices.Contains(refusal.All(), cause) || cause == unknownSavepoint {
		m.cause = cause
	}
	d := p.Details
	if d == nil || importLosses(d) == 0 {
		return m
	}
	m.lost = importLosses(d)
	m.resultRetry, m.stateRetry = d.Retry, d.StateRetry
	m.refusals = min(d.Refusals, maxRefusals)
	m.lock = d.Lock
	m.identity = min(identityStage(max(d.Identity, 1)-1), saveRefused)
	if d.Idle {
		m.idle = GiveUpAfter
	}
	m.work = work{
		retry: d.Retry, shape: d.Shape, inTransaction: d.InTransaction, opens: d.Opens, nested: d.Nested,
		assumesAbort: d.AssumesAbort, inherited: d.Inherited, refused: d.Refused, abort: min(abortStage(d.Abort), awaitsOuter),
	}
	m.over = (m.abort == aborted || m.abort == begunAgain) && !m.refused && !m.opens && !m.assumesAbort
	m.savepoints.merge(names{d.SavepointNames, p.Savepoints && len(d.SavepointNames) == 0})
	m.named.merge(names{d.Names, d.AllNames})
	for _, c := range d.Calls {
		m.addCall(call{c.Text, c.Retry})
	}
	if d.State && d.Refusals > 0 {
		m.firstSave = inSave
	}
	if d.Idle {
		return m.endingSave(lostResult)
	}
	return m.without(0)
}

func importLosses(d *passed.Skipped) (lost losses) {
	mayHaveInserted := len(d.Names) > 0 || d.AllNames // a BEGIN or a savepoint names no table
	for l, set := range map[losses]bool{
		lostWrite: d.Write, lostAutocommit: d.Autocommit, lostState: d.State, lostCall: len(d.Calls) > 0,
		lostResult: d.Read, lostRead: d.Read && (d.InTransaction || d.AssumesAbort || d.Abort != 0),
		lostIdentity: d.Identity != 0 || (d.Write || d.Autocommit) && mayHaveInserted,
	} {
		if set {
			lost |= l
		}
	}
	return lost
}
