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
	habit     *reclaim.Habit // of its application; nil: it keeps its backend
	idleSince time.Duration  // as the age of its connection
	listed    bool           // among the idle clients that may give way
	lapsed    bool           // it has given up state that it may have had
}

// offer lists a client that has been idle since some time, if it may give way.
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

// note records whether a request brings a reset. A connection's first request says nothing by
// bringing none.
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

// mayGiveWay reports whether only unreadable code pins the client. Others may rely on a session
// lock that such code took, so the server must be one that would report it.
func (c *Client) mayGiveWay() bool {
	core := &c.core
	if !core.Held() || !core.Pinned() || core.Open() || core.Deferred() || c.code.Unread.Pending() || c.settings.Judge.Unseen == statement.PinUnseen ||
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

// stateLost ends the session, and returns true, if a client comes back without a reset although
// its state was given up.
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
