package report

import (
	"time"

	"sluice.internal/sluice.git/analysis/readonly"
)

// minIdleHold is how long a client must have had its backend before idleHoldReason reports the client. The time since
// its last request does not matter: a program that calls twice a second can keep a backend all day.
const minIdleHold = time.Second

// obstacle returns why an idle client's transaction cannot be released, or None.
func (s Status) obstacle() readonly.Obstacle {
	if !s.idleOnServer() || s.Transaction == 0 || !s.LeasesPerRequest || s.Obstacle == readonly.NotIdleLongEnough {
		return readonly.None
	}
	return s.Obstacle
}

// idleHoldReason returns why a client in transaction pooling keeps a backend on which the server does no work,
// and which the node cannot give to others. It returns "" for all other clients.
func (s Status) idleHoldReason() string {
	switch {
	case !s.LeasesPerRequest || s.Usage.Backend.Held < minIdleHold || s.convertedToSessionPooling():
	case s.Wait().For == WaitReader && !s.Served:
		return "unread_result"
	case !s.idleOnServer():
	case s.Pins.Any():
		return "pin_" + s.Pins.Pins()[0].Reason
	case s.obstacle() != readonly.None:
		return "transaction_" + s.Obstacle.Name()
	}
	return ""
}
