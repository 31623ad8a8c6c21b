package bucket

import (
	"errors"
	"math/rand/v2"
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/queue"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/internal/refusal"
)

// run carries out effects, and those that they cause, in order.
func (g *governor) run(c *actor.Context[Msg], effects []effect) {
	g.updateCensusLimit()
	for len(effects) > 0 {
		e := effects[0]
		effects = join(effects[1:], g.do(c, e))
	}
}

// join appends b to a. It does not copy b if a is empty, as it usually is.
func join(a, b []effect) []effect {
	if len(a) == 0 {
		return b
	}
	return append(a, b...)
}

func (g *governor) do(c *actor.Context[Msg], e effect) []effect {
	switch e := e.(type) {
	case doGrant:
		return g.grant(c, e)
	case doRecalled:
		if end := e.lease.cancelWatch; end != nil {
			end()
		}
	case doCancelWatch:
		e.cancel()
	case doReplyFromCache:
		g.sendCachedLoginResponse(c, e)
	case doRefuse:
		g.refuse(c, e)
	case doDial:
		g.dial(e.dial)
	case doClose:
		untrack(g.conns, e.conn)
		g.cfg.Metrics.closed(e.why)
		g.countEviction(e)
		g.noteClose(e.why)
		g.goAndReport(func() Msg {
			if e.abort {
				e.conn.Abort()
			}
			g.cfg.close(e.conn)
			if e.plannedSpare != nil {
				return closedForSpare{e.conn, e.plannedSpare}
			}
			return closed{e.slotRecipient, e.conn}
		})
	case doOpenSpare:
		g.openSpare(e.spare)
	case doCloseSpare:
		g.closeSpare(e)
	case doRevokeLease:
		g.revokeLease(e.lease)
	case doAbort:
		g.goTask(e.cleaning.conn.Abort)
	case doCancelDial:
		e.dial.cancel(backend.ErrCut)
	case doCancelSlowLogin:
		e.dial.cancel(errNoLoginResponse)
	case doClean:
		g.goAndReport(func() Msg { return cleaned{e.conn, e.check, g.cfg.guardedClean(g.ctx, e.conn)} })
	case doAnnounceRevoked:
		if g.cfg.Revoked != nil {
			g.cfg.Revoked(e.Revoked)
		}
	case doServeNext:
		return g.state.serveNext()
	case doRetry:
		c.After(jitter(e.after), retry{e.breaker})
	case doAwaitLogin:
		c.After(e.after, loginDue{})
	case doStartReservationTimer:
		c.After(e.after, reservationExpired{})
	case doNotifyDied:
		e.lease.onConnDied.BackendDied(e.lease)
	case doNotifyHeld:
		e.held(e.why)
	case doCancelled:
		g.cfg.Metrics.Cancelled.Inc()
	}
	return nil
}

// goAndReport runs f on a goroutine and sends its result to the governor. It blocks
// on a full mailbox, so the message is never lost while the governor runs.
func (g *governor) goAndReport(f func() Msg) {
	g.goTask(func() {
		m := Msg(governorTaggedMsg{g, f()})
		err := g.self.TellHere(m)
		if errors.Is(err, actor.ErrFull) {
			err = g.self.Send(g.ctx, m)
		}
		if err != nil {
			if d, ok := m.(actor.Discarder); ok {
				d.Discarded()
			}
		}
	})
}

// replyRetryDelay is the delay before a reply is sent again if the session's mailbox was full.
const replyRetryDelay = 5 * time.Millisecond

func (g *governor) grant(c *actor.Context[Msg], e doGrant) []effect {
	now := time.Now()
	l, m := e.lease, g.cfg.Metrics
	l.Target, l.Granted = g.cfg.Target, now
	if l.socket != nil {
		l.socket.admit, l.socket.slotLostError = g.cfg.Admit, g.slotLostError
	}
	// Check the connection here, because the poller's report that it has died may
	// come too late. The check is skipped for a connection that was just used, unless
	// others have died recently.
	if l.Warm && g.mayBeDead(l.Conn, now) && !l.Conn.Alive() {
		g.lastConnDeathAt = now
		return g.state.regrantAfterDeadConn(e.req, l, now)
	}
	if l.Warm && e.req.expiresTooSoon(l.Conn) {
		return g.state.regrant(e.req, l, "retired", now)
	}
	if l.Warm && g.state.hasFormerDefault(e.req, l.Conn.Answer) {
		return g.state.regrant(e.req, l, "login changed", now)
	}
	kept := uint64(0)
	if e.req.Login != nil {
		e.req.keepCredential()
		kept = g.state.logins.Retain(e.req.loginID(), e.req.Login)
	}
	err := e.req.reply(Grant{Lease: l, Kept: kept})
	if err != nil && kept != 0 {
		g.state.logins.Release(e.req.loginID(), kept)
	}
	if errors.Is(err, actor.ErrFull) {
		c.After(replyRetryDelay, resendReply{e})
		return nil
	} else if err != nil {
		// The session has stopped without using the connection.
		how := Unused
		if l.dedicated {
			how = Gone
		}
		e.req.cancelWatch()
		return g.state.release(l.session, l.ID, how, now)
	}
	e.req.Login, e.req.Credential = nil, nil // the secrets are no longer needed
	waited := now.Sub(e.req.arrived)
	if l.Waited > 0 {
		m.AcquiredAfterWait.Inc()
		m.QueueWait.Update(l.Waited.Seconds())
	} else {
		m.Acquired.Inc()
		m.QueueWait.Update(0)
	}
	m.AcquireSeconds.Update(waited.Seconds())
	return nil
}

