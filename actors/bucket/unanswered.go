package bucket

import (
	"context"

	"sluice.internal/sluice.git/actors/backend"
)

// A connection that is closed locally, but not yet by its server, keeps its
// slot. It counts as closing until the server responds or must have dropped
// it. Another server can use the slot in the meantime; see tally.go.

type (
	// unanswered reports a close that the server has not acknowledged. It arrives before
	// the "closed" message of the same connection, so the slot is never free in between.
	unanswered struct{ ending *backend.Ending }
	// unacknowledgedCloseEnded frees the slot once the connection can no longer be open at the server.
	unacknowledgedCloseEnded struct{}
)

func (unanswered) bucketMsg()               {}
func (unacknowledgedCloseEnded) bucketMsg() {}

// Discarded implements actor.Discarder. A stopped governor counts no
// connections, so the wait ends.
func (m unanswered) Discarded() { m.ending.GiveUp() }

// bindTarget returns a copy of t that reports unacknowledged closes to this
// governor, and has an empty cache of its servers' behavior.
func (g *Governor) bindTarget(t *backend.Target) *backend.Target {
	own := *t
	own.Learnt, own.Servers = &backend.Learnt{}, g.trackServers(t)
	own.Census = g.retargetCensus(t)
	g.state.reach.neutralServer = own.NeutralServer
	own.Unanswered = func(e *backend.Ending) {
		if g.self.Send(g.ctx, unanswered{e}) != nil {
			e.GiveUp()
		}
	}
	return &own
}

func (g *Governor) awaitUnansweredClose(m unanswered) {
	if g.state.conns.unacknowledgedCloses == 0 {
		g.cfg.Log.Warn("server has not acknowledged closed connections; their slots stay reserved until it does", "bucket", g.cfg.ID)
	}
	g.state.conns.addUnansweredClose()
	g.goAndReport(func() Msg {
		defer context.AfterFunc(g.ctx, m.ending.GiveUp)()
		m.ending.Wait()
		return unacknowledgedCloseEnded{}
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
