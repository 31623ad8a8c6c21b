package fleet

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"sluice.internal/sluice.git/actors/keeper"
	"sluice.internal/sluice.git/cluster/handover"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/sleep"
	"sluice.internal/sluice.git/limits"
)

// This file releases the slots of a sibling (another process of this node) once it has ended. A process that an
// upgrade has replaced never does this, because it may not know all newer processes of the node.

// markUnreleased records that a process, or the sessions in a state file, may still hold slots. name is the process or
// the file's path.
func (o *overlap) markUnreleased(name string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.unreleased == nil {
		o.unreleased = map[string]chan struct{}{}
	}
	o.unreleased[name] = make(chan struct{})
}

func (o *overlap) markReleased(name string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if settled := o.unreleased[name]; settled != nil {
		close(settled)
		delete(o.unreleased, name)
	}
}

// pendingReleases returns a channel for each process or state file that may hold slots. The channel is closed when
// those slots are released.
func (o *overlap) pendingReleases() map[string]chan struct{} {
	o.mu.Lock()
	defer o.mu.Unlock()
	return maps.Clone(o.unreleased)
}

// AwaitSlotsReleased waits until no other process of this node runs or holds slots, apart from the given ones.
func (f *Fleet) AwaitSlotsReleased(ctx context.Context, except ...limits.Process) error {
	for name, settled := range f.overlap.pendingReleases() {
		if slices.Contains(except, limits.Process(name)) {
			continue
		}
		select {
		case <-settled:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}

// releaseOtherStateFiles releases, in the background, any slots that are still recorded in the node's other
// state files. An upgrade switches files, so slots remain there if the node crashed after an upgrade.
// AwaitSlotsReleased blocks until the work is done.
func (f *Fleet) releaseOtherStateFiles(cfg *configs.Config) {
	for _, path := range statePaths(cfg)[1:] {
		f.overlap.markUnreleased(path)
		f.releaseInBackground(path, func() { f.releaseStateFileSlots(path) })
	}
}

// SiblingEnded removes a sibling, and releases its slots in the background. Call it after the sibling has
// exited or closed all its sockets, and after closing the link. closedAtServers is true if the servers have
// confirmed that the sibling's connections are closed.
func (f *Fleet) SiblingEnded(cfg *configs.Config, p limits.Process, closedAtServers bool) {
	s := f.overlap.find(p)
	f.overlap.remove(s)
	f.sendPeersToKeeper()
	if f.life.Phase().Retired() {
		return
	}
	f.publishPrevious()
	f.releaseInBackground(string(p), func() {
		if f.standalone {
			f.reclaimSlots(p, stateRecord{Boot: bootID(), Ports: serverPorts(cfg), KeepAlive: cfg.Pool.ServerKeepAlive}, closedAtServers)
		} else {
			f.releaseStateFileSlots(s.StateFile)
		}
		f.redeclareLimits()
	})
}

func (f *Fleet) releaseInBackground(name string, release func()) {
	f.background.Go(func() {
		defer f.overlap.markReleased(name)
		release()
	})
}

// redeclareLimits sends the configured limits to the keeper again. This matters if a limit was edited
// before an upgrade: the ledger adopts the new value only once no session declares the old one.
func (f *Fleet) redeclareLimits() {
	f.declareMu.Lock()
	defer f.declareMu.Unlock()
	_ = f.keeper.Tell(keeper.Configure{Declared: f.declared})
}

// reclaimPoll is how often an in-memory ledger is checked while it recovers.
const reclaimPoll = 10 * time.Millisecond

// reclaimSlots takes back the slots of an ended sibling on a standalone node. It removes the sibling's sessions
// from the in-memory ledger, and returns when the ledger grants slots again.
//
// If the sibling hosted the ledger, the next oldest process now hosts an empty one. That ledger recovers like a
// Redis that has lost its data, and grants nothing until each session has reported its slots or is removed.
func (f *Fleet) reclaimSlots(ended limits.Process, r stateRecord, closedAtServers bool) {
	f.redeclareLimits() // makes the keeper call the ledger, and so notice if it is empty
	for ok := true; ok; ok = sleep.For(f.ctx, reclaimPoll) {
		list, err := f.ledger.Do(f.ctx, limits.List{})
		if f.life.Phase().Retired() { // the list may have newer processes that this one does not know
			return
		}
		if err != nil || list.Status != limits.OK {
			continue
		}
		r.Sessions = reclaimableSessions(list, ended, f.self, f.overlap.pendingReleases())
		switch {
		case len(r.Sessions) == 0 && list.Open:
			return
		case len(r.Sessions) == 0:
		case closedAtServers:
			_ = leaveAll(f.ctx, f.ledger, r.Sessions) // the next iteration checks the result
		default:
			closedAtServers = reportDeath(f.ctx, f.ledger, r, 0, f.log) == nil
		}
	}
}

// reclaimableSessions returns the ledger sessions of an ended process, and of any process whose slots are already
// released. A recovering ledger waits for the latter too, if a keeper has reported an outdated list of sessions.
func reclaimableSessions(list limits.Reply, ended, self limits.Process, unsettled map[string]chan struct{}) []limits.Session {
	return slices.DeleteFunc(append(slices.Collect(maps.Keys(list.Sessions)), list.Missing...), func(s limits.Session) bool {
		p := s.Process()
		return p == self || p != ended && unsettled[string(p)] != nil
	})
}

// memoryLedger returns the ledger of a node without Redis.
func memoryLedger(p *Predecessor) keeper.Ledger {
	if p == nil {
		return keeper.NewMemory()
	}
	return &inheritedLedger{p.olderSiblings(), keeper.NewMemory()}
}

// inheritedLedger forwards calls to the in-memory ledger of the node's oldest running process, so that all
// processes use the same one. Once this process is the oldest, it uses its own ledger, which starts empty.
type inheritedLedger struct {
	older []Sibling // the oldest first
	own   *keeper.Memory
}

// Do implements keeper.Ledger.
func (l *inheritedLedger) Do(ctx context.Context, op limits.Op) (reply limits.Reply, _ error) {
	for _, host := range l.older {
		if host.Link.Ended() {
			continue
		}
		request, err := limits.EncodeOp(op)
		if err != nil {
			return reply, err
		}
		switch err := host.Link.Call(ctx, kindLedger, json.RawMessage(request), &reply); {
		case err == nil:
			return reply, nil
		case !errors.Is(err, handover.ErrClosed):
			return reply, fmt.Errorf("ledger of the previous version: %w", err)
		}
	}
	return l.own.Do(ctx, op)
}

func (l *inheritedLedger) hasOlderHost() bool {
	return slices.ContainsFunc(l.older, func(s Sibling) bool { return !s.Link.Ended() })
}

var errLedgerMoving = errors.New("the ledger is passing to another process of the node")

// serveSiblingOp runs a newer process's call of the ledger.
//
// That process calls this one only after the older ones have ended, which this process may notice a moment later. A
// list from the ending host would show an open ledger. So reclaimSlots would stop too early, and the next ledger would
// wait for a session that no process removes.
func serveSiblingOp(ctx context.Context, ledger keeper.Ledger, op limits.Op) (limits.Reply, error) {
	_, lists := op.(limits.List)
	if inherited, ok := ledger.(*inheritedLedger); ok && lists && inherited.hasOlderHost() {
		return limits.Reply{}, errLedgerMoving
	}
	return ledger.Do(ctx, op)
}
