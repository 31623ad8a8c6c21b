package bucket

import (
	"context"

	"sluice.internal/sluice.git/backend"
)

// This file performs the effects of spares.go.

type (
	// spareOpened reports the end of a spare's handshake.
	spareOpened struct {
		spare *spare
		err   error
	}
	// closedForSpare replaces the "closed" message for a connection that was closed to free a slot for a
	// spare.
	closedForSpare struct {
		conn         *backend.Conn
		plannedSpare *spare
	}
)

func (spareOpened) bucketMsg()    {}
func (closedForSpare) bucketMsg() {}

func (g *governor) openSpare(p *spare) {
	ctx, cancel := context.WithTimeout(context.Background(), spareLifetime)
	conn := backend.NewSpare(ctx, g.cfg.Target, p.poolKey, p.federated)
	g.spares[p] = conn
	admit := g.cfg.Admit
	g.goAndReport(func() Msg {
		defer cancel()
		if admit != nil && !admit() {
			cancel()
		}
		return spareOpened{p, g.cfg.guard(conn.Open)}
	})
}

// takeSpare returns the connection of p, which the caller must close. It returns nil if p is nil.
func (g *governor) takeSpare(p *spare) *backend.Spare {
	conn := g.spares[p]
	delete(g.spares, p)
	return conn
}

func (g *governor) closeSpare(e doCloseSpare) {
	conn := g.takeSpare(e.spare)
	inc(g.cfg.Metrics.SparesAbandoned)
	g.goAndReport(func() Msg {
		conn.Close(e.abort)
		return closed{then: e.slotRecipient}
	})
}

// abortSpares aborts the spares of a governor that has stopped.
func (g *governor) abortSpares() {
	for p := range g.spares {
		conn := g.takeSpare(p)
		g.goTask(func() { conn.Close(true) })
	}
}

// recordSpareOutcome records what a finished dial did with its spare.
func (g *governor) recordSpareOutcome(d *dial) {
	switch {
	case d.spare == nil:
	case d.usedSpare:
		inc(g.cfg.Metrics.SparesUsed)
	default:
		inc(g.cfg.Metrics.SparesAbandoned)
		g.state.sparePlan.demand.recordAbandoned()
	}
}
