package upgrade

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/admin/telemetry"
	"sluice.internal/sluice.git/cluster/fleet"
	"sluice.internal/sluice.git/cluster/handover/passing"
	"sluice.internal/sluice.git/cluster/handover/tlsrelay"
	"sluice.internal/sluice.git/cluster/lifecycle"
	"sluice.internal/sluice.git/configs"
)

// pollInterval is how often a wait for clients checks its condition.
const pollInterval = 50 * time.Millisecond

// Coordinator owns one process's state for upgrades: the attempt to replace it, and its links to the node's older and
// newer processes.
type Coordinator struct {
	host     Host
	status   *status.Node
	sessions *session.Server
	fleet    *fleet.Fleet
	life     *lifecycle.Process
	config   func() *configs.Config
	metrics  *telemetry.Metrics
	log      *slog.Logger

	untilClosing context.Context // ends when the node begins to close
	closeMu      sync.Mutex      // held while the node closes, and by work that must not overlap with that

	startNext      func(context.Context, *Attempt) error // Options.Next
	attemptMu      sync.Mutex                            // held during Run
	done           chan struct{}                         // closed when Run has succeeded
	untilCancelled context.Context                       // ends with Cancel
	cancel         context.CancelFunc
	reloads        atomic.Uint64 // reloads begun since the new process was started

	previous     []*previousProcess // the oldest first; fixed once this process has started
	takeoverWG   sync.WaitGroup     // counts the goroutines that take over from the previous processes
	received     passing.Totals
	relayedConns tlsrelay.ConnCounts // counts this process's clients whose TLS an older process relays

	retirement atomic.Pointer[retirement] // nil unless this process has been replaced
	relay      *tlsrelay.Relay            // set by passClients; it outlives the node
}

// Options are the inputs of a Coordinator.
type Options struct {
	Host Host
	// Status provides the node's components. New sets its fields Passed and Relays.
	Status  *status.Node
	Metrics *telemetry.Metrics
	Log     *slog.Logger
	// Next is called by Run to start the new version. If the two versions cannot run side by side, it only checks
	// that the new one could start. If Next is nil, the node cannot be upgraded.
	Next func(context.Context, *Attempt) error
}

// New returns the coordinator of a node, and adds its counters to the node's status and metrics. ctx must end when the
// node begins to close.
func New(ctx context.Context, o Options) *Coordinator {
	s := o.Status
	c := &Coordinator{
		host: o.Host, status: s, sessions: s.Sessions, fleet: s.Fleet, life: s.Life, config: s.Config, metrics: o.Metrics, log: o.Log,
		untilClosing: ctx, startNext: o.Next, done: make(chan struct{}),
	}
	c.untilCancelled, c.cancel = context.WithCancel(ctx)
	s.Passed = c.received.Passed.Load
	s.Relays = c.relayProcesses
	o.Metrics.RegisterPassing(&c.received, &c.relayedConns)
	return c
}

// BeginReload notes a request to reload, which the new process of a running upgrade may have missed. It returns false
// if this process must ignore the request, because it reloads only when the serving process does.
func (c *Coordinator) BeginReload() (proceed bool) {
	c.reloads.Add(1)
	r := c.retirement.Load()
	return r == nil || r.follower == nil
}

// BeginClose waits for the coordinator's work on the node, and blocks further work until the result is called. The
// context of New must have ended. c may be nil.
func (c *Coordinator) BeginClose() (end func()) {
	if c == nil {
		return func() {}
	}
	c.takeoverWG.Wait()
	c.closeMu.Lock()
	return c.closeMu.Unlock
}

// ClosePrevious ends the connections to the previous processes. The fleet uses them, so close it first. c may be nil.
func (c *Coordinator) ClosePrevious() {
	if c != nil {
		closePrevious(c.previous)
	}
}

// unlessClosed calls f, and keeps the node from closing meanwhile. It returns false if the node has begun to close.
func (c *Coordinator) unlessClosed(f func()) bool {
	c.closeMu.Lock()
	defer c.closeMu.Unlock()
	if c.untilClosing.Err() != nil {
		return false
	}
	f()
	return true
}
