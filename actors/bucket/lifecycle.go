package bucket

import (
	"slices"
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/backend"
	"sluice.internal/sluice.git/actors/bucket/internal/logins"
)

// dialed is the end of a doDial. The connection is r's, unless r's session has
// gone meanwhile: then it stays as an idle one, because a login is too dear to
// throw away.
func (s *state) dialed(d *dial, c *backend.Conn, err error, now time.Time) []effect {
	r := d.req
	if d.passed {
		return s.warmed(d, r.loginID(), c, err, now)
	}
	out := s.dialEnded(d, err, now)
	if err != nil {
		out = append(out, s.loginFailed(r, err, now)...)
		if !d.cut && !s.closed && (s.reach.waitsOut(r, err, now) || s.outlivesPassword(r, err)) {
			r.leaveServer()
			out = append(out, s.requeue(r)...)
			if hasNoRoom(err) && s.conns.closing == 0 && s.conns.idle.spare() > 0 {
				out = append(out, s.close(s.conns.idle.takeSpare(), "evicted")) // r cannot use it
			}
		} else {
			out = append(out, s.refuse(r, err)...)
		}
		if logins.BadCredentials(err) {
			out = append(out, s.refuseStranded()...)
		}
		return append(out, s.offer()...)
	}
	s.opened(c, r.loginID(), now)
	s.loginSucceeded(r, now)
	switch {
	case d.cut: // too late
		return append(s.refuse(r, errLost), s.conns.cut(c))
	case r.gone || s.closed:
		return append(s.refuse(r, errClosed), s.rest(c, now)...)
	}
	return append(s.grant(r, c, false), s.offer()...)
}

// warmed is the end of a doDial without a request, or whose request has got
// another connection.
func (s *state) warmed(d *dial, id logins.ID, c *backend.Conn, err error, now time.Time) []effect {
	out := s.dialEnded(d, err, now)
	if err != nil {
		if d.req != nil {
			return slices.Concat(out, s.loginRefused(d.req, err), s.offer())
		}
		if s.logins.Refused(id, err); isRefusal(err) {
			s.minIdle.refused(err, now)
		}
		return append(out, s.offer()...)
	}
	s.opened(c, id, now)
	first := d.req == nil && !s.minIdle.accepted
	if d.req == nil {
		s.minIdle.renew(true)
	}
	if d.cut {
		return []effect{s.conns.cut(c)}
	}
	out = s.rest(c, now)
	if first {
		out = append(out, s.keepIdle(now)...)
	}
	return out
}

// dial starts a login of key k for r, or to keep a connection warm if r is nil.
func (s *state) dial(r *Request, k *backend.Key) effect {
	to := destinationOf(k)
	s.reach.loginBegins(to)
	return s.conns.dial(r, to)
}

func (s *state) dialEnded(d *dial, err error, now time.Time) []effect {
	s.now = now
	s.conns.dialed(d, err != nil)
	return s.reach.loginEnded(d, err, now)
}

// opened notes that the server accepted a login, unless it was the server of a
// target that has changed meanwhile.
func (s *state) opened(c *backend.Conn, id logins.ID, now time.Time) {
	c.CheckedAt = now
	if !c.Born.Before(s.oldest) {
		id.Key.Database = c.Key.Database // a neutral login proves nothing about another database
		s.logins.Accepted(id, now)
		s.lockout.Accepted(id, now)
		if c.Key.Transaction && !s.vacancies.letGo(c, now) {
			s.logins.StoreAnswer(c.Key, c.Answer)
		}
	}
}

// close closes a connection to free its slot.
func (s *state) close(c *backend.Conn, why string) effect {
	s.vacancies.closes(c)
	return s.conns.close(c, why)
}

func (set *Settings) tooOld(c *backend.Conn, now time.Time) bool {
	return set.MaxLifetime > 0 && now.Sub(c.Born) >= set.MaxLifetime
}

// rest makes a clean connection idle, or closes it if it is not to be used again.
func (s *state) rest(c *backend.Conn, now time.Time) []effect { return s.restSince(c, now, now) }

// restSince is rest for one that has been idle before now.
func (s *state) restSince(c *backend.Conn, since, now time.Time) []effect {
	switch {
	case s.closed:
		return []effect{s.close(c, "shutting down")}
	case s.paused:
		return []effect{s.close(c, "paused")}
	case s.conns.surplus(s.limit()) > 0:
		return []effect{s.close(c, "over the limit")}
	case c.Born.Before(s.oldest):
		return []effect{s.close(c, "target changed")}
	case c.Retired():
		return []effect{s.close(c, "retired")}
	case s.set.tooOld(c, now):
		return []effect{s.close(c, "max_lifetime")}
	case len(s.vacancies.vacant) > 0 && s.vacancies.letGo(c, now):
		return []effect{s.close(c, "database released")}
	case c.SingleClient() && c.Session.Owner != 0:
		return []effect{s.close(c, "reset unsafe")}
	}
	c.IdleSince = since
	if out := s.pass(c); out != nil {
		return out
	}
	s.conns.idle.put(c)
	return s.offer()
}

