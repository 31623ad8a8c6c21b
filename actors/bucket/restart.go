package bucket

import (
	"context"
	"errors"
	"sync"
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/queue"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/internal/netio/idle"
	"sluice.internal/sluice.git/internal/refusal"
)

// A governor that panics is replaced by a new one, which keeps its mailbox.
// The old state may be wrong, so all connections are aborted. New requests
// wait until the last of them is closed.

// restartPause keeps a governor that panics repeatedly from using a whole CPU.
// It is always restarted, because a bucket cannot work without one.
const restartPause = time.Second

var governorOptions = actor.With(actor.Mailbox(governorMailbox), actor.Restart(1000, time.Minute, restartPause))

type (
	// governorTaggedMsg wraps a message from a worker or a queue, and names the governor that
	// started the sender. After a restart, the new governor discards messages for the old one,
	// whose connections were all aborted.
	governorTaggedMsg struct {
		governor *governor
		msg      Msg
	}
	// settled is the message that all connections of one failed governor are closed.
	// Each failed governor sends it once. A governor may fail while its predecessors'
	// connections are still closing.
	settled struct{}
)

func (governorTaggedMsg) bucketMsg() {}
func (settled) bucketMsg()           {}

// Discarded implements actor.Discarder.
func (m governorTaggedMsg) Discarded() {
	if d, ok := m.msg.(actor.Discarder); ok {
		d.Discarded()
	}
}

// newGovernor creates a bucket's governor. It is passed the previous governor if that one
// panicked, and otherwise nil. The queue sends its messages through the tell function.
func newGovernor(s *actor.System, cfg Config, workers *sync.WaitGroup, poller *idle.Poller, before *governor, tell func(Msg) error) *governor {
	ctx, cancel := context.WithCancel(context.Background())
	g := &governor{cfg: cfg, state: newState(cfg.Settings), ctx: ctx, cancel: cancel, workers: workers, poller: poller, conns: map[*backend.Conn]struct{}{}}
	g.spares = map[*spare]*backend.Spare{}
	g.state.sparePlan.enabled = cfg.dialSupportsSpares
	g.events = eventLog{bucket: cfg.ID, log: cfg.Log, metrics: cfg.Metrics}
	g.state.conns.rests = &restSignals{restingCount: &cfg.Metrics.Gauges.Resting, metrics: cfg.Metrics}
	cfg.Metrics.Gauges.Holdings.Store(&g.state.conns.rests.holdings)
	if before == nil {
		g.cfg.Target = g.bindTarget(cfg.Target)
		g.state.entitlement.governed, g.state.reach.address = cfg.Governed, cfg.Target.Address
	} else {
		g.inheritFrom(before)
	}
	g.newQueue = func() actor.Ref[queue.Msg[*Request]] {
		return actor.Spawn(s, "queue", func() actor.Actor[queue.Msg[*Request]] {
			return newQueueActor(g.cfg, func() error { return tell(governorTaggedMsg{g, waitExpired{}}) })
		}, nil)
	}
	g.state.queue.runOnQueue = func(f func(*queue.State[*Request])) { _ = g.queue.Ask(queue.Turn[*Request]{Do: f}) }
	return g
}

// openQueue starts the bucket's queue.
func (g *governor) openQueue(c *actor.Context[Msg]) {
	g.queue = g.newQueue()
	actor.Watch(c, g.queue, func(actor.Down) Msg { return governorTaggedMsg{g, queueDown{}} })
}

// inheritFrom copies the state that survives a governor's panic, such as the settings, the slots, a
// pause and the stored logins. The failed governor's connections are counted as closing.
func (g *governor) inheritFrom(before *governor) {
	old, s := before.state, g.state
	g.cfg = before.cfg
	g.shutCause = before.shutCause
	g.failovers.servers = before.failovers.servers
	g.cfg.Target = g.bindTarget(before.cfg.Target)
	s.apply(old.settings)
	s.reach.address = old.reach.address
	s.entitlement = entitlement{governed: old.entitlement.governed, slots: old.entitlement.slots, version: old.entitlement.version}
	s.closed = old.closed
	s.paused = old.paused
	s.retireBefore = old.retireBefore
	s.logins = old.logins
	s.throttle = old.throttle
	s.lockout = old.lockout
	s.passwords.inherit(&old.passwords)
	s.minIdle = old.minIdle
	s.arrivals = old.arrivals
	s.conns.inherit(&old.conns, old.entitlement.reported.Open)
}

// handlePredecessorClosed records that the connections of one failed governor are closed. Grants
// resume once that is true of all failed governors.
func (s *state) handlePredecessorClosed() []effect {
	s.conns.finishPredecessor()
	if s.conns.recovering() {
		return nil
	}
	return s.serveNext()
}

// maxQueueFailures is the number of consecutive queue failures at which the
// governor restarts.
const maxQueueFailures = 5

// recordQueueFailure counts a failure of the queue actor. One failure is harmless, because the
// waiters move to a new queue. Repeated failures leave all requests unanswered, and the governor's
// own state may be the cause. So at maxQueueFailures, recordQueueFailure panics to restart the
// governor. A minute without a failure resets the count.
func (g *governor) recordQueueFailure(now time.Time) {
	if now.Sub(g.queueFailedAt) > time.Minute {
		g.queueFailures = 0
	}
	g.queueFailures, g.queueFailedAt = g.queueFailures+1, now
	if g.queueFailures >= maxQueueFailures {
		panic("the queue failed repeatedly")
	}
	g.cfg.Log.Error("bucket queue failed; restarting it", "bucket", g.cfg.ID)
}

// goTask runs f on a goroutine of this governor.
func (g *governor) goTask(f func()) {
	g.tasks.Add(1)
	g.workers.Go(func() {
		defer g.tasks.Done()
		f()
	})
}

// publishPanic publishes the panic for /health. It runs before the connections
// are aborted, so that the fault is visible even if that fails too.
func (g *governor) publishPanic(p *actor.PanicError) {
	text := "the governor failed and is restarting: " + p.Error()
	g.cfg.Metrics.Gauges.Fault.Store(&text)
}

// abortAll aborts all connections of a governor that panicked, and sends the
// settled message when they are closed.
func (g *governor) abortAll() {
	s := g.state
	cut := func(c *backend.Conn) {
		g.goTask(func() {
			c.Abort()
			g.cfg.close(c)
		})
	}
	for c := range g.conns {
		untrack(g.conns, c)
		cut(c)
	}
	for _, l := range s.conns.leases {
		if l.socket != nil {
			g.goTask(func() { l.socket.revoke(nil) })
		}
		l.onConnDied.BackendDied(l)
	}
	g.workers.Go(func() {
		g.tasks.Wait()
		_ = g.self.Send(context.Background(), settled{}) // fails only if the actor has stopped permanently
	})
}

// discardStale handles a message that was addressed to an earlier governor.
func (g *governor) discardStale(m Msg) {
	switch m := m.(type) {
	case dialed:
		if m.conn != nil {
			m.conn.Abort()
		}
	case cleaned:
		m.conn.Abort()
	}
}

func (g *governor) stoppedCause() error {
	if g.shutCause != nil {
		return g.shutCause
	}
	return &refusal.Error{Cause: refusal.Internal, Bucket: g.cfg.ID, Node: g.cfg.Node, Detail: "the bucket's governor failed"}
}

func panicOf(reason error) *actor.PanicError {
	p := (*actor.PanicError)(nil)
	errors.As(reason, &p)
	return p
}
