package backend

import "sluice.internal/sluice.git/internal/netio/liveness"

// tuneTimeouts prepares a socket for a watchdog, and reports whether one can run.
func tuneTimeouts(tcp socket, t *Target) bool {
	return t.DeadServerTimeout > 0 && liveness.LimitBackoff(tcp, t.maxBackoff())
}