// A shared connection is assumed to be alive for assumeAliveDuration after its last use,
// except within suspectAfterDeath after another connection has died.
const (
	assumeAliveDuration = 2 * time.Millisecond
	suspectAfterDeath   = 5 * time.Second
)

// mayBeDead reports whether an idle connection must be checked before it is
// granted.
func (g *governor) mayBeDead(c *backend.Conn, now time.Time) bool {
	return !c.Key.Transaction || now.Sub(c.IdleSince) > assumeAliveDuration || now.Sub(g.lastConnDeathAt) < suspectAfterDeath
}

// sendCachedLoginResponse replies to a login from the cache, without granting a connection.
func (g *governor) sendCachedLoginResponse(c *actor.Context[Msg], e doReplyFromCache) {
	e.req.cancelWatch()
	e.req.keepCredential()
	kept := g.state.logins.Retain(e.req.loginID(), e.req.Login)
	if err := e.req.reply(Grant{Answer: e.answer, Kept: kept}); err != nil {
		g.state.logins.Release(e.req.loginID(), kept)
		if errors.Is(err, actor.ErrFull) {
			c.After(replyRetryDelay, resendReply{e})
			return
		}
	}
	e.req.Login, e.req.Credential = nil, nil
	g.cfg.Metrics.Acquired.Inc()
	g.cfg.Metrics.Released.Inc()
	g.cfg.Metrics.QueueWait.Update(0)
}

func (g *governor) refuse(c *actor.Context[Msg], e doRefuse) {
	if why := queue.Reason(0); errors.As(e.err, &why) {
		e.err = g.queueError(e.req, why)
	}
	g.state.recordOutageExpiry(e.req, e.err, time.Now())
	switch {
	case errors.Is(e.err, errClosed):
		e.err = g.shutCause
	case errors.Is(e.err, errSlotLost):
		e.err = g.slotLostError()
	case errors.Is(e.err, errWouldTimeOut):
		e.err = g.earlyRefusalError()
	case errors.Is(e.err, errThrottled):
		e.err = g.tooManyFailedLoginsError()
	case errors.Is(e.err, errSlowServer):
		e.err = g.slowServerError(e.req)
	case errors.Is(e.err, errLoginUnknown):
		e.err = &refusal.Error{Cause: refusal.LoginRefused, Bucket: g.cfg.ID, Node: g.cfg.Node, Err: e.err}
		g.cfg.Metrics.DialFailed.Inc()
	case isRefusal(e.err), causedBy(e.err, refusal.BackendUnavailable), causedBy(e.err, refusal.CredentialUnusable):
		g.cfg.Metrics.DialFailed.Inc()
	}
	if refused := (*refusal.Error)(nil); e.req.waited > 0 && errors.As(e.err, &refused) {
		e.err = refused.After(e.req.waited)
	}
	e.req.finished = true
	e.req.cancelWatch()
	if errors.Is(e.req.reply(Grant{Err: e.err}), actor.ErrFull) {
		c.After(replyRetryDelay, resendReply{e})
	} // a stopped session needs no reply
}

func causedBy(err error, c refusal.Cause) bool {
	refused := (*refusal.Error)(nil)
	return errors.As(err, &refused) && refused.Cause == c
}

func (g *governor) slotLostError() error {
	return &refusal.Error{Cause: refusal.SlotLost, Bucket: g.cfg.ID, Node: g.cfg.Node}
}

// revokeLease revokes a lease and aborts its connection. It notifies the session in
// this turn, so that the session knows why its connection breaks.
func (g *governor) revokeLease(l *Lease) {
	l.onConnDied.BackendDied(l)
	if l.socket == nil {
		untrack(g.conns, l.Conn)
		g.cfg.Metrics.closed("slot lost")
	}
	g.goAndReport(func() Msg {
		if l.socket != nil {
			l.socket.revoke(g.ctx.Done())
		} else {
			l.Conn.Abort()
			g.cfg.close(l.Conn)
		}
		return closed{}
	})
}

// jitter varies d randomly by up to 25%.
func jitter(d time.Duration) time.Duration { return d*3/4 + rand.N(d/2) }
