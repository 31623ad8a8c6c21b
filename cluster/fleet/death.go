package fleet

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"sluice.internal/sluice.git/actors/keeper"
	"sluice.internal/sluice.git/internal/sleep"
	"sluice.internal/sluice.git/limits"
)

const (
	// socketCloseDelay is the maximum time until peers notice that an exited process's sockets have closed, on a
	// working network.
	socketCloseDelay      = time.Second
	deathReportRetryDelay = 500 * time.Millisecond
	deathReportTimeout    = time.Second // for one ledger call
)

// deathReporter ends the ledger sessions of dead processes. Only a node has askWitnesses and heartbeats.
type deathReporter struct {
	ledger       keeper.Ledger
	params       limits.Params
	log          *slog.Logger
	askWitnesses func()
	heartbeats   <-chan peerHeartbeats
}

// reportDeath is deathReporter.report for a caller that has no links to other nodes.
func reportDeath(ctx context.Context, l keeper.Ledger, r stateRecord, loan time.Duration, log *slog.Logger) error {
	return deathReporter{ledger: l, params: limits.Params{Loan: loan}, log: log}.report(ctx, r)
}

// reportDeath is deathReporter.report with the help of the witnesses.
func (f *Fleet) reportDeath(ctx context.Context, r stateRecord) error {
	heartbeats, unsubscribe := f.heartbeats.subscribe()
	defer unsubscribe()
	return deathReporter{f.ledger, f.params, f.log, f.askWitnessesForHeartbeats, heartbeats}.report(ctx, r)
}

// report releases a dead process's slots by ending its ledger sessions. It first waits until that
// is safe: the slots that the process lent to other nodes have expired, the process has fully exited,
// and the servers have dropped its connections. Meanwhile it watches the sessions from another boot, and
// spares those whose process still runs. It retries until it succeeds or ctx ends.
func (d deathReporter) report(ctx context.Context, r stateRecord) error {
	now := monotonic()
	r = r.inThisBoot(now, d.params)
	wait := socketCloseDelay + max(r.LentUntil-now, 0)
	closes := orphans{since: now, keepAlive: r.KeepAlive, dropAfter: orphanTimeout()}
	mayBeOpen := r.KeepAlive > 0
	watch := newSessionWatch(r.Watch)
	for pause := wait; ; pause = deathReportRetryDelay {
		var err error
		if r.Sessions, err = d.watchFor(ctx, pause, watch, r.Sessions); err != nil || len(r.Sessions) == 0 {
			return err
		}
		if !watch.finished() {
			continue
		}
		if r.PID != 0 && r.Started == startedAt(r.PID) && r.Started != 0 {
			continue // the process is still exiting
		}
		if mayBeOpen { // reading the socket table is expensive, so stop once the connections have ended
			all, unheard, err := unended(r.Ports)
			if err == nil && closes.pending(all, unheard, monotonic()) {
				continue
			}
			mayBeOpen = err != nil
		}
		if err := leaveAll(ctx, d.ledger, r.Sessions); err != nil {
			d.log.Debug("failed to report a dead process to the ledger", "err", err)
			continue
		}
		d.log.Info("reported this node's previous process to the ledger as dead", "pid", r.PID, "sessions", len(r.Sessions))
		return nil
	}
}

// watchFor waits for the given time, while it updates w from the ledger and the witnesses. It returns the
// sessions whose process is not known to run, and returns early if none is left.
func (d deathReporter) watchFor(ctx context.Context, wait time.Duration, w *sessionWatch, sessions []limits.Session) ([]limits.Session, error) {
	end := time.Now().Add(wait)
	for pause := time.Duration(0); ; {
		if w.hasSilent() {
			d.observe(ctx, w, pause)
			sessions = d.spareRunning(w, sessions)
		}
		left := time.Until(end)
		if len(sessions) == 0 || left <= 0 && pause > 0 {
			return sessions, nil
		}
		// Slow calls may have used up the time, but the watch advances only in the pauses between calls.
		pause = max(left, time.Millisecond)
		if w.hasSilent() && (left <= 0 || left > deathReportRetryDelay) {
			pause = deathReportRetryDelay
		}
		if !sleep.For(ctx, pause) {
			return nil, ctx.Err()
		}
	}
}

func (d deathReporter) observe(ctx context.Context, w *sessionWatch, pause time.Duration) {
	if d.askWitnesses != nil {
		d.askWitnesses()
	}
	ctx, cancel := context.WithTimeout(ctx, deathReportTimeout)
	defer cancel()
	list, err := d.ledger.Do(ctx, limits.List{Brief: true})
	if err != nil {
		d.log.Debug("failed to read the ledger sessions from another boot", "err", err)
		list = limits.Reply{}
	}
	w.recordList(list, pause)
	for range len(d.heartbeats) {
		w.recordHeartbeats(<-d.heartbeats)
	}
}

// spareRunning logs the sessions whose process is known to run, and returns the others.
func (d deathReporter) spareRunning(w *sessionWatch, sessions []limits.Session) []limits.Session {
	for _, s := range sessions {
		if w.isRunning(s) {
			d.log.Warn("state file belongs to a node that is still running; its ledger session is not ended", "session", s,
				"hint", "this machine has a copy of that node's disk; stop this node, empty limits.state_dir and set a unique proxy.instance_id")
		}
	}
	return slices.DeleteFunc(slices.Clone(sessions), w.isRunning)
}

var errReportRejected = errors.New("the ledger rejected the report")

func leaveAll(ctx context.Context, l keeper.Ledger, sessions []limits.Session) error {
	for _, s := range sessions {
		one, cancel := context.WithTimeout(ctx, deathReportTimeout)
		reply, err := l.Do(one, limits.Leave{Session: s})
		cancel()
		if err != nil {
			return err
		}
		if reply.Status != limits.OK {
			return fmt.Errorf("%w: %s", errReportRejected, reply.Status)
		}
	}
	return nil
}
