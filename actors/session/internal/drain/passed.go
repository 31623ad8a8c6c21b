package drain

import "sluice.internal/sluice.git/internal/passed"

// Export copies into p the state that another process of the node needs to drain the client.
func (s *State) Export(p *passed.Connection) {
	p.LastStep = uint8(s.lastStep)
	p.Stateful = s.stateful
}

// Import is the reverse of Export.
func (s *State) Import(p *passed.Connection) error {
	if Step(p.LastStep) > stepBegin {
		return passed.NotUnderstood("last request")
	}
	*s = State{bytesBefore: p.BytesOut, stateful: p.Stateful, lastStep: Step(p.LastStep)}
	return nil
}
