package session

import "time"

// serverLimits are the limits for new clients that a reload can change.
type serverLimits struct {
	loginTimeout time.Duration
	marsBytes    int
}

func (l serverLimits) offersMARS() bool { return l.marsBytes > 0 }

// SetLimits must be called before the first connection, and again after a reload, but not concurrently. A maxHandshakes
// of 0 means unlimited. If marsBytes is 0, new clients get no MARS, and connected ones keep the previous budget.
func (s *Server) SetLimits(loginTimeout time.Duration, maxHandshakes, marsBytes int) {
	if marsBytes > 0 {
		s.MARS.SetLimit(marsBytes)
	}
	s.tls.LimitHandshakes(maxHandshakes)
	s.currentLimits.Store(&serverLimits{loginTimeout, marsBytes})
}

func (s *Server) limits() serverLimits {
	if l := s.currentLimits.Load(); l != nil {
		return *l
	}
	return serverLimits{}
}
