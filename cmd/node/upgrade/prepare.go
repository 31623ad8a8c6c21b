package upgrade

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/cluster/fleet"
	"sluice.internal/sluice.git/cluster/handover"
	"sluice.internal/sluice.git/cluster/handover/passing"
	"sluice.internal/sluice.git/internal/plural"
	"sluice.internal/sluice.git/limits"
	"sluice.internal/sluice.git/routing"
)

const (
	// stableCountTime is how long the number of clients in the previous processes must be unchanged before a
	// further upgrade stops waiting for them to leave.
	stableCountTime = 2 * time.Second
	// maxPreviousWait limits that wait, because clients may keep leaving slowly for hours. The limit
	// restarts whenever another full batch of clients has moved to this process, because a large node
	// needs longer to move them all.
	maxPreviousWait = 30 * time.Second
)

// errPreviousStillRunning fails an upgrade. An upgrade never kills a previous process instead, because that process
// may be the main process, or may relay TLS.
var errPreviousStillRunning = errors.New("the process of the previous upgrade has not ended; run sluice upgrade --keep-clients later. If that process hangs, restart the node, which disconnects its clients")

// Prepare drains the previous processes that cannot run concurrently with a new process of the given layout.
// Call it only once the new binary has passed its checks.
func (a *Attempt) Prepare(ctx context.Context, next Layout) error {
	c := a.coordinator
	if next.Version <= handover.Version && !next.FollowsServerTLS {
		return errTooOld
	}
	if err := a.checkRedirects(ctx); err != nil {
		return err
	}
	previous := c.previousProcesses()
	if len(previous) > 0 && c.Layout().Conflict(next) == nil {
		if err := c.host.CheckNewPorts(next.Listen); err != nil {
			return err
		}
	}
	var drained int64
	a.kept = previous
	if room := a.roomForPrevious(next); len(previous) > room {
		if err := a.awaitStableClientCount(ctx, previous, room); err != nil {
			return err
		}
		a.kept, drained = chooseKept(previous, room)
	}
	if err := a.planDrain(next); err != nil {
		return err
	}
	if drained > 0 {
		if err := a.allowDrain(formatClientCount(drained) + " that an earlier upgrade left in the previous process"); err != nil {
			return err
		}
	}
	a.drainedClients = drained
	return a.drainPrevious(ctx, previous)
}

// checkRedirects notes the redirects that the upgrade causes, or fails if they need a confirmation.
func (a *Attempt) checkRedirects(ctx context.Context) error {
	redirects, history, err := a.coordinator.host.CheckFiles(ctx)
	a.history = history
	for _, line := range routing.DescribeRedirects("", redirects) {
		a.coordinator.log.Warn("upgrade redirects clients to another bucket's server", "redirect", line)
		a.notes = append(a.notes, "redirect: "+line)
	}
	return err
}

// roomForPrevious returns how many previous processes can keep running in addition to this one and the new one.
func (a *Attempt) roomForPrevious(next Layout) int {
	if a.mode == status.UpgradeWithDrain || a.coordinator.Layout().Conflict(next) != nil {
		return 0
	}
	return fleet.MaxPrevious - 1
}

// chooseKept selects the previous processes that keep running: at most room of those that have clients, preferring
// newer ones. drained is the number of clients in the others. previous and kept list the oldest process first.
func chooseKept(previous []*previousProcess, room int) (kept []*previousProcess, drained int64) {
	kept = slices.DeleteFunc(slices.Clone(previous), func(p *previousProcess) bool { return p.clients == 0 })
	for ; len(kept) > room; kept = kept[1:] {
		drained += kept[0].clients
	}
	return kept, drained
}

// drainPrevious drains the processes that the attempt does not keep, and waits until their slots are released.
func (a *Attempt) drainPrevious(ctx context.Context, previous []*previousProcess) error {
	c := a.coordinator
	ctx, cancel := context.WithTimeoutCause(ctx, c.config().ShutdownTimeout+StartTimeout, errPreviousStillRunning)
	defer cancel()
	var kept []limits.Process
	for _, p := range previous {
		if slices.Contains(a.kept, p) {
			kept = append(kept, p.sibling.Process)
		} else if !p.Ended() {
			c.log.Info("upgrade waits until the previous version has drained", "clients", p.clients)
			_ = p.Call(ctx, callDrain, drainRequest{Limit: a.timeout / 2}, nil) // the wait below reports a process that stays
		}
	}
	return c.fleet.AwaitSlotsReleased(ctx, kept...)
}

// planDrain decides whether this process's own clients must be drained.
func (a *Attempt) planDrain(next Layout) error {
	why := a.coordinator.Layout().Conflict(next)
	a.canKeepClients = why == nil
	if why == nil && a.mode == status.UpgradeWithDrain {
		why = errors.New("--drain is set")
	}
	if clients := a.coordinator.sessions.Metrics.Clients.Load(); why != nil && clients > 0 {
		return a.allowDrain(fmt.Sprintf("%s, because %v", formatClientCount(clients), why))
	}
	return nil
}

// awaitStableClientCount repeatedly counts the clients of each previous process. It returns when the upgrade would
// drain no client, when the total has been unchanged for stableCountTime, or at a time limit.
func (a *Attempt) awaitStableClientCount(ctx context.Context, previous []*previousProcess, room int) error {
	limit := maxPreviousWait
	if a.timeout > 0 { // a quarter of the timeout for this wait, half for the drain, and the rest for the start
		limit = min(limit, max(a.timeout/4, stableCountTime))
	}
	var last int64
	var batches uint64
	start := time.Now()
	for changed := start; time.Since(changed) < stableCountTime && time.Since(start) < limit; time.Sleep(pollInterval) {
		if now := a.coordinator.received.Passed.Load() / passing.MaxBatch; now > batches {
			batches = now
			start = time.Now()
		}
		total, err := countPreviousClients(ctx, previous)
		if _, drained := chooseKept(previous, room); err != nil || drained == 0 {
			return err
		}
		if total != last {
			last = total
			changed = time.Now()
		}
	}
	return nil
}

// countPreviousClients sets the field clients of each process, and returns the sum.
func countPreviousClients(ctx context.Context, previous []*previousProcess) (total int64, _ error) {
	ctx, cancel := context.WithTimeoutCause(ctx, maxPreviousWait, errPreviousStillRunning)
	defer cancel()
	for _, p := range previous {
		p.clients = 0
		if err := p.Call(ctx, callClients, nil, &p.clients); err != nil && !errors.Is(err, handover.ErrClosed) {
			return 0, err
		}
		total += p.clients
	}
	return total, nil
}

func formatClientCount(n int64) string { return plural.Count(n, "client") }
