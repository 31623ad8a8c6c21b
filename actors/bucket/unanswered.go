package bucket

import (
	"context"

	"sluice.internal/sluice.git/actors/backend"
)

// A connection that was closed here and not yet by its server keeps its slot.
// It counts like one that is being closed, until the server has answered or
// must have given it up. Another server can use the slot meanwhile: see tally.go.

type (
	// unanswered comes before the message that tells of the close itself, so the
	// slot is never free in between.
	unanswered struct{ ending *backend.Ending }
	// unansweredOver frees the slot.
	unansweredOver struct{}
)

func (unanswered) bucketMsg()     {}
func (unansweredOver) bucketMsg() {}

// Discarded implements actor.Discarder: of a governor that has stopped nobody
// counts connections any more.
func (m unanswered) Discarded() { m.ending.GiveUp() }

// watched returns t with its unanswered ends told to this governor, and with
// nothing known of its servers' behavior.
func (g *Governor) watched(t *backend.Target) *backend.Target {
	own := *t
	own.Learnt, own.Servers = &backend.Learnt{}, g.trackServers(t)
	own.Census = g.countFor(t)
	g.state.reach.neutralServer = own.NeutralServer
	own.Unanswered = func(e *backend.Ending) {
		if g.self.Send(g.ctx, unanswered{e}) != nil {
			e.GiveUp()
		}
	}
	return &own
}

func (g *Governor) endingUnanswered(m unanswered) {
	if g.state.conns.unanswered == 0 {
		g.cfg.Log.Warn("server has not acknowledged closed connections; their slots stay reserved until it does", "bucket", g.cfg.ID)
	}
	g.state.conns.endUnanswered()
	g.work(func() Msg {
		defer context.AfterFunc(g.ctx, m.ending.GiveUp)()
		m.ending.Wait()
		return unansweredOver{}
	})
}

// endUnanswered counts a connection that was closed here and not by its server yet.
func (cs *connections) endUnanswered() {
	cs.unanswered++
	cs.closing++
	cs.takeSlot()
}

// endAnswered is called when its server has answered, or must have given it up.
func (cs *connections) endAnswered() {
	cs.unanswered--
	cs.closed()
}

func (s *state) endingOver() []effect {
	s.conns.endAnswered()
	return s.offer()
}
