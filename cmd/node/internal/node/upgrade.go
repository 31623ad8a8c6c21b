package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/cmd/node/internal/admin/status"
	"sluice.internal/sluice.git/cmd/node/internal/cluster/fleet"
	"sluice.internal/sluice.git/cmd/node/internal/cluster/handover"
	"sluice.internal/sluice.git/cmd/node/internal/cluster/lifecycle"
	"sluice.internal/sluice.git/cmd/node/internal/platform/sockets"
)

// This file is the old process's side of an upgrade. takeover.go is the new
// process's side.

// The steps of an upgrade, in order. The old process initiates every step except the last. A previous process from an
// earlier upgrade takes part only in stepAttached, stepLeft and stepStopping.
const (
	stepPrepare  = "prepare"  // start and join the ledger, but accept nothing; carries an upgradeOffer
	stepAttached = "attached" // a process of an earlier upgrade is ready for the new one's calls
	stepActivate = "activate" // accept clients; carries the runtimeState
	stepPeers    = "peers"    // open the ports for other nodes; carries gossip addresses
	stepLeft     = "left"     // the old process has ended; reports whether servers confirmed all its disconnects
	stepStopping = "stopping" // the new process shuts down gracefully
)

const (
	// StartTimeout bounds how long a new process may take to become ready.
	StartTimeout = time.Minute
	// stepTimeout bounds the other steps.
	stepTimeout = 5 * time.Second
)

// callAwaitSlots asks the old process to wait until the earlier processes have ended, and their slots are released.
const callAwaitSlots = "settled.v1"

type upgradeOffer struct {
	Fleet  fleet.Offer  `json:"fleet"`
	Layout Layout       `json:"layout"`
	LastID actor.ID     `json:"last_id"`
	State  runtimeState `json:"state"`
	// Programs has the pid and version of each process of Fleet.Earlier, and then those of the old process.
	Programs []processInfo `json:"programs,omitempty"`
}

// upgradeState holds a node's state for upgrades.
type upgradeState struct {
	startNext func(context.Context, *Node, *Upgrade) error // starts the new version (Options.Next)
	upgradeMu sync.Mutex                                   // held during Upgrade
	done      chan struct{}                                // closed when Upgrade has succeeded
	ctx       context.Context                              // cancelled by CancelUpgrades
	cancel    context.CancelFunc
	reloads   atomic.Uint64 // reloads begun since the new process was started

	previous   []*previousProcess // the oldest first; fixed once this process has started
	takeoverWG sync.WaitGroup     // counts the goroutines that take over from the previous processes

	retirement atomic.Pointer[retirement] // nil unless this process has been replaced
	closeMu    sync.Mutex                 // held during Close, and by work that must not overlap with Close
}

// Upgrade is an upgrade in progress.
type Upgrade struct {
	mode           status.UpgradeMode
	timeout        time.Duration // how long the caller waits; 0 if unknown
	canKeepClients bool          // the new version lets this process go on serving its clients
	drainedClients int64         // clients of an earlier upgrade's process whose drain has begun
	notes          []string      // for the operator

	kept []*previousProcess // the previous processes that keep running, the oldest first
}

// AttachSockets returns the sockets through which the new process reaches the previous processes that keep running.
func (u *Upgrade) AttachSockets() (all []*handover.AttachSocket) {
	for _, p := range u.kept {
		all = append(all, p.AttachSocket)
	}
	return all
}

// allowDrain notes that the upgrade drains some clients, or fails if the operator has forbidden that.
func (u *Upgrade) allowDrain(clients string) error {
	if u.mode == status.UpgradeKeepingClients {
		return fmt.Errorf("%w %s", errWouldDrain, clients)
	}
	u.notes = append(u.notes, "the upgrade drains "+clients)
	return nil
}

// AcceptsClients is the prefix of Node.Upgrade's first line if the new process has taken over the ports.
const AcceptsClients = "the new version accepts clients"

// Errors that prevent an upgrade.
var (
	ErrNoNext    = errors.New("this node does not support in-place upgrades")
	ErrUpgrading = errors.New("an upgrade or a shutdown is already in progress")

	errWouldDrain = errors.New("--keep-clients is set, and the upgrade would drain")
)

