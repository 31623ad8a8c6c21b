package bucket

import (
	"errors"
	"slices"
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/bucket/logins"
	"sluice.internal/sluice.git/backend"
)

// handleDialResult handles the result of a doDial. The connection goes to the request. If
// the request has ended, the connection becomes idle, because logins are
// expensive.
func (s *state) handleDialResult(d *dial, c *backend.Conn, err error, now time.Time) []effect {
	r := d.req
	if r.check != nil {
		s.now = now
		return s.handleCheckResult(d, c, err)
	}
	if d.detached {
		return s.handleUnclaimedDialResult(d, r.loginID(), c, err, now)
	}
	out := s.recordDialEnd(d, err, now)
	s.updateExpiry(r)
	if err != nil {
		out = append(out, s.handleLoginFailure(r, err, now)...)
		out = append(out, s.endHopelessWaits(r)...)
		switch {
		case errors.Is(err, errSlotLost):
			out = append(out, s.awaitAnotherSlot(r)...)
		case !s.closed && (s.reach.shouldRetry(r, err, now) || s.mayWaitAfterCredentialFailure(r, err)):
			r.clearRoutedServer()
			out = append(out, s.requeue(r)...)
			if isServerFull(err) && s.conns.closing == 0 && s.conns.idle.unreservedCount() > 0 {
				out = append(out, s.close(s.keyUsage.takeLeastNeeded(&s.conns, now), "evicted")) // make room at the server for r's login
			}
		default:
			out = append(out, s.refuse(r, err)...)
		}
		if logins.BadCredentials(err) {
			out = append(out, s.refuseLockedOut()...)
		}
		return append(out, s.serveNext()...)
	}
	s.recordOpened(c, r.loginID(), now)
	s.recordLoginSuccess(r, now)
	s.passwords.pass(r.unchecked) // r may have logged in to another database than its session did
	switch {
	case d.canceled: // the login succeeded before the cancellation took effect
		return slices.Concat(s.awaitAnotherSlot(r), []effect{s.conns.abort(c)}, s.serveNext())
	case r.finished || s.closed:
		return append(s.refuse(r, errClosed), s.makeIdle(c, now)...)
	}
	return append(s.grant(r, c, false), s.serveNext()...)
}

// awaitAnotherSlot queues a request again whose slot was revoked during its login. It was never sent,
// so it fails only if its wait expires.
func (s *state) awaitAnotherSlot(r *Request) []effect {
	if r.finished || s.closed || r.expired(s.now) {
		return s.refuse(r, errSlotLost)
	}
	r.lostSlot = true
	return s.requeue(r)
}

// handleUnclaimedDialResult handles the result of a dial that no request waits for.
func (s *state) handleUnclaimedDialResult(d *dial, id logins.ID, c *backend.Conn, err error, now time.Time) []effect {
	out := s.recordDialEnd(d, err, now)
	if err != nil {
		if d.req != nil {
			return slices.Concat(out, s.recordLoginRefusal(d.req, err), s.serveNext())
		}
		s.logins.Refused(id, err)
		if isRefusal(err) {
			s.minIdle.backOff(err, now)
		}
		return append(out, s.serveNext()...)
	}
	s.recordOpened(c, id, now)
	first := d.req == nil && !s.minIdle.accepted
	if d.req == nil {
		s.minIdle.resetBackoff(true)
	}
	if d.canceled {
		return []effect{s.conns.abort(c)}
	}
	out = s.makeIdle(c, now)
	if first {
		out = append(out, s.fillMinIdle(now)...)
	}
	return out
}

// dial starts a login with key k for r, or for MinIdle if r is nil.
func (s *state) dial(r *Request, k *backend.Key) effect {
	to := destinationOf(k)
	s.reach.addPendingLogin(to)
	return s.conns.dial(r, to, s.now)
}

func (s *state) recordDialEnd(d *dial, err error, now time.Time) []effect {
	s.now = now
	s.conns.finishDial(d, err != nil)
	if err == nil {
		s.pace.recordLoginTime(now.Sub(d.began))
	}
	return s.reach.recordLoginResult(d, err, now)
}

