package node

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/cmd/node/internal/admin/status"
	"sluice.internal/sluice.git/cmd/node/internal/cluster/fleet"
	"sluice.internal/sluice.git/cmd/node/internal/cluster/handover"
	"sluice.internal/sluice.git/cmd/node/internal/platform/sockets"
)

// This file is the old process's side of an upgrade. takeover.go is the new
// process's side.

// The steps of an upgrade, in order. The old process initiates every step
// except the last.
const (
	stepPrepare  = "prepare"  // start and join the ledger, but accept nothing; carries an upgradeOffer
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

type upgradeOffer struct {
	Fleet  fleet.Offer  `json:"fleet"`
	Layout Layout       `json:"layout"`
	LastID actor.ID     `json:"last_id"`
	State  runtimeState `json:"state"`
}

// upgradeState holds a node's state for upgrades.
type upgradeState struct {
	next    func(context.Context, *Node) error // see Options.Next
	running sync.Mutex                         // held during Upgrade
	done    chan struct{}                      // closed when Upgrade has succeeded
	ctx     context.Context                    // cancelled by CancelUpgrades
	cancel  context.CancelFunc
	reloads atomic.Uint64 // reloads begun since the new process was started

	predecessor *handover.Link // nil unless an upgrade started this process
	takeoverWG  sync.WaitGroup // counts the goroutine that takes over from the predecessor
}

// Errors that prevent an upgrade.
var (
	ErrNoNext    = errors.New("this node does not support in-place upgrades")
	ErrUpgrading = errors.New("an upgrade or a shutdown is already in progress")

	errPreviousStillRunning = errors.New("the process of the previous upgrade has not ended")
)

// Upgrade starts the new version by calling Options.Next. It first waits for any previous upgrade to
// finish, so that at most two versions run. On success, it closes the channel that Upgrading returns,
// and the node's owner must drain this process. On failure, this process keeps serving.
func (n *Node) Upgrade(ctx context.Context) error {
	u := &n.upgrade
	if u.next == nil {
		return ErrNoNext
	}
	if !u.running.TryLock() {
		return ErrUpgrading
	}
	defer u.running.Unlock()
	if n.leaving.Load() || u.ctx.Err() != nil {
		return ErrUpgrading
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(u.ctx, cancel)()
	err := n.awaitPrevious(ctx)
	if err == nil {
		u.reloads.Store(0)
		err = u.next(ctx, n)
	}
	switch {
	case err == nil:
		n.status.FailedUpgrade.Store(nil)
		n.leaving.Store(true)
		close(u.done)
	case ctx.Err() != nil:
		n.log.Info("upgrade cancelled before the new binary responded")
	default:
		n.status.FailedUpgrade.Store(&status.FailedUpgrade{At: time.Now(), Reason: err.Error()})
		n.log.Error("upgrade aborted: the new binary cannot take over; the current version keeps running", "err", err)
	}
	return err
}

func (n *Node) awaitPrevious(ctx context.Context) error {
	if n.fleet.Overlapping() {
		n.log.Info("upgrade waits until the previous version has drained")
	}
	ctx, cancel := context.WithTimeoutCause(ctx, n.config().ShutdownTimeout+StartTimeout, errPreviousStillRunning)
	defer cancel()
	return n.fleet.AwaitSettled(ctx)
}

// Upgrading returns a channel that is closed when this process must hand over
// to the new version.
func (n *Node) Upgrading() <-chan struct{} { return n.upgrade.done }

// CancelUpgrades cancels any running upgrade, waits for it to return, and prevents new ones. An
// upgrade that is nearly complete may still succeed. The result reports whether one has succeeded.
func (n *Node) CancelUpgrades() (upgraded bool) {
	u := &n.upgrade
	u.cancel()
	u.running.Lock()
	defer u.running.Unlock()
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
func (n *Node) HandOver(ctx context.Context, next *handover.Successor) error {
	cfg := n.config()
	err := next.Step(ctx, stepPrepare, upgradeOffer{n.fleet.Offer(cfg, next.Link), n.Layout(), n.sessions.System.LastID(), n.runtimeState()})
	if err == nil {
		n.status.Replaced.Store(true) // from here on the console refuses to change the runtime state
		err = requestStep(next.Link, stepActivate, n.runtimeState())
	}
	if err != nil {
		err = next.Abort(err)
		n.status.Replaced.Store(false)
		n.fleet.SiblingEnded(cfg, false)
		return err
	}
	n.port.close()
	n.http.stopAccepting()
	n.sockets.Close()
	if err := requestStep(next.Link, stepPeers, n.fleet.ReleasePeers()); err != nil {
		n.log.Warn("the new version has not opened the ports for other nodes", "err", err)
	}
	n.log.Info("upgraded; the new version accepts clients", "pid", next.Process.Pid)
	return nil
}

func requestStep(l *handover.Link, name string, request any) error {
	ctx, cancel := context.WithTimeoutCause(context.Background(), stepTimeout, fmt.Errorf("no response within %v", stepTimeout))
	defer cancel()
	return l.Step(ctx, name, request)
}

// Retire drains this process after HandOver. If a reload arrived here during the upgrade, Retire calls
// the reload function, which must make the new process reload too.
//
// If the new process crashes, Retire stops draining and returns handover.ErrCrashed, so that the
// service manager can restart the node.
func (n *Node) Retire(next *handover.Successor, reload func()) error {
	var (
		crashed  atomic.Bool
		watching sync.WaitGroup
	)
	ctx, cancel := context.WithCancel(context.Background())
	watching.Go(func() {
		done, err := next.Await(ctx, stepStopping, nil)
		crashed.Store(errors.Is(err, handover.ErrClosed))
		if err == nil {
			done(nil)
		}
	})
	n.http.awaitRequests()
	if n.upgrade.reloads.Load() > 0 { // the new process may have read the files before they changed
		reload()
	}
	n.drain(func() bool { return n.sessions.Connections() > 0 }, crashed.Load)
	cancel()
	watching.Wait()
	_ = requestStep(next.Link, stepLeft, n.closedAtServers) // without this step, the new process assumes a crash
	next.Close()
	if crashed.Load() {
		return handover.ErrCrashed
	}
	return nil
}
