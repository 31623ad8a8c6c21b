package session

// uploadMemory adapts a Server to upload.Memory. Requests take from the same half of the limit as the responses of
// stalled clients, because both can do without memory, and a MARS client cannot.
type uploadMemory struct{ *backlogBudget }

// Limit implements upload.Memory.
func (u uploadMemory) Limit() int {
	s := (*Server)(u.backlogBudget)
	if s.Admission.NearMemoryLimit() {
		return 0
	}
	return s.limits().marsBytes
}

// BufferedRequestBytes returns the part of MARS.Used that holds large requests.
func (s *Server) BufferedRequestBytes() int64 { return s.uploads.Used() }