// recordOpened marks the credentials of a new connection as verified. In transaction pooling it
// also caches the login response. It does neither if the bucket's target changed during the dial.
func (s *state) recordOpened(c *backend.Conn, id logins.ID, now time.Time) {
	c.CheckedAt = now
	if !c.Born.Before(s.retireBefore) {
		id.Key.Database = c.Key.Database // a login to the neutral database verifies no other database
		s.logins.Accepted(id, now)
		s.lockout.Accepted(id, now)
		s.recordPasswordAccepted(c, id.Digest)
		s.recordDatabase(c)
		if c.Key.Transaction && !s.vacancies.mustClose(c, now) {
			s.logins.StoreAnswer(c.Key, c.Answer)
		}
	}
}

// close closes a connection to free its slot.
func (s *state) close(c *backend.Conn, why string) effect {
	s.vacancies.markClosing(c)
	return s.conns.close(c, why)
}

func (set *Settings) tooOld(c *backend.Conn, now time.Time) bool {
	return set.MaxLifetime > 0 && now.Sub(c.Born) >= set.MaxLifetime && !irreplaceable(c, now)
}

// makeIdle makes a reusable connection idle, or closes it if it must not be
// reused.
func (s *state) makeIdle(c *backend.Conn, now time.Time) []effect {
	return s.makeIdleSince(c, now, now)
}

// makeIdleSince is makeIdle for a connection that has been unused for some
// time.
func (s *state) makeIdleSince(c *backend.Conn, since, now time.Time) []effect {
	switch {
	case s.closed:
		return []effect{s.close(c, "shutting down")}
	case s.paused:
		return []effect{s.close(c, "paused")}
	case s.conns.surplus(s.limit()) > 0:
		return []effect{s.close(c, "over the limit")}
	case c.Born.Before(s.retireBefore):
		return []effect{s.close(c, "target changed")}
	case c.Retired():
		return []effect{s.close(c, "retired")}
	case s.settings.tooOld(c, now):
		return []effect{s.close(c, "max_lifetime")}
	case len(s.vacancies.vacant) > 0 && s.vacancies.mustClose(c, now):
		return s.closeVacated(c, now)
	case c.SingleClient() && c.Session.Owner != 0:
		return []effect{s.close(c, "reset unsafe")}
	case c.Dead:
		return []effect{s.close(c, "died while idle")}
	}
	c.IdleSince = since
	if out := s.giveToDialingRequest(c); out != nil {
		return out
	}
	s.conns.idle.put(c)
	return s.serveNext()
}

// giveToDialingRequest grants c to the oldest request that is still waiting for its own login with
// c's pool key. It returns nil if there is none. Such a request arrived before those in the queue,
// so it goes first. Only Trusted requests qualify, because others need their login to verify the
// password.
func (s *state) giveToDialingRequest(c *backend.Conn) []effect {
	r := s.conns.takeDialingRequest(&c.Key)
	if r == nil {
		return nil
	}
	return s.grant(r, c, true)
}

// handleCloseResult handles the completion of a doClose. The argument is the request for which the
// connection was closed, or nil. That request gets the slot if it still needs one and may log in.
// Otherwise the slot is freed.
func (s *state) handleCloseResult(then *Request) []effect {
	if then == nil {
		s.conns.finishClose()
		return s.serveNext()
	}
	s.conns.finishTransfer(then)
	if !then.Dedicated {
		s.reach.removePendingLogin(destinationOf(&then.Key)) // avoids counting the login twice: useSlot adds it again
	}
	warm := then.isVerifiedSession() && s.conns.idle.has(&then.Key)         // a connection may have become idle during the close
	mayLogIn := !s.halted() && s.conns.open <= s.limit() && s.mayOpen(then) // another login may have failed meanwhile
	if !then.finished && !warm && mayLogIn {
		return s.useSlot(then)
	}
	s.conns.freeSlot()
	var out []effect
	switch {
	case warm && !then.finished && !s.closed:
		out = s.grant(then, s.conns.idle.takeFor(then), true)
	case s.closed:
		out = s.refuse(then, errClosed)
	case !then.finished: // the limit was lowered, the bucket was paused, or the server is unavailable
		out = s.requeue(then)
	}
	return append(out, doServeNext{})
}