// Upgrade starts the new version by calling Options.Next, and describes the outcome. On success, it closes
// the channel that Upgrading returns, and the node's owner must retire or drain this process. On failure,
// this process keeps serving. timeout is how long the caller waits, or 0.
func (n *Node) Upgrade(ctx context.Context, mode status.UpgradeMode, timeout time.Duration) (lines []string, err error) {
	attempt := &Upgrade{mode: mode, timeout: timeout}
	err = n.runUpgrade(ctx, attempt)
	outcome := "the new version cannot run beside the running one (see the log); logins wait until the node has drained"
	switch {
	case err != nil && attempt.drainedClients > 0:
		return nil, fmt.Errorf("%w; the process of an earlier upgrade, with %s, has been told to drain", err, formatClientCount(attempt.drainedClients))
	case err != nil:
		return nil, err
	case attempt.canKeepClients && mode != status.UpgradeWithDrain:
		outcome = AcceptsClients + "; existing clients stay connected"
	case n.life.Phase().Replaced():
		outcome = AcceptsClients + "; the previous version drains in the background"
	}
	return append([]string{outcome}, attempt.notes...), nil
}

func (n *Node) runUpgrade(ctx context.Context, attempt *Upgrade) error {
	u := &n.upgrade
	if u.startNext == nil {
		return ErrNoNext
	}
	if !u.upgradeMu.TryLock() {
		return ErrUpgrading
	}
	defer u.upgradeMu.Unlock()
	if n.life.Phase().Leaving() || u.ctx.Err() != nil {
		return ErrUpgrading
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(u.ctx, cancel)()
	u.reloads.Store(0)
	err := u.startNext(ctx, n, attempt)
	switch {
	case err == nil:
		n.status.FailedUpgrade.Store(nil)
		n.life.Enter(lifecycle.Stopping) // has no effect if a new process has replaced this one
		close(u.done)
	case errors.Is(err, errWouldDrain):
		n.log.Info("upgrade refused", "why", err)
	case ctx.Err() != nil:
		n.log.Info("upgrade cancelled before the new binary responded")
	default:
		n.status.FailedUpgrade.Store(&status.FailedUpgrade{At: time.Now(), Reason: err.Error()})
		n.log.Error("upgrade aborted: the new binary cannot take over; the current version keeps running", "err", err)
	}
	return err
}

// Upgrading returns a channel that is closed when this process must hand over
// to the new version.
func (n *Node) Upgrading() <-chan struct{} { return n.upgrade.done }

// CancelUpgrades cancels any running upgrade, waits for it to return, and prevents new ones. An
// upgrade that is nearly complete may still succeed. The result reports whether one has succeeded.
func (n *Node) CancelUpgrades() (upgraded bool) {
	u := &n.upgrade
	u.cancel()
	u.upgradeMu.Lock()
	defer u.upgradeMu.Unlock()
	select {
	case <-u.done:
		return true
	default:
		return false
	}
}

// CopySockets returns duplicates of the node's listening sockets, which the caller must close.
func (n *Node) CopySockets() (*sockets.Sockets, error) {
	s, err := n.sockets.Copy()
	if err != nil {
		return nil, err
	}
	err = n.port.passOnSocket(s)
	for _, p := range n.http.ports {
		err = errors.Join(err, s.Leave(p.listener))
	}
	if err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// HandOver makes a new process serve the node's ports. This process stops accepting only after the
// new one has started to accept. On an error, the new process is killed and this one keeps
// serving.
func (n *Node) HandOver(ctx context.Context, u *Upgrade, next *handover.Successor) error {
	offer := n.prepareOffer(u, next.Link)
	s := newSuccessor(next, offer.Fleet.Successor)
	r := newRetirement(n, s)
	handover.Handle(next.Link, callAwaitSlots, func(ctx context.Context, _ any) (any, error) { return nil, n.fleet.AwaitSlotsReleased(ctx, s.name) })
	err := next.Step(ctx, stepPrepare, offer)
	if err == nil && u.canKeepClients {
		r.follower = newFollower(n, next.Link)
		r.serveSuccessor(s)
		err = u.checkClientsToDrain(ctx, r.follower, s)
	}
	if err == nil {
		n.life.Enter(lifecycle.HandingOver) // from here on the console refuses to change the runtime state
		err = requestStep(next.Link, stepActivate, n.runtimeState())
	}
	if err != nil {
		err = next.Abort(err)
		n.life.Enter(lifecycle.Serving)
		n.fleet.SiblingEnded(n.config(), s.name, false)
		return err
	}
	n.upgrade.retirement.Store(r)
	if u.canKeepClients && u.mode != status.UpgradeWithDrain {
		n.life.Enter(lifecycle.Previous)
	} else {
		n.life.Enter(lifecycle.Retiring)
	}
	n.port.close()
	n.http.stopAccepting()
	n.sockets.Close()
	if err := requestStep(next.Link, stepPeers, n.fleet.ReleasePeers()); err != nil {
		n.log.Warn("the new version has not opened the ports for other nodes", "err", err)
	}
	if u.canKeepClients {
		u.followSuccessor(ctx, r, s)
	}
	n.log.Info("upgraded; the new version accepts clients", "pid", next.Process.Pid)
	return nil
}

// prepareOffer registers the new process with the fleet, and returns the message of stepPrepare.
func (n *Node) prepareOffer(u *Upgrade, l *handover.Link) upgradeOffer {
	o := upgradeOffer{Layout: n.Layout(), LastID: n.sessions.System.LastID(), State: n.runtimeState()}
	var earlier []fleet.Sibling
	for _, p := range u.kept {
		earlier = append(earlier, p.sibling)
		o.Programs = append(o.Programs, p.processInfo)
	}
	o.Programs = append(o.Programs, processInfo{os.Getpid(), n.status.Version})
	o.Fleet = n.fleet.Offer(n.config(), l, earlier)
	return o
}

// checkClientsToDrain calls allowDrain for the clients, in any process, that the new process's configuration would
// drain.
func (u *Upgrade) checkClientsToDrain(ctx context.Context, f *follower, next *successor) error {
	if u.mode == status.UpgradeWithDrain { // PrepareUpgrade has counted all clients
		return nil
	}
	groups, err := f.clientsToDrain(ctx, next.Link)
	if err != nil {
		return err
	}
	for _, p := range u.kept {
		var theirs []string
		if err := p.Call(ctx, callClientsToDrain, next.name, &theirs); err != nil && !p.Ended() {
			return err
		}
		groups = append(groups, theirs...)
	}
	if len(groups) == 0 {
		return nil
	}
	return u.allowDrain(strings.Join(groups, ", and "))
}

// followSuccessor makes this process and the previous ones apply the new process's configuration, and use it as their
// gateway. A previous process that misses the call switches by itself once this process has ended.
func (u *Upgrade) followSuccessor(ctx context.Context, r *retirement, next *successor) {
	outcomes := make([]reloadOutcome, len(u.kept))
	var earlier sync.WaitGroup
	earlier.Go(func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), previousReloadTimeout)
		defer cancel()
		forEachConcurrently(u.kept, func(i int, p *previousProcess) {
			if err := p.Call(ctx, callFollow, next.name, &outcomes[i]); err != nil && !p.Ended() {
				r.node.log.Error("previous process has not confirmed the reload", "err", err)
			}
		})
	})
	own := r.follow(ctx, next)
	earlier.Wait()
	for _, o := range slices.CompactFunc(append(outcomes, own), func(a, b reloadOutcome) bool { return a.Failure == b.Failure }) {
		if o.Failure != "" {
			u.notes = append(u.notes, describeFailedReload(o.Failure))
		}
	}
}

func requestStep(l *handover.Link, name string, request any) error {
	ctx, cancel := context.WithTimeoutCause(context.Background(), stepTimeout, fmt.Errorf("no response within %v", stepTimeout))
	defer cancel()
	return l.Step(ctx, name, request)
}
