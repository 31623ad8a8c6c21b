package bucket

import (
	"fmt"
	"slices"
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/queue"
)

func (g *governor) configure(c *actor.Context[Msg], m Configure) {
	if m.Target != nil {
		g.run(c, g.state.closeSpares()) // their handshakes used the old address and TLS settings
		if !slices.Equal(m.Target.Addresses(), g.counts.addresses) {
			g.events.server.AddressChanged()
		}
		g.cfg.Target, g.state.reach.address = g.bindTarget(m.Target), m.Target.Address
		if m.Recycle {
			g.run(c, g.state.recycle(time.Now()))
			g.restartOutdatedDials()
		}
	}
	g.cfg.Settings, g.cfg.Queue = m.Settings, m.Queue
	g.publishSettings()
	if w := g.cfg.Warm; w == nil || m.Warm == nil || w.Digest != m.Warm.Digest {
		g.cfg.Warm = m.Warm // only for new credentials, so a reload does not undo adoptLoginShape
		g.state.minIdle.resetBackoff(false)
	}
	g.state.queue.ask(func(q *queue.State[*Request]) { q.SetLimit(m.Queue.MaxSize) })
	g.run(c, g.state.configure(m.Settings))
}

// silentTicks is how long a server may leave a step of a login unanswered after a reload: at least two seconds.
// A login to an address that drops packets fails by itself only after connection_timeout.
const silentTicks = 3

func (d *dial) silent() bool { return d.ticksSinceProgress.Load() >= silentTicks }

// restartOutdatedDials cancels the silent logins that use former settings, so that their requests try again.
func (g *governor) restartOutdatedDials() {
	for _, d := range g.state.conns.dials {
		if d.silent() && d.began.Before(g.state.retireBefore) && !d.canceled {
			d.cancel(errNoLoginResponse)
		}
	}
}

// reportSilentServer reports a server that has not responded since a reload changed its settings.
func (g *governor) reportSilentServer(now time.Time) {
	s, changedAt := g.state, g.state.retireBefore
	if changedAt.IsZero() || s.reach.hasResponded || g.events.failingSince(changedAt) {
		return
	}
	if slices.ContainsFunc(s.conns.dials, func(d *dial) bool { return d.silent() && !d.began.Before(changedAt) }) {
		g.events.logCheckFailure(fmt.Errorf("no response from %s", s.reach.address), now)
	}
}
