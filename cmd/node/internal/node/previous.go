package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"sluice.internal/sluice.git/cmd/node/internal/admin/console"
	"sluice.internal/sluice.git/cmd/node/internal/cluster/fleet"
	"sluice.internal/sluice.git/cmd/node/internal/cluster/handover"
	"sluice.internal/sluice.git/cmd/node/internal/cluster/lifecycle"
	"sluice.internal/sluice.git/cmd/node/internal/platform/crashes"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/resident"
)

// This file has the code by which the serving process controls the previous processes. retire.go has the code that
// runs in a previous process.

const (
	// previousReloadTimeout is below the timeout of FLEET RELOAD.
	previousReloadTimeout = 45 * time.Second
	// previousMetricsTimeout is well below the usual timeout of a scrape.
	previousMetricsTimeout = 2 * time.Second
)

// previousProcess is an older process of the node, which may have ended.
type previousProcess struct {
	*handover.Connection
	sibling      fleet.Sibling
	processInfo  processInfo
	keepsClients bool  // Layout.KeepsClients of that process
	clients      int64 // its client count; only the running upgrade reads and writes this field
}

// processInfo identifies a process to operators. It is empty for versions before 0.12.0.
type processInfo struct {
	PID     int    `json:"pid"`
	Version string `json:"version"`
}

// previousProcesses returns the previous processes that are still running, the oldest first.
func (n *Node) previousProcesses() []*previousProcess {
	return slices.DeleteFunc(slices.Clone(n.upgrade.previous), (*previousProcess).Ended)
}

// forEachConcurrently calls f for all processes concurrently, and waits for the calls.
func forEachConcurrently(previous []*previousProcess, f func(i int, p *previousProcess)) {
	var calls sync.WaitGroup
	for i, p := range previous {
		calls.Go(func() { f(i, p) })
	}
	calls.Wait()
}

// attachPrevious connects this process to an older one. Call it for the oldest first.
func (n *Node) attachPrevious(p *previousProcess) {
	n.upgrade.previous = append(n.upgrade.previous, p)
	if !p.keepsClients {
		return
	}
	handover.Handle(p.Link, callCheckLogins, func(_ context.Context, logins []resident.Login) (any, error) {
		all := make([]resident.Verdict, len(logins))
		for i, login := range logins {
			all[i] = n.sessions.Judge(login)
		}
		return all, nil
	})
	n.metrics.Include(func() (samples string, err error) {
		ctx, cancel := context.WithTimeout(n.runCtx, previousMetricsTimeout)
		defer cancel()
		err = p.Call(ctx, callMetrics, nil, &samples)
		return samples, err
	})
}

// awaitPreviousEnd waits until a previous process has ended, and then releases its slots.
func (n *Node) awaitPreviousEnd(p *previousProcess) {
	var closedAtServers bool
	done, err := p.Await(n.runCtx, stepLeft, &closedAtServers)
	if n.runCtx.Err() != nil {
		return
	}
	if err == nil {
		n.log.Info("the previous version has ended")
		done(nil)
	} else {
		n.log.Warn("the previous process ended unexpectedly; any clients that it served or relayed are disconnected")
		n.crashes.Add(crashes.Crash{PID: p.processInfo.PID, Version: p.processInfo.Version, Noticed: time.Now().UTC()})
	}
	p.Close()
	n.fleet.SiblingEnded(n.config(), p.sibling.Process, closedAtServers)
}

// closePrevious ends this process's connections to the previous ones.
func closePrevious(previous []*previousProcess) {
	for _, p := range previous {
		p.Close()
		p.AttachSocket.Close()
		if p.Clients != nil {
			p.Clients.Close()
		}
	}
}

// reloadPrevious passes a reload on to the previous processes. before is the configuration that the reload
// has replaced.
func (n *Node) reloadPrevious(before *configs.Config, fallbacks int) ([]string, error) {
	if n.life.Phase() == lifecycle.Starting { // the old process is still the serving one
		return nil, nil
	}
	previous := n.previousProcesses()
	warnings, errs := make([][]string, len(previous)), make([]error, len(previous))
	forEachConcurrently(previous, func(i int, p *previousProcess) { warnings[i], errs[i] = n.reloadOnePrevious(p, before, fallbacks) })
	if err := errors.Join(errs...); err != nil {
		n.log.Error("previous process has not confirmed the reload", "err", err)
		return nil, fmt.Errorf("%w: %w", console.ErrPreviousNotReloaded, err)
	}
	return slices.Concat(warnings...), nil
}

func (n *Node) reloadOnePrevious(p *previousProcess, before *configs.Config, fallbacks int) (warnings []string, err error) {
	ctx, cancel := context.WithTimeout(n.runCtx, previousReloadTimeout)
	defer cancel()
	var outcome reloadOutcome
	if p.keepsClients {
		err = p.Call(ctx, callReload, fallbacks, &outcome)
	} else {
		err = console.ReloadPrevious(ctx, n.fleet, p.sibling.Process, before.Admin, fallbacks)
	}
	switch {
	case p.Ended():
		return nil, nil
	case outcome.Failure != "":
		return append(outcome.Warnings, describeFailedReload(outcome.Failure)), err
	}
	return outcome.Warnings, err
}

func describeFailedReload(failure string) string {
	return "the previous process cannot apply the configuration, and holds any clients whose routes differ: " + failure
}
