package client

import (
	"time"

	"sluice.internal/sluice.git/actors/session/internal/phase"
	"sluice.internal/sluice.git/internal/refusal"
)

// inactiveSince returns when the client became idle or stopped reading its result, in Unix milliseconds. It returns 0
// for an active client. The value is constant during one such period. The caller must hold mu.
func (c *Conn) inactiveSince(age time.Duration) int64 {
	start := c.phaseStart
	switch writingAt := c.Wire.writingAt.Load(); {
	case c.phase == phase.Idle:
	case c.phase == phase.Busy && writingAt != 0:
		now := age.Milliseconds()
		start = time.Duration(now-int64(int32(uint32(now)-writingAt))) * time.Millisecond
	default:
		return 0
	}
	return c.acceptedAt.Add(start).UnixMilli()
}

// TerminateInactive is like Terminate, but acts only if the client has a backend and its Status.InactiveSince is
// still since. A request begins under the same lock, so a client that has continued is never affected.
func (c *Conn) TerminateInactive(since int64, cause refusal.Cause) bool {
	if c.loadHandshake().lane.Branches() > 0 {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	age := c.Age()
	_, rolledBack := c.service.(*rolledBackService)
	if since == 0 || c.inactiveSince(age) != since || rolledBack || !c.Usage.Read(age).Attached {
		return false
	}
	why := c.Error(cause, nil, "")
	if c.phase == phase.Idle {
		c.rollBack(why)
		return true
	}
	c.Wire.timeoutError.Store(why) // no further request begins
	c.Go(func() { c.Interrupt(why) })
	return true
}
