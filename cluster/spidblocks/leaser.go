// Package spidblocks leases the blocks of numbers from which a process gives its clients an alias for @@SPID. It
// works in the background, ahead of need. See DESIGN.md.
package spidblocks

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"time"

	"sluice.internal/sluice.git/actors/session/spidalias"
	"sluice.internal/sluice.git/cluster/fleet"
	"sluice.internal/sluice.git/limits"
)

// Topic is the topic of the call between processes. Register is the name of the value in Redis.
const (
	Topic    = "spids.v1"
	Register = "spids"
)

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
	Store   fleet.Register // nil on a standalone node
	CallAll func(ctx context.Context, topic string, payload []byte) []fleet.Result
	Log     *slog.Logger

	others others
}

// Serve handles Topic. It records the caller's holdings before it reads its own, so that one of two concurrent
// claims sees the other.
func (l *Leaser) Serve(_ context.Context, _ string, payload []byte) ([]byte, error) {
	var theirs announcement
	if err := json.Unmarshal(payload, &theirs); err != nil {
		return nil, err
	}
	if theirs.Process != l.Self {
		l.record(theirs.Process, theirs.Holdings)
	}
	return json.Marshal(announcement{l.Self, l.Pool.Holdings()})
}

// record stores the holdings of another process. It returns false if too many processes are known.
func (l *Leaser) record(p limits.Process, h spidalias.Holdings) bool {
	l.Pool.LearnStorers(&h)
	return l.others.record(p, h, time.Now())
}

// Run leases blocks until ctx ends.
func (l *Leaser) Run(ctx context.Context) {
	pause, warned := minPause, false
	for {
		unknown := l.round(ctx)
		short := l.Pool.Short()
		if short && pause == maxPause && !warned && ctx.Err() == nil {
			warned = true
			l.Log.Warn("few aliases for @@SPID are left; without one, a client that fetches @@SPID is pinned", "unknown_nodes", unknown)
		}
		settled := unknown == "" && !short
		if settled {
			pause, warned = minPause, false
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
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-ctx.Done():
	case <-timer.C:
	case <-wake:
	}
	return ctx.Err() == nil
}

// round announces the holdings of this process, and leases the blocks that it lacks. It describes the processes whose
// holdings are unknown. If there are any, it has leased nothing.
func (l *Leaser) round(ctx context.Context) (unknown string) {
	l.Pool.Claim(l.others.taken())
	own := l.Pool.Holdings()
	stored := l.store(ctx, own)
	for process, h := range stored {
		if process != l.Self {
			l.record(process, h)
		}
	}
	payload, _ := json.Marshal(announcement{l.Self, own}) // encoding plain values cannot fail
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	var silent []fleet.Result
	for _, r := range l.CallAll(ctx, Topic, payload) {
		if r.Self {
			continue
		}
		r.Err = l.receive(r)
		_, inStore := stored[r.Process]
		if older := l.others.listed(r.Process, errors.Is(r.Err, fleet.ErrOlderVersion), time.Now()); r.Err != nil && !older && !inStore {
			silent = append(silent, r)
		}
	}
	if len(silent) > 0 {
		l.Pool.Withdraw()
		return fleet.Failures(silent)
	}
	l.others.forgetDeparted(time.Now())
	taken, _ := l.others.taken()
	l.Pool.Confirm(taken)
	return ""
}

// receive records the reply of a process.
func (l *Leaser) receive(r fleet.Result) error {
	if r.Err != nil {
		return r.Err
	}
	var theirs announcement
	if err := json.Unmarshal(r.Reply, &theirs); err != nil {
		return err
	}
	if !l.record(r.Process, theirs.Holdings) {
		return errTooManyProcesses
	}
	if r.Node == l.Self.Name() { // the processes of a node share the blocks of passed clients
		return nil
	}
	if lost := l.Pool.Revoke(theirs.Held); lost > 0 {
		l.Log.Warn("clients have lost their aliases for @@SPID, because another node has leased the same numbers", "clients", lost, "other_node", r.Node)
	}
	return nil
}

// maxSwaps limits the attempts to write the register while other processes change it.
const maxSwaps = 8

// store writes the holdings of this process to Redis, and returns those of all processes. It returns nil after a
// failure, which the fleet's own use of Redis reports.
func (l *Leaser) store(ctx context.Context, own spidalias.Holdings) map[limits.Process]spidalias.Holdings {
	if l.Store == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	for range maxSwaps {
		old, err := l.Store.Load(ctx)
		if err != nil {
			return nil
		}
		var all map[limits.Process]spidalias.Holdings
		if json.Unmarshal(old, &all) != nil || all == nil { // every process writes its entry again
			all = map[limits.Process]spidalias.Holdings{}
		}
		before := len(all)
		l.others.removeDeparted(all, time.Now())
		if entry, ok := all[l.Self]; ok && entry == own && len(all) == before {
			return all
		}
		all[l.Self] = own
		next, _ := json.Marshal(all) // encoding plain values cannot fail
		if swapped, err := l.Store.Swap(ctx, old, next); err != nil {
			return nil
		} else if swapped {
			return all
		}
	}
	return nil
}
