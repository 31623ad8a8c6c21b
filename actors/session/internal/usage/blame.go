package usage

// Blame records the last statement as the reason why the client's transaction keeps its backend. A statement
// that was recorded earlier stays, unless replace is set. Detach clears the record.
func (m *Meter) Blame(replace bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	s := &m.statement
	if s.shape == nil || !m.backend.attached {
		return
	}
	if p := s.collect(s.since); p.blamed == nil || replace {
		p.blamed = s.shape
	}
}

// blamedText returns the text of the statement that Blame has recorded, or "".
func (s *lastStatement) blamedText() string {
	if s.pending == nil || s.pending.blamed == nil {
		return ""
	}
	return s.pending.blamed.Text
}

func (s *lastStatement) forgetBlame() {
	if s.pending != nil {
		s.pending.blamed = nil
	}
}
