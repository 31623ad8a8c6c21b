package mars

import "sluice.internal/sluice.git/internal/passed"

// Export returns the state of a client for which Rest has returned true, or nil without MARS.
func (l *Lane) Export() *passed.MARS {
	if l == nil {
		return nil
	}
	m := l.mars
	m.mu.Lock()
	defer m.mu.Unlock()
	streams, _ := m.state.MarshalBinary() // all of its fields have a fixed size
	return &passed.MARS{
		Framed: m.framed, Streams: streams, BranchRan: m.branchRan, BranchWrote: m.branchWrote, BranchRowCount: m.rowCount,
		LostIdentity: m.lost.Identity, LostCount: m.lost.Count,
	}
}

// Import is the reverse of Export, for a lane that is not in use yet.
func (l *Lane) Import(p *passed.MARS) error {
	m := l.mars
	if m.state.UnmarshalBinary(p.Streams) != nil {
		return passed.NotUnderstood("MARS streams")
	}
	m.framed = p.Framed
	m.branchRan = p.BranchRan
	m.branchWrote = p.BranchWrote
	m.rowCount = p.BranchRowCount
	m.lost = Lost{Identity: p.LostIdentity, Count: p.LostCount}
	return nil
}
