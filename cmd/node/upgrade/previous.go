package upgrade

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"sluice.internal/sluice.git/actors/session/resident"
	"sluice.internal/sluice.git/admin/console"
	"sluice.internal/sluice.git/cluster/fleet"
	"sluice.internal/sluice.git/cluster/handover"
	"sluice.internal/sluice.git/cluster/lifecycle"
	"sluice.internal/sluice.git/internal/platform/crashes"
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
	sibling     fleet.Sibling
	processInfo processInfo
	clients     int64 // its client count; only the running upgrade reads and writes this field
}

// processInfo identifies a process to operators.
type processInfo struct {
	PID     int    `json:"pid"`
	Version string `json:"version"`
}

// previousProcesses returns the previous processes that are still running, the oldest first.
func (c *Coordinator) previousProcesses() []*previousProcess {
	return slices.DeleteFunc(slices.Clone(c.previous), (*previousProcess).Ended)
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
func (c *Coordinator) attachPrevious(p *previousProcess) {
	c.previous = append(c.previous, p)
	handover.Handle(p.Link, callCheckLogins, func(_ context.Context, logins []resident.Login) (any, error) {
		all := make([]resident.Verdict, len(logins))
		for i, login := range logins {
			all[i] = c.sessions.Judge(login)
		}
		return all, nil
	})
	c.metrics.Include(func() (samples string, err error) {
		ctx, cancel := context.WithTimeout(c.untilClosing, previousMetricsTimeout)
		defer cancel()
		err = p.Call(ctx, callMetrics, nil, &samples)
		return samples, err
	})
}

// awaitPreviousEnd waits until a previous process has ended, and then releases its slots.
func (c *Coordinator) awaitPreviousEnd(p *previousProcess) {
	var closedAtServers bool
	done, err := p.Await(c.untilClosing, stepLeft, &closedAtServers)
	if c.untilClosing.Err() != nil {
		return
	}
	if err == nil {
		c.log.Info("the previous version has ended")
		done(nil)
	} else {
		c.log.Warn("the previous process ended unexpectedly; any clients that it served or relayed are disconnected")
		c.status.Crashes.Add(crashes.Crash{PID: p.processInfo.PID, Version: p.processInfo.Version, Noticed: time.Now().UTC()})
	}
	p.Close()
	c.fleet.SiblingEnded(c.config(), p.sibling.Process, closedAtServers)
}

// AnnounceStop informs the previous processes that the node shuts down gracefully.
func (c *Coordinator) AnnounceStop() {
	forEachConcurrently(c.previousProcesses(), func(_ int, p *previousProcess) {
		_ = requestStep(p.Link, stepStopping, nil) // if this fails, the previous process still exits when this one does
	})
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

// ReloadPrevious passes a reload on to the previous processes.
func (c *Coordinator) ReloadPrevious(fallbacks int) ([]string, error) {
	if c.life.Phase() == lifecycle.Starting { // the old process is still the serving one
		return nil, nil
	}
	previous := c.previousProcesses()
	warnings, errs := make([][]string, len(previous)), make([]error, len(previous))
	forEachConcurrently(previous, func(i int, p *previousProcess) { warnings[i], errs[i] = c.reloadOnePrevious(p, fallbacks) })
	if err := errors.Join(errs...); err != nil {
		c.log.Error("previous process has not confirmed the reload", "err", err)
		return nil, fmt.Errorf("%w: %w", console.ErrPreviousNotReloaded, err)
	}
	return slices.Concat(warnings...), nil
}

func (c *Coordinator) reloadOnePrevious(p *previousProcess, fallbacks int) (warnings []string, err error) {
	ctx, cancel := context.WithTimeout(c.untilClosing, previousReloadTimeout)
	defer cancel()
	var outcome reloadOutcome
	err = p.Call(ctx, callReload, fallbacks, &outcome)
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