// pass gives a connection that would become idle to the oldest request with a login under
// way: it came before those in the queue, and must not be served after them. It returns nil
// if there is no such request. It is for sessions that share connections: for others the
// login proves the password.
func (s *state) pass(c *backend.Conn) []effect {
	r := s.conns.takeDialling(&c.Key)
	if r == nil {
		return nil
	}
	return s.grant(r, c, true)
}

// slotClosed is the end of a doClose.
func (s *state) slotClosed(then *Request) []effect {
	if then == nil {
		s.conns.closed()
		return s.offer()
	}
	s.conns.passed(then)
	if !then.Dedicated {
		s.reach.loginEnds(destinationOf(&then.Key)) // useSlot counts it again
	}
	warm := then.Trusted && s.conns.idle.has(&then.Key) // since the slot was looked for
	may := s.mayOpen(then)                              // a login may have failed meanwhile
	if !then.gone && !s.closed && !s.paused && s.conns.open <= s.limit() && !warm && may {
		return s.useSlot(then)
	}
	s.conns.freeSlot()
	var out []effect
	switch {
	case warm && !then.gone && !s.closed:
		out = s.grant(then, s.conns.idle.takeFor(then), true)
	case s.closed:
		out = s.refuse(then, errClosed)
	case !then.gone: // the limit was lowered in between, the bucket paused, or the server is away
		out = s.requeue(then)
	}
	return append(out, doOffer{})
}

// cleaned is the end of a doClean. A health check does not make a connection
// younger: it goes on being idle since it was.
func (s *state) cleaned(c *backend.Conn, check bool, err error, now time.Time) []effect {
	switch cut := s.conns.cleaned(c); {
	case cut:
		return []effect{s.conns.cut(c)}
	case err != nil:
		s.cleanFailed(c, err)
		return []effect{s.close(c, "clean failed")}
	}
	c.CheckedAt = now
	since := c.IdleSince
	out := s.rest(c, now)
	if check && s.conns.idle.remove(c) {
		c.IdleSince = since
		s.conns.idle.put(c)
	}
	return out
}

// release takes a lease back. A lease that is not out any more is ignored: it
// has come back another way before.
func (s *state) release(session actor.ID, id uint64, how GiveBack, now time.Time) []effect {
	l := s.conns.leases[session]
	if l == nil || l.ID != id {
		return nil
	}
	s.conns.returned(l)
	s.stall.completed(l, now)
	s.accounts.usedUntil(l, now)
	switch {
	case l.Conn == nil:
		return s.offer()
	case how == Unused:
		return s.rest(l.Conn, now)
	case how == Known:
		l.Conn.CheckedAt = now // its server has just answered
		return join(s.anticipate(l, now), s.rest(l.Conn, now))
	case how == Used && l.Conn.SingleClient():
		return []effect{s.close(l.Conn, "reset unsafe")}
	case how == Used && l.Conn.Born.Before(s.oldest):
		return []effect{s.close(l.Conn, "target changed")}
	case how == Used && l.Conn.Retired():
		return []effect{s.close(l.Conn, "retired")}
	case how == Used && s.paused:
		return []effect{s.close(l.Conn, "paused")}
	case how == Used && len(s.vacancies.vacant) > 0 && s.vacancies.letGo(l.Conn, now):
		return []effect{s.close(l.Conn, "database released")}
	case how == Used && s.conns.surplus(s.limit()) > 0:
		return []effect{s.close(l.Conn, "over the limit")}
	case how == Used:
		return []effect{s.conns.clean(l.Conn, false)}
	}
	// Also for Gone: that a pooled connection is closed is known when it was
	// closed here.
	return []effect{s.close(l.Conn, "broken")}
}

// down handles the end of a session. What it had asked for is dropped; what
// it still held is in an unknown state.
func (s *state) down(session actor.ID, now time.Time) []effect {
	var out []effect
	if r := s.pending[session]; r != nil {
		out = s.leaves(r)
		s.accounts.done(&r.use, now)
		r.gone = true
	}
	if l := s.conns.leases[session]; l != nil && l.phase.Load() == resting {
		out = append(out, s.recall(l, now)...)
	}
	if l := s.conns.leases[session]; l != nil {
		how := Broken
		if l.dedicated {
			how = Gone
		}
		out = append(out, s.release(session, l.ID, how, now)...)
	}
	return out
}

// died handles the end of a connection by its server. An idle connection is
// closed; the session that has it leased is told, since its client may be idle as
// well.
//
// Servers hang up on sessions in a database that is taken from them, so the next
// login is asked if it is still there.
func (s *state) died(c *backend.Conn) (out []effect, idle bool) {
	s.logins.ForgetAnswer(c.Key)
	if s.conns.idle.remove(c) {
		return []effect{s.close(c, "died while idle")}, true
	}
	for _, l := range s.conns.leases {
		if l.Conn == c {
			if s.conns.takeResting(l, s.accounts) != nil {
				return []effect{doRecalled{l, c}, s.close(c, "died while idle")}, true
			}
			return []effect{doTellDied{l}}, false
		}
	}
	return nil, false
}
