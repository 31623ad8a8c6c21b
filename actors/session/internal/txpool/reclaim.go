package txpool

import (
	"slices"
	"time"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/refusal"
	"sluice.internal/sluice.git/actors/session/internal/txstate"
	"sluice.internal/sluice.git/actors/session/reclaim"
	"sluice.internal/sluice.git/actors/statement"
)

// reclaiming is a client's part in package reclaim, which takes backends from idle clients whose
// drivers are known to reset their connections anyway.
type reclaiming struct {
	habit     *reclaim.Habit // its application's reset history; nil: the backend is never reclaimed
	idleSince time.Duration  // connection age at which it became idle
	listed    bool           // it is in Settings.Idle
	lapsed    bool           // its backend was reclaimed, possibly with session state
}

// offer lists an idle client as a candidate for reclaiming, if it qualifies.
func (l *reclaiming) offer(c *Client, since time.Time) {
	if l.habit == nil {
		return
	}
	if l.idleSince = since.Sub(c.conn.Born()); c.mayGiveWay() {
		l.listed = true
		c.settings.Idle.Add(c, l.habit, since)
	}
}

func (l *reclaiming) withdraw(c *Client) {
	if l.listed {
		l.listed = false
		c.settings.Idle.Remove(c)
	}
}

// note records whether a request carries a reset. A connection's first request counts only if it does.
func (l *reclaiming) note(c *Client, r *request, first bool) {
	if c.settings.Idle == nil {
		return
	}
	if l.habit == nil {
		who := c.conn.Client()
		l.habit = c.settings.Idle.HabitOf(reclaim.Application{User: who.User, Name: who.App})
	}
	if l.habit != nil && (r.msg.reset || !first) {
		l.habit.Note(r.msg.pause, r.msg.reset)
	}
}

// mayGiveWay reports whether the client's backend may be reclaimed, which requires that only
// unreadable code pins the client. Such code may have taken a session-owned lock that others rely on,
// so the server must be one that would report the lock.
func (c *Client) mayGiveWay() bool {
	m := &c.machine
	if !m.Held() || !m.Pinned() || m.Open() || m.Deferred() || c.code.Unread.Pending() || c.settings.Judge.Unseen == statement.PinUnseen ||
		!c.login.recovers || !c.session().Recovery.Recoverable() {
		return false
	}
	return !slices.ContainsFunc(c.state.Pins(), func(pin statement.Pin) bool { return pin.Reason != statement.UnseenCode })
}

// GiveWay implements reclaim.Client.
func (c *Client) GiveWay(since time.Time) {
	c.owner.submit(func() {
		l := &c.reclaiming
		if !l.listed || l.idleSince != since.Sub(c.conn.Born()) { // the client has come back
			return
		}
		l.listed = false
		if d := c.on(txstate.EvReset); d.Release {
			l.lapsed = true
			c.conn.Pins.Set(nil, c.settings.Pins)
			c.releaseIdle(d.How)
		}
	})
}

// stateLost ends the session, and returns true, if the client's session state was lost: its backend
// was reclaimed and the request has no reset, or unread code left state on a released backend.
func (c *Client) stateLost(r *request) bool {
	lapsed := c.reclaiming.lapsed
	c.reclaiming.lapsed = false
	var e *refusal.Error
	switch {
	case c.code.Unread.Lost() != "":
		e = c.codeStateLost()
	case !lapsed || r.msg.reset:
		return false
	default:
		if who := c.conn.Client(); c.reclaiming.habit.Miss() {
			c.conn.Host().Log.Warn("client reused a reclaimed session without a reset; this application's clients now stay pinned",
				"bucket", who.Bucket, "user", who.User, "app", who.App, "idle", r.msg.pause, "remedy", "GRANT VIEW DEFINITION")
		}
		e = c.conn.Error(refusal.StateLost, nil, "")
	}
	c.answerError(r, e)
	c.conn.Close(bucket.Used, e)
	return true
}
