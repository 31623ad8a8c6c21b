package txpool

import (
	"sluice.internal/sluice.git/actors/session/txpool/idlepolicy"
	"sluice.internal/sluice.git/internal/panics"
)

// A task runs on the goroutine of a timer, a sweep or a request. If it panics, the client is closed
// while the task still holds Client.owner, so no request sees the inconsistent state. If closing panics too, the
// bucket reclaims the lease when the session's actor stops.

// submit runs a task between two requests; see ownership.submit.
func (c *Client) submit(task func()) {
	c.owner.submit(func() {
		defer c.recoverTask()
		task()
	})
}

// submitReview submits a review. It is on the path of requests, so it avoids the extra allocation of submit.
func (c *Client) submitReview() {
	c.owner.submit(func() {
		defer c.recoverTask()
		c.reviewAndSchedule(idlepolicy.Timer)
	})
}

func (c *Client) recoverTask() {
	if c.shadow() != nil { // in observe mode, the Observer recovers, and the real session continues
		return
	}
	if v := recover(); v != nil {
		c.conn.CloseAfterPanic(panics.IdleTask, v)
	}
}
