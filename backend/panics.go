package backend

// A login's slot is free once its dial has ended, even by a panic. So the dial must close its socket
// first. A dial has only one socket at a time, because all of its attempts share that slot.

// dialSocket is the latest socket of a dial. Only the dialing goroutine uses it.
type dialSocket struct{ latest *closer }

// record notes a new socket. s may be nil.
func (s *dialSocket) record(c *closer) {
	if s != nil {
		s.latest = c
	}
}

// closeOnPanic runs the dial, and closes its socket if it panics. The panic continues.
func (s *dialSocket) closeOnPanic(dial func()) {
	returned := false
	defer func() {
		if !returned && s.latest != nil {
			s.latest.close()
		}
	}()
	dial()
	returned = true
}
