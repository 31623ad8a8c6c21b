package upgrade

import (
	"context"
	"errors"
	"fmt"
	"time"

	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/cluster/handover"
	"sluice.internal/sluice.git/cluster/lifecycle"
	"sluice.internal/sluice.git/routing"
)

// Attempt is an upgrade in progress. Options.Next calls Prepare, starts the new process, and calls HandOver.
type Attempt struct {
	coordinator    *Coordinator
	mode           status.UpgradeMode
	timeout        time.Duration   // how long the caller waits; 0 if unknown
	canKeepClients bool            // the new version lets this process go on serving its clients
	drainsAnyone   bool            // a note announces a drain of some clients, in any process
	drainedClients int64           // clients of an earlier upgrade's process whose drain has begun
	notes          []string        // for the operator
	history        routing.History // for the new process

	kept []*previousProcess // the previous processes that keep running, the oldest first
}

// AttachSockets returns the sockets through which the new process reaches the previous processes that keep running.
func (a *Attempt) AttachSockets() (all []*handover.AttachSocket) {
	for _, p := range a.kept {
		all = append(all, p.AttachSocket)
	}
	return all
}

// allowDrain notes that the upgrade drains some clients, or fails unless the operator has allowed that.
func (a *Attempt) allowDrain(clients string) error {
	if a.mode == status.UpgradeKeepingClients {
		return fmt.Errorf("%w %s; to allow that, run sluice upgrade --keep-clients=false", errWouldDrain, clients)
	}
	a.drainsAnyone = true
	a.notes = append(a.notes, "the upgrade drains "+clients)
	return nil
}

// AcceptsClients is the prefix of Coordinator.Run's first line if the new process has taken over the ports.
const AcceptsClients = "the new version accepts clients"

// Errors that prevent an upgrade.
var (
	ErrNoNext    = errors.New("this node does not support in-place upgrades")
	errUpgrading = errors.New("an upgrade or a shutdown is already in progress")

	errTooOld     = errors.New("the installed version is too old to take over; see the upgrade notes for the oldest supported version")
	errWouldDrain = errors.New("the upgrade would drain")
)

// Run starts the new version by calling Options.Next, and describes the outcome. On success, it closes
// the channel that Done returns, and the node's owner must retire or drain this process. On failure,
// this process keeps serving. timeout is how long the caller waits, or 0.
func (c *Coordinator) Run(ctx context.Context, mode status.UpgradeMode, timeout time.Duration) (lines []string, err error) {
	attempt := &Attempt{coordinator: c, mode: mode, timeout: timeout}
	err = c.runAttempt(ctx, attempt)
	switch {
	case err != nil && attempt.drainedClients > 0:
		return nil, fmt.Errorf("%w; the process of an earlier upgrade, with %s, has been told to drain", err, formatClientCount(attempt.drainedClients))
	case err != nil:
		return nil, err
	}
	return append([]string{attempt.describeOutcome(c.life.Phase().Replaced())}, attempt.notes...), nil
}

// describeOutcome summarizes a successful upgrade. replaced means that the new process has taken over the ports.
func (a *Attempt) describeOutcome(replaced bool) string {
	keepsServing := a.canKeepClients && a.mode != status.UpgradeWithDrain
	switch {
	case keepsServing && a.drainsAnyone:
		return AcceptsClients + "; the upgrade disconnects the clients that it cannot keep"
	case keepsServing:
		return AcceptsClients + "; existing clients stay connected"
	case replaced:
		return AcceptsClients + "; the previous version drains in the background"
	}
	return "the new version cannot run beside the running one (see the log); logins wait until the node has drained"
}

func (c *Coordinator) runAttempt(ctx context.Context, attempt *Attempt) error {
	if c.startNext == nil {
		return ErrNoNext
	}
	if !c.attemptMu.TryLock() {
		return errUpgrading
	}
	defer c.attemptMu.Unlock()
	if c.life.Phase().Leaving() || c.untilCancelled.Err() != nil {
		return errUpgrading
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(c.untilCancelled, cancel)()
	c.reloads.Store(0)
	err := c.startNext(ctx, attempt)
	switch {
	case err == nil:
		c.status.FailedUpgrade.Store(nil)
		c.life.Enter(lifecycle.Stopping) // has no effect if a new process has replaced this one
		close(c.done)
	case errors.Is(err, errWouldDrain):
		c.log.Warn("upgrade refused", "why", err)
	case ctx.Err() != nil:
		c.log.Info("upgrade cancelled before the new binary responded")
	default:
		c.status.FailedUpgrade.Store(&status.FailedUpgrade{At: time.Now(), Reason: err.Error()})
		c.log.Error("upgrade aborted: the new binary cannot take over; the current version keeps running", "err", err)
	}
	return err
}

// Done returns a channel that is closed when this process must hand over
// to the new version.
func (c *Coordinator) Done() <-chan struct{} { return c.done }

// Cancel cancels any running upgrade, waits for it to return, and prevents new ones. An
// upgrade that is nearly complete may still succeed. The result reports whether one has succeeded.
func (c *Coordinator) Cancel() (upgraded bool) {
	c.cancel()
	c.attemptMu.Lock()
	defer c.attemptMu.Unlock()
	select {
	case <-c.done:
		return true
	default:
		return false
	}
}
