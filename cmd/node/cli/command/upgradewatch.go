package command

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"syscall"
	"time"

	"sluice.internal/sluice.git/cmd/node/cli/adminclient"
	"sluice.internal/sluice.git/internal/platform/crashes"
	"sluice.internal/sluice.git/internal/sleep"
)

const (
	// readyPoll is the interval between health checks of a node that is being upgraded.
	readyPoll = 200 * time.Millisecond
	// healthTimeout limits each health check.
	healthTimeout = 3 * time.Second
)

var errNodeEnded = errors.New("the new version has ended, and the node's clients are disconnected; see the node's log")

// nodeSample is the part of /health that shows the progress of an upgrade.
type nodeSample struct {
	Started string          `json:"started"` // empty if the caller may see only the status
	Passed  uint64          `json:"passed_clients"`
	Crashes []crashes.Crash `json:"crashes"`

	err error // why the node has not responded
}

func sampleNode(ctx context.Context, client *adminclient.Client) (s nodeSample) {
	ctx, cancel := context.WithTimeout(ctx, healthTimeout)
	defer cancel()
	r, err := client.Health(ctx, "/health") // status 503 has a body too
	if json.Unmarshal(r.Body, &s) != nil {
		return nodeSample{err: err}
	}
	return s
}

// upgradeWatch decides from samples of /health whether an upgrade has succeeded.
type upgradeWatch struct {
	before nodeSample
	// quietPeriod is how long the watch continues after the last client has moved to the new process. If it is 0, the
	// watch ends as soon as the new process is ready.
	quietPeriod time.Duration
	// portsStayOpen means that the new process had the ports when the watch began. Otherwise they may close for a while.
	portsStayOpen bool

	last         nodeSample // the new process's latest sample
	lastProgress time.Time  // when the new process was first ready, or last received a client; zero until it is ready
}

func (w *upgradeWatch) isReady() bool { return !w.lastProgress.IsZero() }

// observe adds a sample, and the result of the readiness check before it.
func (w *upgradeWatch) observe(s nodeSample, ready bool, now time.Time) (done bool, _ error) {
	if w.quietPeriod > 0 {
		if err := w.checkForCrash(s); err != nil {
			return false, err
		}
	}
	isOld := s.Started == w.before.Started && s.Started != ""
	if s.err != nil || isOld {
		return false, nil
	}
	if !w.isReady() && ready || w.isReady() && s.Passed != w.last.Passed {
		w.lastProgress = now
	}
	w.last = s
	return w.isReady() && (now.Sub(w.lastProgress) >= w.quietPeriod || s.Started == ""), nil
}

// checkForCrash returns an error if s shows that a process has ended without shutting down.
func (w *upgradeWatch) checkForCrash(s nodeSample) error {
	for _, c := range s.Crashes {
		if w.before.err == nil && !slices.ContainsFunc(w.before.Crashes, c.Same) {
			return fmt.Errorf("%v crashed or was killed during the upgrade, and its clients are disconnected; see the node's log", c)
		}
	}
	switch refused := errors.Is(s.err, syscall.ECONNREFUSED); {
	case w.isReady() && (refused || s.err == nil && s.Started != w.last.Started):
		return errNodeEnded
	case w.portsStayOpen && refused:
		return fmt.Errorf("%w. If the upgrade has only changed the health port, use --health", errNodeEnded)
	}
	return nil
}

// run samples the node until the watch is done, or ctx ends after timeout. A timeout is not a failure if the new
// version is ready and still responds.
func (w *upgradeWatch) run(ctx context.Context, client *adminclient.Client, timeout time.Duration) error {
	var problem error
	for ctx.Err() == nil {
		var unready error
		if !w.isReady() {
			one, cancel := context.WithTimeout(ctx, healthTimeout)
			_, unready = client.Health(one, "/health/ready")
			cancel()
		}
		s := sampleNode(ctx, client)
		if done, err := w.observe(s, unready == nil, time.Now()); done || err != nil {
			return err
		}
		if ctx.Err() == nil {
			problem = cmp.Or(unready, s.err)
		}
		sleep.For(ctx, readyPoll)
	}
	switch {
	case !w.isReady():
		return fmt.Errorf("the new version is not ready after %v: %w", timeout, cmp.Or(problem, ctx.Err()))
	case problem != nil:
		return fmt.Errorf("the new version has stopped responding: %w", problem)
	case errors.Is(ctx.Err(), context.Canceled):
		return ctx.Err()
	}
	return nil
}