// handleCleanResult handles the result of a doClean. A health check does not restart a
// connection's idle time.
func (s *state) handleCleanResult(c *backend.Conn, check bool, err error, now time.Time) []effect {
	switch cut := s.conns.finishCleaning(c); {
	case cut:
		return []effect{s.conns.abort(c)}
	case err != nil:
		s.handleCleanFailure(c, err)
		return []effect{s.close(c, "clean failed")}
	}
	c.CheckedAt = now
	since := c.IdleSince
	out := s.makeIdle(c, now)
	if check && s.conns.idle.remove(c) {
		c.IdleSince = since
		s.conns.idle.put(c)
	}
	return out
}

// release ends a lease. It ignores a lease that has already ended.
func (s *state) release(session actor.ID, id uint64, how GiveBack, now time.Time) []effect {
	l := s.conns.leases[session]
	if l == nil || l.ID != id {
		return nil
	}
	s.conns.endLease(l)
	s.turnover.recordRelease(l, s.queue.waiting, now)
	if !l.background || s.backgroundSlots() == 0 { // a request in the background slot does not show that clients make progress
		s.stall.recordCompletion(l, now)
		s.pins.recordRelease(l, s.currentPinLoad, now)
	}
	if l.queuedRequest != nil {
		s.recordOutcome(l, now)
	}
	s.accounts.chargeUntil(l, now)
	if s.trimRetained() {
		return append(s.takeBack(l, how, now), s.shrink(false)...)
	}
	return s.takeBack(l, how, now)
}

// takeBack pools, cleans or closes the connection of a lease that has ended.
func (s *state) takeBack(l *Lease, how GiveBack, now time.Time) []effect {
	switch {
	case l.Conn == nil:
		return s.serveNext()
	case how == Unused:
		return s.makeIdle(l.Conn, now)
	case how == Known:
		l.Conn.CheckedAt = now // the server has just responded
		return join(s.reserveForTenant(l, now), s.makeIdle(l.Conn, now))
	case how == Used && (l.Conn.SingleClient() || l.Conn.Kept):
		return []effect{s.close(l.Conn, "reset unsafe")}
	case how == Used && l.Conn.Born.Before(s.retireBefore):
		return []effect{s.close(l.Conn, "target changed")}
	case how == Used && l.Conn.Retired():
		return []effect{s.close(l.Conn, "retired")}
	case how == Used && s.paused:
		return []effect{s.close(l.Conn, "paused")}
	case how == Used && len(s.vacancies.vacant) > 0 && s.vacancies.mustClose(l.Conn, now):
		return s.closeVacated(l.Conn, now)
	case how == Used && s.conns.surplus(s.limit()) > 0:
		return []effect{s.close(l.Conn, "over the limit")}
	case how == Used:
		return []effect{s.conns.clean(l.Conn, false)}
	}
	// This also applies to a release as Gone: a pooled connection counts as closed
	// only when the governor has closed it.
	return []effect{s.close(l.Conn, "broken")}
}

// handleSessionDown handles a stopped session. Its request is dropped, and a connection
// that it was using is in an unknown state.
func (s *state) handleSessionDown(session actor.ID, now time.Time) []effect {
	var out []effect
	s.passwords.forgetSession(session)
	if r := s.pending[session]; r != nil {
		out = s.cancelRequest(r)
		s.accounts.settleCharge(&r.charge, now)
		r.finished = true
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

// handleConnDeath handles a connection that the server closed. An idle connection is
// closed. If it is leased, the session is notified, since its client may be
// idle too.
//
// Servers disconnect the sessions of a database that becomes unavailable, so
// the cached login response is dropped and the next login goes to the server.
func (s *state) handleConnDeath(c *backend.Conn) (out []effect, idle bool) {
	c.Dead = true // a Release for c may already be in the mailbox
	s.logins.ForgetAnswer(c.Key)
	if s.conns.idle.remove(c) {
		return []effect{s.close(c, "died while idle")}, true
	}
	for _, l := range s.conns.leases {
		if l.Conn == c {
			if s.conns.takeResting(l, s.accounts) != nil {
				return []effect{doRecalled{l, c}, s.close(c, "died while idle")}, true
			}
			return []effect{doNotifyDied{l}}, false
		}
	}
	return nil, false
}
