package upgrade

import (
	"context"
	"os"
	"slices"
	"strings"
	"sync"

	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/cluster/fleet"
	"sluice.internal/sluice.git/cluster/handover"
	"sluice.internal/sluice.git/cluster/lifecycle"
)

// This file is the old process's side of the steps. takeover.go is the new process's side.

// HandOver makes a new process serve the node's ports. This process stops accepting only after the
// new one has started to accept. On an error, the new process is killed and this one keeps
// serving.
func (a *Attempt) HandOver(ctx context.Context, next *handover.Successor) error {
	c := a.coordinator
	o := a.prepareOffer(next.Link)
	s := newSuccessor(next, o.Fleet.Successor)
	r := newRetirement(c, s)
	handover.Handle(next.Link, callAwaitSlots, func(ctx context.Context, _ any) (any, error) { return nil, c.fleet.AwaitSlotsReleased(ctx, s.name) })
	next.Serve()
	err := next.Step(ctx, stepPrepare, o)
	if err == nil && a.canKeepClients {
		r.follower = newFollower(c, next.Link)
		r.serveSuccessor(s)
		err = a.checkClientsToDrain(ctx, r.follower, s)
	}
	if err == nil {
		c.life.Enter(lifecycle.HandingOver) // from here on the console refuses to change the runtime state
		err = requestStep(next.Link, stepActivate, c.runtimeState())
	}
	if err != nil {
		err = next.Abort(err)
		c.life.Enter(lifecycle.Serving)
		c.fleet.SiblingEnded(c.config(), s.name, false)
		return err
	}
	c.retirement.Store(r)
	if a.canKeepClients && a.mode != status.UpgradeWithDrain {
		c.life.Enter(lifecycle.Previous)
	} else {
		c.life.Enter(lifecycle.Retiring)
	}
	r.awaitRequests = c.host.ReleasePorts()
	if err := requestStep(next.Link, stepPeers, c.fleet.ReleasePeers()); err != nil {
		c.log.Warn("the new version has not opened the ports for other nodes", "err", err)
	}
	if a.canKeepClients {
		a.followSuccessor(ctx, r, s)
	}
	c.log.Info("upgraded; the new version accepts clients", "pid", next.Process.Pid)
	return nil
}

// prepareOffer registers the new process with the fleet, and returns the message of stepPrepare.
func (a *Attempt) prepareOffer(l *handover.Link) offer {
	c := a.coordinator
	o := offer{Layout: c.Layout(), LastID: c.sessions.System.LastID(), State: c.runtimeState(), Routing: a.history}
	var earlier []fleet.Sibling
	for _, p := range a.kept {
		earlier = append(earlier, p.sibling)
		o.Programs = append(o.Programs, p.processInfo)
	}
	o.Programs = append(o.Programs, processInfo{os.Getpid(), c.status.Version})
	o.Fleet = c.fleet.Offer(c.config(), l, earlier)
	return o
}

// checkClientsToDrain calls allowDrain for the clients, in any process, that the new process's configuration would
// drain.
func (a *Attempt) checkClientsToDrain(ctx context.Context, f *follower, next *successor) error {
	if a.mode == status.UpgradeWithDrain { // Prepare has counted all clients
		return nil
	}
	groups, err := f.clientsToDrain(ctx, next.Link)
	if err != nil {
		return err
	}
	for _, p := range a.kept {
		var theirs []string
		if err := p.Call(ctx, callClientsToDrain, next.name, &theirs); err != nil && !p.Ended() {
			return err
		}
		groups = append(groups, theirs...)
	}
	if len(groups) == 0 {
		return nil
	}
	return a.allowDrain(strings.Join(groups, ", and "))
}

// followSuccessor makes this process and the previous ones apply the new process's configuration, and use it as their
// gateway. A previous process that misses the call switches by itself once this process has ended.
func (a *Attempt) followSuccessor(ctx context.Context, r *retirement, next *successor) {
	outcomes := make([]reloadOutcome, len(a.kept))
	var earlier sync.WaitGroup
	earlier.Go(func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), previousReloadTimeout)
		defer cancel()
		forEachConcurrently(a.kept, func(i int, p *previousProcess) {
			if err := p.Call(ctx, callFollow, next.name, &outcomes[i]); err != nil && !p.Ended() {
				r.coordinator.log.Error("previous process has not confirmed the reload", "err", err)
			}
		})
	})
	own := r.follow(ctx, next)
	earlier.Wait()
	for _, o := range slices.CompactFunc(append(outcomes, own), func(x, y reloadOutcome) bool { return x.Failure == y.Failure }) {
		if o.Failure != "" {
			a.notes = append(a.notes, describeFailedReload(o.Failure))
		}
	}
}
