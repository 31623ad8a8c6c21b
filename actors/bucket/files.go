package bucket

// updateFileCeiling runs before the governor handles each message. File descriptors become free without a
// message, so a waiter may notice that only at the next tick.
func (g *governor) updateFileCeiling() {
	if g.cfg.FileCeiling != nil {
		g.state.fileCeiling = g.cfg.FileCeiling(g.state.conns.open)
	}
}

// shortOfDescriptors reports whether the process's file descriptors, not the slots, limit the connections.
func (s *state) shortOfDescriptors() bool {
	return s.fileCeiling > 0 && s.fileCeiling < s.slots()+s.conns.exempt.all
}
