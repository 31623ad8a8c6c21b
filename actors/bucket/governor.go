package bucket

import (
	"cmp"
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

// errClosed is the internal error for a request to a bucket that has received
// Shut. The governor replaces it with Shut.Cause.
var errClosed = errors.New("bucket: closed")

// governor is the actor that manages a bucket's pool. Type state makes the
// decisions, and the Governor performs the resulting effects.
type governor struct {
	cfg   Config
	state *state
	queue actor.Ref[queue.Msg[*Request]]
	// newQueue starts a queue actor.
	newQueue  func() actor.Ref[queue.Msg[*Request]]
	self      actor.Ref[Msg]
	ctx       context.Context // canceled when the governor stops
	cancel    context.CancelFunc
	workers   *sync.WaitGroup
	tasks     sync.WaitGroup             // this governor's goroutines, which g.workers also counts
	conns     map[*backend.Conn]struct{} // connections that are open and not being closed
	spares    map[*spare]*backend.Spare  // connections opened in advance that are not yet being used or closed
	shutCause error                      // why the bucket was shut

	events           eventLog
	announcedWaiting *bool // the last argument of Config.OnWaiting; nil before the first turn

	queueFailures int // consecutive queue failures, each within a minute of the previous one
	queueFailedAt time.Time

	cancelPing context.CancelFunc // of the latest ping; may be nil

	lastConnDeathAt time.Time // when the server last closed a connection
	poller          *idle.Poller
	failovers       failoverState
	counts          serverCounts
}

// Ref addresses a governor.
type Ref = actor.Ref[Msg]

const governorMailbox = 64 << 10

// queueRestartDelay is the delay before a failed queue is restarted.
const queueRestartDelay = 10 * time.Millisecond

// Spawn starts the governor of a bucket and its queue. workers counts the goroutines
// that dial, clean and close for it; poller watches its idle connections.
func Spawn(s *actor.System, cfg Config, workers *sync.WaitGroup, poller *idle.Poller) Ref {
	_, ref := spawn(s, cfg, workers, poller)
	return ref
}

func spawn(s *actor.System, cfg Config, workers *sync.WaitGroup, poller *idle.Poller) (*governor, Ref) {
	cfg.setDefaults()
	ready := make(chan struct{})
	var self Ref
	tell := func(m Msg) error {
		<-ready
		return self.Tell(m)
	}
	first := newGovernor(s, cfg, workers, poller, nil, tell)
	var last *governor
	self = actor.Spawn(s, "bucket", func() actor.Actor[Msg] {
		if last == nil {
			last = first
		} else {
			last = newGovernor(s, cfg, workers, poller, last, tell)
		}
		return last
	}, governorOptions)
	close(ready)
	return first, self
}

// Started implements actor.Starter.
func (g *governor) Started(c *actor.Context[Msg]) {
	g.self = c.Self() // must be set before any worker starts
	g.openQueue(c)
	g.run(c, g.state.tick(time.Now(), g.minIdleKey()))
	c.After(untilTick(time.Now()), tick{})
	g.publishSettings()
	g.endTurn(false)
}

// Stopped implements actor.Stopper. It aborts the open connections, which
// nothing counts any longer, and fails all pending requests.
func (g *governor) Stopped(reason error) {
	g.cancel()
	g.state.conns.forbidResume()
	p := panicOf(reason)
	if p != nil {
		g.publishPanic(p)
	}
	for _, d := range g.state.conns.dials {
		if d.cancel != nil {
			d.cancel(backend.ErrCut)
		}
	}
	g.abortSpares()
	g.queue.Stop(nil)
	cause := g.stoppedCause()
	for _, r := range g.state.pending {
		_ = r.reply(Grant{Err: cause})
	}
	if p != nil {
		g.abortAll()
		return
	}
	for _, c := range g.state.conns.idle.oldestFirst() {
		c.Abort()
	}
	for _, l := range g.state.conns.leases {
		if l.socket != nil {
			g.workers.Go(func() { l.socket.revoke(g.ctx.Done()) })
		} else {
			l.Conn.Abort()
		}
	}
	if reason != nil {
		g.cfg.Log.Error("bucket governor stopped", "bucket", g.cfg.ID, "err", reason)
	}
}

// Receive implements actor.Actor. The most frequent messages bypass g.receive,
// whose stack frame is too large for a new goroutine's initial stack.
func (g *governor) Receive(c *actor.Context[Msg], m Msg) {
	ticked, now := false, time.Now()
	if own, ok := m.(governorTaggedMsg); ok {
		if own.governor != g {
			g.discardStale(own.msg)
			return
		}
		m = own.msg
	}
	g.state.now = now
	g.updateFileCeiling()
	if len(g.state.vacancies.open) > 0 {
		g.run(c, g.state.endVacancies(now))
	}
	g.recountExemptConnections()
	switch m := m.(type) {
	case Acquire:
		g.acquire(c, &m, now)
	case Release:
		g.release(c, &m, now)
	default:
		ticked = g.receive(c, m, now)
	}
	if out := g.state.updateResting(now); out != nil {
		g.run(c, out)
	}
	if after := g.state.demandTimer(); after > 0 {
		c.After(after, demandDue{})
	}
	g.endTurn(ticked)
	if g.state.closed && g.state.conns.open == 0 && g.state.queue.waiting == 0 {
		c.Stop(nil)
	}
}

func (g *governor) receive(c *actor.Context[Msg], m Msg, now time.Time) (ticked bool) {
	switch m := m.(type) {
	case Withdraw:
		if m.Again {
			g.run(c, g.state.withdrawToReplace(m.Request))
		} else {
			g.run(c, g.state.withdraw(m.Request))
		}
	case AllHeld:
		m.Reply(m.evaluate(g.state))
		g.run(c, g.state.serveNext()) // the sender keeps its connection, which may have starved a lookup (loans.go)
	case ListConnections:
		m.Reply(g.listConnections(now))
	case dialed:
		g.handleDialDone(c, m, now)
	case closed:
		delete(g.state.vacancies.closing, m.conn)
		g.run(c, g.state.handleCloseResult(m.then))
	case closedForSpare:
		delete(g.state.vacancies.closing, m.conn)
		g.run(c, g.state.handleClosedForSpare(m.plannedSpare))
	case spareOpened:
		g.run(c, g.state.handleSpareOpened(m.spare, m.err))
	case unanswered:
		g.awaitUnansweredClose(m)
	case unacknowledgedCloseEnded:
		delete(g.counts.endings, m.ending)
		g.run(c, g.state.finishUnansweredClose())
	case cleaned:
		g.finishCleaning(c, m, now)
	case waitExpired:
		g.run(c, g.state.refuseTimedOut(now))
	case queueDown:
		c.After(queueRestartDelay, queueLost{}) // the delay lets other work continue if the queue keeps failing
	case queueLost:
		if g.state.closed {
			break // no request is waiting
		}
		g.recordQueueFailure(now)
		g.openQueue(c)
		g.run(c, g.state.refillQueue())
	case settled:
		g.handleSettled(c)
	case resendReply:
		g.retryReply(c, m.effect)
	case down:
		// A session that ended gracefully sent its Release before it stopped. This notification
		// may have overtaken the Release, so requeue it at the end of the mailbox.
		c.After(0, gone(m))
	case gone:
		g.handleSessionGone(c, m, now)
	case Forget:
		g.state.logins.ForgetUser(m.User)
	case Revoked:
		g.run(c, g.state.applyRevocation(m))
	case ResetRefused:
		g.state.handleResetRefused(m)
	case Export:
		m.Reply(g.state.exportLogin(m))
	case Import:
		m.Reply(g.state.importLogin(m))
	case Left:
		g.state.logins.Release(m.loginID(), m.Kept)
	case died:
		g.lastConnDeathAt = now
		g.events.server.ConnectionLost()
		out, idle := g.state.handleConnDeath(m.conn)
		if idle {
			g.cfg.Log.Info("idle backend was closed by the server", "bucket", g.cfg.ID, "spid", m.conn.SPID)
		}
		g.run(c, out)
	case Vacate:
		g.vacate(c, m, now)
	case reuseCheck:
		g.checkReuse(c, now)
	case vacatePoll:
		g.pollVacate(c, m, now)
	case Configure:
		g.configure(c, m)
		g.publishPrimary()
	case RetryMinIdle:
		g.state.minIdle.retryAt = now
	case Entitle:
		g.entitle(c, m)
	case Pause:
		g.run(c, g.state.pause())
	case Resume:
		g.run(c, g.state.resume())
	case Shut:
		g.shut(c, m)
	case loginDue:
		g.run(c, g.state.handleLoginDue(now))
	case reservationExpired:
		g.run(c, g.state.releaseExpiredReservations(now))
	case retry:
		g.run(c, g.state.retry(m.breaker))
	case failoverEvent:
		g.events.reportFailover(m.Event, now)
		g.run(c, g.state.closeRetired(now))
	case namesChecked:
		g.failovers.checking = false
	case tick:
		g.checkNames(now)
		g.publishOldAddresses()
		g.detectUnresponsiveServers(now)
		g.sampleInspection()
		g.run(c, g.state.tick(now, g.minIdleKey()))
		c.After(untilTick(now), tick{})
		g.restartOutdatedDials()
		g.reportSilentServer(now)
		g.reviewServer(c, now)
		g.publishRefusal()
		g.publishKeys()
		g.events.expire(now)
		g.events.logOrderChange(g.state.queue.overloaded(now), g.state.queue.waiting, now)
		return true
	}
	return false
}

// handleSessionGone reclaims a stopped session's request or lease. If the session's dedicated
// socket may still be open, a goroutine waits for the close and then sends m again.
func (g *governor) handleSessionGone(c *actor.Context[Msg], m gone, now time.Time) {
	if l := g.state.conns.leases[m.session]; l != nil && l.socket != nil && !l.socket.abandon() {
		g.goAndReport(func() Msg {
			select {
			case <-l.socket.freed:
			case <-g.ctx.Done():
			}
			return m
		})
		return
	}
	g.run(c, g.state.handleSessionDown(m.session, now))
}

// minIdleKey returns the pool key of MinIdle connections, or nil if there is no
// login for them.
func (g *governor) minIdleKey() *backend.Key {
	if g.cfg.Warm == nil {
		return nil
	}
	return &g.cfg.Warm.Key
}

// retryReply retries a reply, unless the session has stopped and its lease has
// ended. If the lease was revoked before delivery, the request is refused
// instead.
func (g *governor) retryReply(c *actor.Context[Msg], e effect) {
	if d, ok := e.(doGrant); ok && g.state.conns.leases[d.lease.session] != d.lease {
		if !d.lease.Lost() {
			return
		}
		e = doRefuse{d.req, errSlotLost}
	}
	g.run(c, []effect{e})
}

func (g *governor) acquire(c *actor.Context[Msg], m *Acquire, now time.Time) {
	r := m.Request
	r.arrived = now
	r.reply = m.Reply
	r.onConnDied = m.Died
	r.onHeld = m.Held
	g.cfg.Queue.setDeadlines(r)
	id := r.Session
	r.cancelWatch = m.Watch(c, func(actor.Down) Msg { return down{id} })
	g.run(c, g.state.acquire(r, now))
}

func (g *governor) release(c *actor.Context[Msg], m *Release, now time.Time) {
	if m.Lease.cancelWatch != nil {
		m.Lease.cancelWatch()
	}
	g.cfg.Metrics.Released.Inc()
	g.run(c, g.state.release(m.Session, m.Lease.ID, m.How, now))
}

// queueError returns the error for a request that the queue rejected or timed
// out.
func (g *governor) queueError(r *Request, why queue.Reason) error {
	now := g.state.now
	err := &refusal.Error{Bucket: g.cfg.ID, Node: g.cfg.Node, Waited: now.Sub(r.arrived)}
	m := g.cfg.Metrics
	switch why {
	case queue.Full:
		err.Cause, err.Waited = refusal.QueueFull, 0
		m.QueueFull.Inc()
	case queue.TimedOut:
		m.QueueWait.Update(err.Waited.Seconds())
		if r.lostSlot {
			r.waited = err.Waited
			return errSlotLost
		}
		if away := g.state.reach.outageFor(r); away != nil && !g.state.paused {
			r.waited = err.Waited
			return away
		}
		err = g.timeoutError(r)
		m.QueueTimeout.Inc()
	default:
		err.Cause = refusal.Internal
	}
	g.attributeToPause(err)
	return err
}

func (g *governor) entitle(c *actor.Context[Msg], m Entitle) {
	leases := len(g.state.conns.leases)
	g.sampleInspection()
	g.run(c, g.state.entitle(m))
	if m.Force && len(g.state.conns.leases) < leases {
		g.cfg.Log.Warn("clients disconnected because this node lost their slots", "bucket", g.cfg.ID, "clients", leases-len(g.state.conns.leases), "slots", m.Slots)
	}
}

func (g *governor) handleSettled(c *actor.Context[Msg]) {
	out := g.state.handlePredecessorClosed()
	if !g.state.conns.recovering() {
		g.cfg.Metrics.Gauges.Fault.Store(nil)
		g.cfg.Log.Warn("bucket governor restarted; all previous connections are closed", "bucket", g.cfg.ID)
	}
	g.run(c, out)
}

func (g *governor) shut(c *actor.Context[Msg], m Shut) {
	if g.state.closed {
		return
	}
	g.shutCause = cmp.Or[error](g.shutCause, m.Cause, &refusal.Error{Cause: refusal.BucketRemoved, Bucket: g.cfg.ID, Node: g.cfg.Node})
	g.run(c, g.state.shut())
}
