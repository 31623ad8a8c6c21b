package sandbox

import "time"

// BackdateProcedures makes all existing procedures look older. Tests need that because a node cannot
// prove that a procedure is older than a call that immediately follows its creation. It has no effect
// with a custom Options.Engine.
func (s *Server) BackdateProcedures(by time.Duration) {
	if e, ok := s.engine.(tsqlEngine); ok {
		e.BackdateProcedures(by)
	}
}
