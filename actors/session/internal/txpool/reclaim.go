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
func (l *reclaiming) offer(p *Pool, since time.Time) {
	if l.habit == nil {
		return
	}
	if l.idleSince = since.Sub(p.conn.Born()); p.mayGiveWay() {
		l.listed = true
		p.settings.Idle.Add(p, l.habit, since)
	}
}

func (l *reclaiming) withdraw(p *Pool) {
	if l.listed {
		l.listed = false
		p.settings.Idle.Remove(p)
	}
}

// note records whether a request brings a reset. A connection's first request says nothing by
// bringing none.
func (l *reclaiming) note(p *Pool, r *request, first bool) {
	if p.settings.Idle == nil {
		return
	}
	if l.habit == nil {
		who := p.conn.Client()
		l.habit = p.settings.Idle.HabitOf(reclaim.Application{User: who.User, Name: who.App})
	}
	if l.habit != nil && (r.msg.reset || !first) {
		l.habit.Note(r.msg.pause, r.msg.reset)
	}
}

// mayGiveWay reports whether only unreadable code pins the client. Others may rely on a session
// lock that such code took, so the server must be one that would report it.
func (p *Pool) mayGiveWay() bool {
	c := &p.core
	if !c.Held() || !c.Pinned() || c.Open() || c.Deferred() || p.code.Unread.Pending() || p.settings.Judge.Unseen == statement.PinUnseen ||
		!p.login.recovers || !p.session().recovery.Recoverable() {
		return false
	}
	return !slices.ContainsFunc(p.state.Pins(), func(pin statement.Pin) bool { return pin.Reason != statement.UnseenCode })
}

// GiveWay implements reclaim.Client.
func (p *Pool) GiveWay(since time.Time) {
	p.owner.submit(func() {
		l := &p.reclaiming
		if !l.listed || l.idleSince != since.Sub(p.conn.Born()) { // the client has come back
			return
		}
		l.listed = false
		if d := p.on(txstate.EvReset); d.Release {
			l.lapsed = true
			p.conn.Pins.Set(nil, p.settings.Pins)
			p.releaseIdle(d.How)
		}
	})
}

// stateLost ends the session, and returns true, if a client comes back without a reset although
// its state was given up.
func (p *Pool) stateLost(r *request) bool {
	lapsed := p.reclaiming.lapsed
	p.reclaiming.lapsed = false
	var e *refusal.Error
	switch {
	case p.code.Unread.Lost() != "":
		e = p.codeStateLost()
	case !lapsed || r.msg.reset:
		return false
	default:
		if who := p.conn.Client(); p.reclaiming.habit.Miss() {
			p.conn.Host().Log.Warn("client reused a reclaimed session without a reset; this application's clients now stay pinned",
				"bucket", who.Bucket, "user", who.User, "app", who.App, "idle", r.msg.pause, "remedy", "GRANT VIEW DEFINITION")
		}
		e = p.conn.Error(refusal.StateLost, nil, "")
	}
	p.answerError(r, e)
	p.conn.Close(bucket.Used, e)
	return true
}
