package txpool

import (
	"time"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/bucket/holding"
	"sluice.internal/sluice.git/actors/session/internal/stack"
	"sluice.internal/sluice.git/actors/session/reclaim"
	"sluice.internal/sluice.git/actors/session/txpool/idlepolicy"
	"sluice.internal/sluice.git/internal/refusal"
)

// A review decides whether an idle client still keeps its backend (review.go). This file schedules reviews.

// beginIdle makes the client idle after a request. It returns the remaining time of the identity hold.
func (c *Client) beginIdle(at time.Time) (hold time.Duration) {
	c.state.Finished(at.Sub(c.conn.Born()))
	if c.lease == nil {
		c.code.Unfollow()
		return 0
	}
	d := (&review{c: c, cause: idlepolicy.Timer}).next()
	c.state.ReadPauses().BeginIdle(d)
	c.scheduleReview(d)
	if d.Step != idlepolicy.Keep || c.code.SessionQueryDue() { // the review runs after this request, and before the next
		c.submitReview()
	}
	if d.Reason != idlepolicy.AwaitsNextRead {
		return 0
	}
	return d.After
}

// reviewAndSchedule reviews a client that stays idle. It returns false if the session has ended.
func (c *Client) reviewAndSchedule(cause idlepolicy.Cause) bool {
	return (&review{c: c, cause: cause}).runAndSchedule()
}

func (v *review) runAndSchedule() bool {
	d, alive := v.run()
	if alive && v.c.lease != nil {
		v.c.scheduleReview(d)
	}
	return alive
}

// scheduleReview publishes why the client keeps its backend, and arranges the next review.
func (c *Client) scheduleReview(d idlepolicy.Decision) {
	if d.Reason == idlepolicy.InTransaction {
		c.conn.SetObstacle(d.Obstacle)
	}
	if d.After > 0 {
		c.idleTimer().Reset(d.After)
	}
	switch {
	case len(c.state.Calls()) > 0:
		c.followCode(c.waker())
	case c.state.Reads().AwaitsLookup() && c.mayRunLookup(nil, true):
		c.followCode(c.waker())
	default:
		c.code.Unfollow()
	}
	c.code.Show(&c.lease.Code)
	if d.Step == idlepolicy.Keep && c.resetHistory != nil && c.state.Reclaimable() && !c.conn.Wire.Backlogged() {
		c.listedAsReclaimable = true
		c.settings.Idle.Add(c, c.resetHistory, c.conn.Born().Add(c.state.IdleSince()))
	}
}

// waker returns a function that starts a review. Any goroutine may call it.
func (c *Client) waker() func() {
	timer := c.idleTimer()
	return func() { timer.Reset(0) }
}

func (c *Client) idleTimer() *time.Timer {
	if c.timer == nil {
		c.timer = time.AfterFunc(time.Hour, func() {
			stack.ForRequest()
			c.submitReview()
		})
		c.timer.Stop()
	}
	return c.timer
}

// endIdle stops the timer and any inspection, and removes the client from the reclaimable list. Lookups continue.
func (c *Client) endIdle() {
	c.state.EndInspection()
	if t := c.state.Tables(); t != nil {
		t.Yielded = false
	}
	if c.lease != nil {
		c.lease.Holding.Set(holding.Running)
	}
	if c.timer != nil {
		c.timer.Stop()
	}
	if c.listedAsReclaimable {
		c.listedAsReclaimable = false
		c.settings.Idle.Remove(c)
	}
}

// GiveWay implements reclaim.Client.
func (c *Client) GiveWay(since time.Time) {
	c.submit(func() {
		if c.listedAsReclaimable && c.state.IdleSince() == since.Sub(c.conn.Born()) && !c.conn.Receiving() {
			c.reviewAndSchedule(idlepolicy.Pressure)
		}
	})
}

// recordResetHistory notes how long the client was idle before this request, and whether the
// request carries a reset. Package reclaim uses this history to predict the application's resets. A
// connection's first request is skipped unless it carries a reset.
func (c *Client) recordResetHistory(r *request, first bool) {
	if c.resetHistory == nil && c.settings.Idle != nil {
		who := c.conn.Client()
		c.resetHistory = c.settings.Idle.HabitOf(reclaim.Application{User: who.User, Name: who.App})
	}
	if c.resetHistory != nil && (r.msg.reset || !first) {
		c.resetHistory.Note(r.msg.idleBefore, r.msg.reset)
	}
}

// refuseReclaimed sends the client an error and ends its session. The node had reclaimed the idle
// client's backend, expecting the next request to carry a reset. This request carries none, so it
// may depend on state that is gone.
func (c *Client) refuseReclaimed(r *request) {
	if who := c.conn.Client(); c.resetHistory.Miss() {
		c.conn.Host().Log.Warn("client reused a reclaimed session without a reset; this application's clients now stay pinned",
			"bucket", who.Bucket, "user", who.User, "app", who.App, "idle", r.msg.idleBefore, "remedy", "GRANT VIEW DEFINITION")
	}
	c.closeWithError(r, bucket.Used, c.conn.Error(refusal.StateLost, nil, ""))
}
