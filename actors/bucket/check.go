package bucket

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/bucket/servercheck"
	"sluice.internal/sluice.git/auth/credential"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/tds"
)

// A server check is a dial that ends after the handshake. It takes only a free slot, never queues and opens no circuit
// breaker, so it takes nothing from a client. Package servercheck decides when one is due.

// CheckLogin is the login of server checks. Its credential must end the dial with credential.ErrProbed.
type CheckLogin struct {
	Login      *tds.Login7
	Key        backend.Key
	Credential credential.Credential
}

// unansweredTicks is how long a handshake may go unanswered before a silent server counts as unreachable: at least
// three seconds.
const unansweredTicks = 4

// reviewServer publishes what is known about the server, and starts a check if one is due. It runs at each tick.
func (g *governor) reviewServer(c *actor.Context[Msg], now time.Time) {
	s, gauges := g.state, &g.cfg.Metrics.Gauges
	if g.cfg.Check == nil {
		return
	}
	if s.paused || s.closed {
		s.cancelServerCheck()
		g.endPing()
		gauges.Stalled.Store(false)
		gauges.CheckNeedsSlot.Store(false)
		return
	}
	g.reportUnansweredHandshake(now)
	pool := s.describePool()
	pool.LastResponse = func() time.Time { return g.counts.census.LastData(g.counts.addresses, now) }
	pool.PeerStall = g.cfg.PeerStall
	d := g.events.server.Review(pool, now)
	if d.Recovered {
		g.events.markReachable(now)
	}
	gauges.Answering.Store(d.Answering)
	gauges.CheckNeedsSlot.Store(d.Check && s.limit() == 0)
	gauges.Stalled.Store(d.Stalled)
	if d.Check && pool.MayCheck && !pool.Connecting {
		g.run(c, []effect{s.startServerCheck(&g.cfg.Check.Key)})
	}
	if d.Ping {
		g.ping(now)
	} else if pool.Running == 0 {
		g.endPing()
	}
}

// pingInterval is the least time between two pings of a connection.
const pingInterval = 3 * time.Second

// ping starts a health check of an idle connection, which the waiting clients evidently cannot use. It has no timeout
// while a request runs: the unanswered close after a failure could make the bucket abandon the server, and that request.
func (g *governor) ping(now time.Time) {
	s := g.state
	conn := s.reservedConn()
	if conn == nil && s.conns.idle.len() > 0 {
		conn = s.conns.idle.oldestFirst()[0]
	}
	if conn == nil || now.Sub(conn.CheckedAt) < pingInterval {
		return
	}
	s.conns.idle.remove(conn)
	s.conns.clean(conn, true)
	ctx, cancel := context.WithCancel(g.ctx)
	g.cancelPing = cancel
	g.goAndReport(func() Msg {
		defer cancel()
		return cleaned{conn, true, g.cfg.guard(func() error { return conn.Ping(ctx) })}
	})
}

// finishCleaning handles the result of a reset, a health check or a ping.
func (g *governor) finishCleaning(c *actor.Context[Msg], m cleaned, now time.Time) {
	g.events.noteCleaned(m)
	if m.check && m.err == nil {
		g.events.server.Pinged(now)
	}
	g.run(c, g.state.handleCleanResult(m.conn, m.check, m.err, now))
}

// endPing fails a ping that still awaits its response.
func (g *governor) endPing() {
	if g.cancelPing != nil {
		g.cancelPing()
		g.cancelPing = nil
	}
}

// reservedConn returns the idle connection in the background slot, or nil.
func (s *state) reservedConn() *backend.Conn {
	if !s.backgroundSlotFree() {
		return nil
	}
	return s.conns.idle.catalogConn
}

// reportUnansweredHandshake reports a server that has sent nothing, on any connection, since an attempt to connect began.
func (g *governor) reportUnansweredHandshake(now time.Time) {
	s := g.state
	i := slices.IndexFunc(s.conns.dials, func(d *dial) bool {
		return d.ticks == unansweredTicks && !d.canceled && !d.began.Before(s.retireBefore)
	})
	if i < 0 || g.cfg.Metrics.Gauges.Failure.Load() != nil {
		return
	}
	d, census := s.conns.dials[i], &g.counts.census
	if d.spare == nil && !census.GreetedSince(d.began) && g.events.reachedAt.Before(d.began) && census.LastData(g.counts.addresses, now).Before(d.began) {
		g.events.logCheckFailure(fmt.Errorf("no response from %s", s.reach.address), now)
	}
}

// describePool returns what package servercheck needs, except Pool.LastResponse.
func (s *state) describePool() servercheck.Pool {
	p := servercheck.Pool{
		Established: s.conns.idle.len() + len(s.conns.cleanings), Queued: s.queue.waiting - len(s.queue.background),
		Connecting: len(s.conns.dials) > 0,
		Own:        s.conns.backgroundLeases + len(s.conns.cleanings) + max(s.conns.closing-s.conns.exempt.closed, 0),
		// A hung server does not answer the close of a failed check either, so further checks would use up the slots.
		MayCheck: s.conns.open < s.limit() && !s.conns.recovering() && s.conns.unacknowledgedCloses <= s.conns.exempt.closed,
	}
	for _, l := range s.conns.leases {
		if l.Conn != nil && l.Conn.Dead {
			continue
		}
		p.Established++
		if u, ok := l.user.Load().(User); ok && l.phase.Load() != resting && u.Busy() {
			p.Running++
		}
	}
	return p
}

func (s *state) startServerCheck(k *backend.Key) effect {
	s.conns.takeSlot()
	e := s.dial(nil, k)
	s.conns.dials[len(s.conns.dials)-1].checksServer = true
	return e
}

// cancelServerCheck ends a check in progress, because a pause or a shutdown waits for all dials.
func (s *state) cancelServerCheck() {
	for _, d := range s.conns.dials {
		if d.checksServer {
			d.cancel(errNoLoginResponse)
		}
	}
}

// finishServerCheck publishes the result of a check, and frees its slot.
func (g *governor) finishServerCheck(c *actor.Context[Msg], m dialed, now time.Time) {
	switch {
	case m.dial.began.Before(g.state.retireBefore): // it has checked the former settings
	case errors.Is(m.err, credential.ErrProbed):
		g.events.markReachable(now)
	case outcomeOf(m.err, g.state.reach.address) != loginUntried && !errors.Is(m.err, errNoLoginResponse):
		g.events.logCheckFailure(m.err, now)
	}
	g.run(c, append(g.state.recordDialEnd(m.dial, errSlotLost, now), doServeNext{}))
}

// noteClose records the loss of a connection that is being closed for the given reason.
func (g *governor) noteClose(why string) {
	if why == "broken" || why == "clean failed" || why == "died while idle" {
		g.events.server.ConnectionLost()
	}
}
