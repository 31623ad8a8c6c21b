package upgrade

import (
	"cmp"
	"context"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/cluster/handover"
	"sluice.internal/sluice.git/cluster/lifecycle"
)

// This file has what a process does after an upgrade has replaced it. previous.go has the serving process's side.

// The calls from the serving process to a previous one.
const (
	callClients        = "clients.v1" // returns the number of clients
	callDrain          = "drain.v1"   // carries a drainRequest, and starts the drain
	callReload         = "reload.v1"  // carries the argument of RELOAD FALLBACKS; returns a reloadOutcome
	callMetrics        = "metrics.v1" // returns the metrics, with counters that start at the upgrade
	callClientsToDrain = "losses.v1"  // carries the name of an upgrade's new process; returns the clients that it would drain
	callFollow         = "follow.v1"  // carries the name of the new serving process; returns a reloadOutcome
)

// retirement is the state of a process that has been replaced.
type retirement struct {
	coordinator       *Coordinator
	successors        successors
	follower          *follower                    // nil unless the successor forwards its reloads to this process
	requestedDrain    atomic.Pointer[drainRequest] // nil unless a further upgrade waits for the drain
	successorStopping atomic.Bool                  // the serving process has announced its shutdown
	orphaned          atomic.Bool                  // the serving process has ended

	awaitRequests   func()          // the result of Host.ReleasePorts
	untilClosed     context.Context // ends when the node has closed; set by Retire
	closedAtServers bool            // the result of Host.Drain; set before untilClosed ends
	tasks           sync.WaitGroup
}

func newRetirement(c *Coordinator, next *successor) *retirement {
	return &retirement{coordinator: c, successors: successors{running: []*successor{next}, serving: next}}
}

// drainRequest asks a previous process to drain, so that a further upgrade can start.
type drainRequest struct {
	Limit time.Duration `json:"limit,omitempty"` // how long the upgrade can wait; 0 means no limit
}

// idleDrainTime is how long a further upgrade waits for idle clients to drop their session state.
const idleDrainTime = 3 * time.Second

// times returns the drain times of a process that was replaced sinceReplaced ago. timeout is shutdown_timeout. No
// client gets less time than if the drain had begun at the replacement. o may be nil.
func (o *drainRequest) times(timeout, sinceReplaced time.Duration) lifecycle.DrainTimes {
	if o == nil {
		return lifecycle.FullDrainTimes(timeout)
	}
	remaining := timeout - sinceReplaced
	busy := min(timeout, cmp.Or(o.Limit, timeout))
	return lifecycle.DrainTimes{Idle: max(remaining, min(busy, idleDrainTime)), Busy: max(remaining, busy)}
}

// Retire serves this process's clients after HandOver, until none is left or they must be drained, and
// closes the node. If a reload arrived here during the upgrade, Retire calls the reload function, which
// must make the new process reload too.
//
// If the serving process crashes, Retire returns handover.ErrCrashed without a drain, so that the service
// manager can restart the node.
func (c *Coordinator) Retire(reload func()) error {
	r, replaced := c.retirement.Load(), time.Now()
	first := r.successors.current()
	var closed context.CancelFunc
	r.untilClosed, closed = context.WithCancel(context.Background())
	r.tasks.Go(func() { r.watchSuccessor(first) })
	r.tasks.Go(func() { r.acceptSuccessors(first.Successor) })
	r.awaitRequests()
	if c.reloads.Load() > 0 { // the new process may have read the files before they changed
		reload()
	}
	if c.life.Phase() == lifecycle.Previous {
		r.keepServing()
		if r.successorStopping.Load() {
			c.serveDuringShutdown(func() bool { return c.sessions.Connections() > 0 && !r.orphaned.Load() })
		}
	}
	times := r.requestedDrain.Load().times(c.config().ShutdownTimeout, time.Since(replaced))
	r.closedAtServers = c.host.Drain(times, r.orphaned.Load) // abort when the serving process has ended, whatever this one's shutdown_timeout
	first.StopAccepting()
	closed()
	r.tasks.Wait()
	if r.orphaned.Load() && !r.successorStopping.Load() {
		return handover.ErrCrashed
	}
	return nil
}

// SignalServing sends a signal to the process that serves in place of this one.
func (c *Coordinator) SignalServing(sig os.Signal) error {
	return c.retirement.Load().successors.current().Process.Signal(sig)
}

// keepServing returns when no client or lent slot is left, a drain has been requested, or the serving process
// stops.
func (r *retirement) keepServing() {
	c := r.coordinator
	c.log.Info("serving the remaining clients", "clients", c.sessions.Connections(), "successor", r.successors.current().Process.Pid)
	defer runInBackground(r.follower.run)()
	serves := func() bool {
		needed := c.sessions.Connections() > 0 || c.fleet.HasLentSlots()
		return needed && r.requestedDrain.Load() == nil && !r.successorStopping.Load() && !r.orphaned.Load()
	}
	for serves() {
		to := r.successors.current()
		stopPassing := runInBackground(func(ctx context.Context) { c.passClients(ctx, to.Clients) })
		for serves() && r.successors.current() == to {
			time.Sleep(pollInterval)
		}
		stopPassing()
	}
}

// runInBackground runs f in the background. The result cancels it, and waits for it.
func runInBackground(f func(context.Context)) (stop func()) {
	var running sync.WaitGroup
	ctx, cancel := context.WithCancel(context.Background())
	running.Go(func() { f(ctx) })
	return func() {
		cancel()
		running.Wait()
	}
}

// serveDuringShutdown gives this process's clients as much time before the drain as the serving process
// gives its own. It returns early when busy returns false.
func (c *Coordinator) serveDuringShutdown(busy func() bool) {
	for end := time.Now().Add(c.config().ShutdownDelay); busy() && time.Now().Before(end); {
		time.Sleep(pollInterval)
	}
	c.host.DrainPatiently(busy)
}
