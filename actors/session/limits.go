package session

import "time"

// serverLimits are the limits for new clients that a reload can change.
type serverLimits struct {
	loginTimeout  time.Duration
	maxHandshakes int
	offerMARS     bool
	marsBytes     int
}

// SetLimits overrides LoginTimeout, MaxHandshakes and MARS.Limit on a running Server. If marsBytes
// is 0, new clients get no MARS, and connected ones keep the previous budget. It must not be called
// concurrently with itself or SetTLS.
func (s *Server) SetLimits(loginTimeout time.Duration, maxHandshakes, marsBytes int) {
	if marsBytes > 0 {
		s.MARS.SetLimit(marsBytes)
	}
	s.tls.LimitHandshakes(maxHandshakes)
	s.reloadedLimits.Store(&serverLimits{loginTimeout, maxHandshakes, marsBytes > 0, marsBytes})
}

func (s *Server) limits() serverLimits {
	if l := s.reloadedLimits.Load(); l != nil {
		return *l
	}
	return serverLimits{s.LoginTimeout, s.MaxHandshakes, s.MARS.Limit > 0, s.MARS.Limit}
}
