package bucket

import (
	"slices"
	"time"

	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/internal/wait"
)

// WaitReason returns why the request was in the queue, or "" if it never was. It may be called only
// after the reply.
func (r *Request) WaitReason() string { return r.waitReason.Text() }

// ExpiredInOutage reports whether the request was refused because its server or database was still
// unavailable at its deadline. It may be called only after the reply.
func (r *Request) ExpiredInOutage() bool { return r.expiredInOutage }

// recordOutageExpiry sets the result of ExpiredInOutage for a request that is refused with err.
func (s *state) recordOutageExpiry(r *Request, err error, now time.Time) {
	if r.expired(now) {
		o := s.reach.outcome(r, err, now)
		r.expiredInOutage = o == serverUnreachable || o == destinationUnavailable || o == keyRefused
	}
}

// recordWaitReason notes why r, which is in the queue or about to join it, cannot be served. It runs for every
// queued request, so it does not ask loginBlockedBy.
func (s *state) recordWaitReason(r *Request) {
	switch o := s.whyWaits(r); {
	case o.blocks():
		r.waitReason = o.reason
	case s.headroom() <= 0:
		r.waitReason = s.shortage().reason
	case r.waitReason == "":
		r.waitReason = wait.Preparing
	}
	r.heldReason = s.heldReason(r)
}

// ownObstacle returns why r would wait even if the bucket could serve other requests.
func (s *state) ownObstacle(r *Request) obstacle {
	if r.heldReason != "" {
		return obstacle{reason: r.heldReason}
	}
	if o := s.whyWaits(r); !o.shared {
		return o
	}
	return obstacle{}
}

// explainQueue returns the wait reason of the first waiter that has no ownObstacle, or else of the first waiter.
func (g *governor) explainQueue() wait.Explanation {
	s := g.state
	waiters := s.firstWaiters()
	if len(waiters) == 0 {
		return wait.Explanation{}
	}
	i := slices.IndexFunc(waiters, func(r *Request) bool { return !s.ownObstacle(r).blocks() })
	if i < 0 {
		return g.explain(s.ownObstacle(waiters[0]), waiters[0])
	}
	r := waiters[i]
	switch o, login := s.whyWaits(r), s.loginBlockedBy(r); {
	case o.blocks():
		return g.explain(o, r)
	case s.limit() > 0 && login.blocks() && login.reason != wait.Preparing:
		return g.explain(login, r)
	case s.conns.open >= s.limit() || s.onlyBackgroundSlotLeft():
		return g.explain(s.shortage(), r)
	}
	return wait.Preparing.Explain()
}

// explain formats an obstacle of r.
func (g *governor) explain(o obstacle, r *Request) wait.Explanation {
	var values []any
	if o.values != nil {
		values = o.values(g.state, r)
	}
	why := o.reason.Explain(values...)
	if problem := g.fleetProblem(o.reason); problem != "" {
		why.Text += ": " + problem
	}
	if o.reason == wait.PoolFull && g.state.backgroundSlots() > 0 {
		why.Text += ", including one that is reserved (inspect_transactions)"
	}
	return why
}

// fleetProblem returns why the ledger cannot grant this node more slots, if a request waits for those, or "".
func (g *governor) fleetProblem(why wait.Reason) string {
	if g.cfg.Why == nil || why != wait.NoSlots && why != wait.NodeFull {
		return ""
	}
	return g.cfg.Why()
}

// fleetProblemRemedy replaces the advice to raise max_connections, because a new limit takes effect only through the ledger.
const fleetProblemRemedy = "Retry later. Check that Redis is running, and that this node can reach it."

// timeoutError returns the error for a request that has reached its deadline in the queue.
func (g *governor) timeoutError(r *Request) *refusal.Error {
	s := g.state
	o := s.ownObstacle(r)
	lacksFiles := s.conns.open >= s.limit() && s.shortOfDescriptors()
	lacksSlots := s.entitlement.governed && s.slots() < s.settings.Limit
	if !o.blocks() && (lacksFiles || lacksSlots) {
		o = s.shortage()
	}
	err := g.explain(o, r).Refusal(s.now.Sub(r.arrived)).At(g.cfg.Node, g.cfg.ID)
	if g.fleetProblem(o.reason) != "" {
		err.Remedy = fleetProblemRemedy
	}
	if r.expired(r.arrived) { // queuing is disabled
		err.Waited = 0
		if err.Cause == refusal.QueueTimeout {
			err.Cause = refusal.PoolExhausted
		}
	}
	return err
}
