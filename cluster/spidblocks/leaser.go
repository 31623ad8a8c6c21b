// Package spidblocks leases the blocks of numbers from which a process gives its clients an alias for @@SPID. It
// works in the background, ahead of need. See DESIGN.md.
package spidblocks

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/actors/session/spidalias"
	"sluice.internal/sluice.git/cluster/fleet"
	"sluice.internal/sluice.git/limits"
)

// Topic is the topic of the call between processes.
const Topic = "spids.v1"

const (
	// interval is the time between rounds while the pool has enough numbers.
	interval = 30 * time.Second
	// The pause after a round doubles between these limits while the rounds fail.
	minPause, maxPause = 50 * time.Millisecond, 2 * time.Second
	// stepTimeout limits the wait for Redis, and the wait for the other processes.
	stepTimeout = 2 * time.Second
)

// announcement is the request and the reply of a call.
type announcement struct {
	Process limits.Process `json:"process"`
	spidalias.Holdings
}

// Leaser keeps a pool supplied with blocks.
type Leaser struct {
	Pool    *spidalias.Pool
	Self    limits.Process
	Store   *Store     // nil on a standalone node
	Clients func() int // returns the number of the process's client connections
	CallAll fleet.CallFunc
	Log     *slog.Logger

	others others
	scarce atomic.Bool
}

// Shortage reports whether the pool has been unable to lease the numbers that it needs.
func (l *Leaser) Shortage() bool { return l.scarce.Load() }

// Serve handles Topic. It records the caller's holdings before it reads its own, so that one of two concurrent
// claims sees the other.
func (l *Leaser) Serve(_ context.Context, theirs announcement) (announcement, error) {
	if theirs.Process != l.Self {
		l.record(theirs.Process, theirs.Holdings)
	}
	return announcement{l.Self, l.Pool.Holdings()}, nil
}

// record stores the holdings of another process. It returns false if too many processes are known.
func (l *Leaser) record(p limits.Process, h spidalias.Holdings) bool {
	l.Pool.LearnStorers(&h)
	changed, ok := l.others.record(p, h, time.Now())
	if changed && h.Retired && p.Name() == l.Self.Name() { // it has left numbers to this process
		l.Pool.Wake()
	}
	return ok
}

// Run leases blocks until ctx ends.
func (l *Leaser) Run(ctx context.Context) {
	for pause := minPause; ; {
		unknown := l.round(ctx)
		scarce := l.Pool.Scarce() && pause == maxPause && ctx.Err() == nil
		if known := l.scarce.Swap(scarce); scarce && !known {
			l.Log.Warn("few aliases for @@SPID are left; without one, a client that fetches @@SPID is pinned", "unknown_nodes", unknown)
		}
		settled := unknown == "" && !l.Pool.Short()
		if settled {
			pause = minPause
		}
		if !sleep(ctx, pause, nil) || settled && !sleep(ctx, interval, l.Pool.Wakes()) {
			return
		}
		if !settled {
			pause = min(2*pause, maxPause)
		}
	}
}

// sleep returns false if ctx has ended.
func sleep(ctx context.Context, d time.Duration, wake <-chan struct{}) bool {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	case <-wake:
	}
	return ctx.Err() == nil
}

// round announces the holdings of this process, and leases the blocks that it lacks. It describes the processes whose
// holdings are unknown. If there are any, it has leased nothing.
func (l *Leaser) round(ctx context.Context) (unknown string) {
	if l.Pool.Retired() {
		l.Pool.Retire(l.Clients())
	}
	l.Pool.Claim(l.others.seenBy(l.Self))
	own := l.Pool.Holdings()
	stored := l.store(ctx, own)
	for process, h := range stored {
		if process != l.Self {
			l.record(process, h)
		}
	}
	results := l.call(ctx, own)
	var silent []fleet.Result
	for _, r := range results {
		if r.Self {
			continue
		}
		r.Err = l.receive(r)
		l.others.listed(r.Process, time.Now())
		if _, inStore := stored[r.Process]; r.Err != nil && !inStore {
			silent = append(silent, r)
		}
	}
	if len(silent) > 0 {
		l.Pool.Withdraw()
		return fleet.Failures(silent)
	}
	l.others.noteAbsent(results, time.Now())
	l.Pool.Confirm(l.others.seenBy(l.Self))
	return ""
}

// call sends the holdings of this process to all processes.
func (l *Leaser) call(ctx context.Context, own spidalias.Holdings) []fleet.Result {
	return l.CallAll.JSON(ctx, stepTimeout, Topic, announcement{l.Self, own})
}

// Retire hands the lease over, once an upgrade has replaced this process and it accepts no more clients.
func (l *Leaser) Retire() {
	l.Pool.Retire(l.Clients())
	l.Pool.Wake()
}

// Leave announces what a retired process still uses, because it may end before its next round. Leave waits for at most
// stepTimeout.
func (l *Leaser) Leave(ctx context.Context) {
	l.Pool.Retire(l.Clients())
	own := l.Pool.Holdings()
	var storing sync.WaitGroup
	storing.Go(func() { l.store(ctx, own) })
	l.call(ctx, own)
	storing.Wait()
}

// receive records the reply of a process.
func (l *Leaser) receive(r fleet.Result) error {
	var theirs announcement
	if err := r.Decode(&theirs); err != nil {
		return err
	}
	if !l.record(r.Process, theirs.Holdings) {
		return errTooManyProcesses
	}
	if r.Node == l.Self.Name() { // the processes of a node share the blocks of passed clients
		return nil
	}
	if lost := l.Pool.Revoke(theirs.Held()); lost > 0 {
		l.Log.Warn("clients have lost their aliases for @@SPID, because another node has leased the same numbers", "clients", lost, "other_node", r.Node)
	}
	return nil
}
