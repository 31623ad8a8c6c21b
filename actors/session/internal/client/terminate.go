package client

import (
	"time"

	"sluice.internal/sluice.git/actors/session/internal/phase"
	"sluice.internal/sluice.git/actors/session/internal/timeout"
	"sluice.internal/sluice.git/internal/refusal"
)

// Terminate ends the session as a timeout would, so that the client learns the cause. TDS
// carries an error only in a response: a running request is cancelled and gets the error. An
// idle client's transaction is rolled back now, and its next request gets the error. In all
// other states Terminate does nothing and returns false.
func (c *Conn) Terminate(cause refusal.Cause) bool {
	c.mu.Lock()
	served := c.phase.Serving()
	c.mu.Unlock()
	if !served || c.Lane().Branches() > 0 {
		return false
	}
	c.mu.Lock()
	why, service, running := c.Error(cause, nil, ""), c.service, c.phase == phase.Busy && !c.Wire.TimedOut()
	rollBack := c.phase == phase.Idle && c.tran.open()
	if rollBack {
		c.rollBack(why)
	}
	c.mu.Unlock()
	if !running {
		return rollBack
	}
	cancelled := false
	c.enforce(timeout.Cancel, service, why, func() { cancelled = true })
	if cancelled {
		time.AfterFunc(c.host.Grace, func() { // the server may never acknowledge the cancel
			if !c.Closed() {
				c.Interrupt(why)
			}
		})
	}
	return cancelled
}
