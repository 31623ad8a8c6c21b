package session

// SetPauses replaces the pauses in force.
func (s *Server) SetPauses(pauses []Pause) { s.SetHolds(pauses, nil) }

// Quiesce is AwaitQuiet for one pause, without the wait.
func (s *Server) Quiesce(p Pause) PausedClients {
	counts, _ := s.quiesce([]Pause{p})
	return counts[p]
}
