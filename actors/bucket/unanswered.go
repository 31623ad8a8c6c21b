package bucket

import (
	"context"

	"sluice.internal/sluice.git/backend"
)

// After the node closes a connection, the session may still exist on the server. The connection
// therefore keeps its slot, and counts as closing, until the server acknowledges the close or must
// have dropped the session. Meanwhile the slot can be used for a connection to another server; see
// tally.go. An attempt that sent no login is reset instead once a reload has removed its address.

type (
	// unanswered reports a close that the server has not acknowledged. It arrives before
	// the "closed" message of the same connection, so the slot is never free in between.
	unanswered struct{ ending *backend.Ending }
	// unacknowledgedCloseEnded frees the slot once the connection can no longer be open at the server.
	unacknowledgedCloseEnded struct{ ending *backend.Ending }
)

func (unanswered) bucketMsg()               {}
func (unacknowledgedCloseEnded) bucketMsg() {}

// Discarded implements actor.Discarder. It stops waiting for the server to acknowledge the close,
// because no governor is left to count the connection.
func (m unanswered) Discarded() { m.ending.GiveUp() }

// bindTarget returns the governor's own copy of t, and points the census and the failover tracking
// at t's servers. Connections opened with the copy report unacknowledged closes to this governor.
// The copy starts without any cached knowledge of how the servers behave.
func (g *governor) bindTarget(t *backend.Target) *backend.Target {
	own := *t
	own.Learnt, own.Servers = &backend.Learnt{}, g.trackServers(t)
	own.Census = g.retargetCensus(t)
	for e := range g.counts.endings {
		e.ResetIfObsolete(g.counts.addresses)
	}
	g.state.reach.neutralServer = own.NeutralServer
	own.Unanswered = func(e *backend.Ending) {
		if g.self.Send(g.ctx, unanswered{e}) != nil {
			e.GiveUp()
		}
	}
	return &own
}

func (g *governor) awaitUnansweredClose(m unanswered) {
	if g.state.conns.unacknowledgedCloses == 0 {
		g.cfg.Log.Warn("server has not acknowledged closed connections; their slots stay reserved until it does", "bucket", g.cfg.ID)
	}
	g.state.conns.addUnansweredClose()
	if g.counts.endings == nil {
		g.counts.endings = map[*backend.Ending]struct{}{}
	}
	g.counts.endings[m.ending] = struct{}{}
	m.ending.ResetIfObsolete(g.counts.addresses)
	g.goAndReport(func() Msg {
		defer context.AfterFunc(g.ctx, m.ending.GiveUp)()
		m.ending.Wait()
		return unacknowledgedCloseEnded(m)
	})
}

// addUnansweredClose counts a connection whose close the server has not
// acknowledged.
func (cs *connections) addUnansweredClose() {
	cs.unacknowledgedCloses++
	cs.closing++
	cs.takeSlot()
}

// removeUnansweredClose is called when the server has acknowledged the close, or must
// have dropped the connection.
func (cs *connections) removeUnansweredClose() {
	cs.unacknowledgedCloses--
	cs.finishClose()
}

func (s *state) finishUnansweredClose() []effect {
	s.conns.removeUnansweredClose()
	return s.serveNext()
}
