package upgrade

import (
	"context"
	"errors"
	"slices"
	"sync"

	"sluice.internal/sluice.git/cluster/handover"
	"sluice.internal/sluice.git/limits"
)

// A previous process has a link to each newer process of its node, and follows the serving one. The serving
// process checks the logins of the previous process's clients, takes over the clients that can be passed, and is
// the gateway to other nodes.

// successor is a newer process of the node.
type successor struct {
	*handover.Successor
	name     limits.Process
	followed chan struct{} // closed once this process has begun to follow the successor
}

func newSuccessor(s *handover.Successor, name limits.Process) *successor {
	return &successor{s, name, make(chan struct{})}
}

// successors are the newer processes of the node.
type successors struct {
	mu sync.Mutex
	// running lists the processes that have not ended, the oldest first. Those after serving belong to an
	// upgrade that may still fail.
	running []*successor
	serving *successor // never nil; it is not in running if the node has no serving process
}

func (l *successors) add(s *successor) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.running = append(l.running, s)
}

// current returns the serving process.
func (l *successors) current() *successor {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.serving
}

// find returns a running process, or nil.
func (l *successors) find(name limits.Process) *successor {
	l.mu.Lock()
	defer l.mu.Unlock()
	if i := slices.IndexFunc(l.running, func(s *successor) bool { return s.name == name }); i >= 0 {
		return l.running[i]
	}
	return nil
}

// promote makes s the serving process. It returns false unless s is running, and is newer than the current one.
func (l *successors) promote(s *successor) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if slices.Index(l.running, s) <= slices.Index(l.running, l.serving) {
		return false
	}
	l.serving = s
	return true
}

// remove forgets a process that has ended. If it was serving, replacement is the next newer process, or nil.
func (l *successors) remove(s *successor) (wasServing bool, replacement *successor) {
	l.mu.Lock()
	defer l.mu.Unlock()
	i := slices.Index(l.running, s)
	l.running = slices.Delete(l.running, i, i+1)
	if s != l.serving {
		return false, nil
	}
	if i < len(l.running) {
		replacement = l.running[i]
		l.serving = replacement
	}
	return true, replacement
}

// serveSuccessor answers the calls of a newer process.
func (r *retirement) serveSuccessor(s *successor) {
	c, l, samples := r.coordinator, s.Link, r.coordinator.metrics.SinceNow()
	handover.Handle(l, callMetrics, func(context.Context, any) (any, error) { return samples(), nil })
	handover.Handle(l, callClients, func(context.Context, any) (any, error) { return c.sessions.Metrics.Clients.Load(), nil })
	handover.Handle(l, callDrain, func(_ context.Context, o drainRequest) (any, error) {
		r.requestedDrain.Store(&o)
		return nil, nil
	})
	handover.Handle(l, callReload, func(ctx context.Context, fallbacks int) (any, error) {
		select {
		case <-s.followed: // before that, the clients would be checked against another process's configuration
			return r.follower.reload(ctx, fallbacks)
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	})
	handover.Handle(l, callClientsToDrain, func(ctx context.Context, name limits.Process) (any, error) {
		switch next := r.successors.find(name); {
		case c.life.Phase().Drains():
			return nil, nil
		case next == nil:
			return nil, errors.New("the new process has not attached to the previous one")
		default:
			return r.follower.clientsToDrain(ctx, next.Link)
		}
	})
	handover.Handle(l, callFollow, func(ctx context.Context, name limits.Process) (any, error) {
		if next := r.successors.find(name); r.successors.promote(next) {
			return r.follow(ctx, next), nil
		}
		return reloadOutcome{}, nil
	})
}

// follow applies the configuration of the process that has begun to serve, and makes it the gateway.
func (r *retirement) follow(ctx context.Context, s *successor) reloadOutcome {
	r.coordinator.unlessClosed(func() { r.coordinator.fleet.UseGateway(s.name) })
	r.follower.follow(s.Link)
	close(s.followed)
	outcome, _ := r.follower.reload(ctx, 0) // after an error, follower.run repeats the review
	return outcome
}

// acceptSuccessors connects this process to the new process of each later upgrade, until first.StopAccepting.
func (r *retirement) acceptSuccessors(first *handover.Successor) {
	c := r.coordinator
	for {
		next, name, err := first.Accept()
		if errors.Is(err, handover.ErrNoAttach) {
			return
		} else if err != nil {
			c.log.Warn("failed to connect to the new process of an upgrade", "err", err)
			continue
		}
		s := newSuccessor(next, limits.Process(name))
		attached := c.unlessClosed(func() {
			c.fleet.AddSuccessor(s.name, s.Link)
			r.serveSuccessor(s)
		})
		if !attached {
			s.Close()
			continue
		}
		r.successors.add(s)
		s.Serve()
		r.tasks.Go(func() {
			_ = s.Step(r.untilClosed, stepAttached, nil) // watchSuccessor notices if either process has ended
			r.watchSuccessor(s)
		})
	}
}

// watchSuccessor returns when s has ended, or when the node has closed and has sent stepLeft to s.
func (r *retirement) watchSuccessor(s *successor) {
	if done, err := s.Await(r.untilClosed, stepStopping, nil); err == nil {
		r.successorStopping.Store(true)
		done(nil)
	}
	select {
	case <-s.Done():
	case <-r.untilClosed.Done():
	}
	if !s.Ended() {
		_ = requestStep(s.Link, stepLeft, r.closedAtServers) // without this step, the other process assumes a crash
		s.Close()
		return
	}
	switch wasServing, replacement := r.successors.remove(s); {
	case replacement != nil: // if the replacement's upgrade is incomplete, that process exits too
		r.follow(r.untilClosed, replacement)
	case wasServing:
		r.orphaned.Store(true)
	}
	s.Close()
	r.coordinator.fleet.SiblingEnded(r.coordinator.config(), s.name, false)
}
