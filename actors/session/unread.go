package session

// spareMemory adapts a Server to backlog.Budget and upload.Memory. The responses of stalled clients and large requests
// share half of the memory for MARS results, because both can do without memory, and a MARS client cannot.
type spareMemory Server

// Reserve implements backlog.Budget.
func (u *spareMemory) Reserve(held, n int) bool {
	return (*Server)(u).limits().offersMARS() && !u.Sends.Spent() && u.MARS.ReserveSpare(held, n)
}

// Release implements backlog.Budget.
func (u *spareMemory) Release(n int) { u.MARS.Release(n) }

// Limit implements upload.Memory.
func (u *spareMemory) Limit() int {
	if u.Admission.NearMemoryLimit() {
		return 0
	}
	return (*Server)(u).limits().marsBytes
}

// BufferedRequestBytes returns the part of MARS.Used that holds large requests.
func (s *Server) BufferedRequestBytes() int64 { return s.uploads.Used() }
