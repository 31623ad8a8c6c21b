package bucket

import (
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

// recordWaitReason notes why r, which is in the queue or about to join it, cannot be served.
func (s *state) recordWaitReason(r *Request) {
	r.heldReason = ""
	switch code := s.room.blockingRule(r, s.headroom() > 0); {
	case s.paused:
		r.waitReason = wait.BucketPaused
	case s.reach.outageFor(r) != nil:
		r.waitReason = s.outageReason(r)
		if s.mayOpen(r) && !s.atTenantLimit(r) { // only the connections reserved for lookups can keep r from retrying the server
			r.heldReason = code
		}
	case s.atTenantLimit(r):
		r.waitReason = s.limitReason(r)
	case code != "":
		r.waitReason = code
		r.heldReason = code
	case s.headroom() <= 0:
		r.waitReason = s.shortageReason()
	case s.onlyReserveLeft():
		r.waitReason = wait.Reserve
	case s.blockedByPinMargin(r):
		r.waitReason = wait.PinMargin
	case r.waitReason == "":
		r.waitReason = wait.Preparing
	}
}

// outageReason classifies the outage that blocks r.
func (s *state) outageReason(r *Request) wait.Reason {
	switch {
	case s.reach.serverBreaker.failures > 0:
		return wait.ServerUnreachable
	case isServerFull(s.reach.outageFor(r)):
		return wait.ServerFull
	case isUnknownRefusal(s.reach.outageFor(r)):
		return wait.ServerError
	}
	return wait.DatabaseUnavailable
}

// limitReason returns which limit blocks a request for which atTenantLimit is true.
func (s *state) limitReason(r *Request) wait.Reason {
	if r.tenant.Most == 0 || r.tenant.busy < s.share(r.tenant) {
		return wait.UserLimit
	}
	return wait.TenantLimit
}

// shortageReason classifies a lack of free connections.
func (s *state) shortageReason() wait.Reason {
	switch {
	case s.limit() == 0:
		return wait.NoSlots
	case s.shortOfDescriptors():
		return wait.OutOfFiles
	case s.limit() < s.settings.Limit:
		return wait.NodeFull
	}
	return wait.PoolFull
}

// explainWaiter returns why r would wait even if a connection were free, or the zero value.
func (s *state) explainWaiter(r *Request) wait.Explanation {
	switch {
	case !s.paused && s.atTenantLimit(r):
		if s.limitReason(r) == wait.UserLimit {
			return wait.UserLimit.Explain(r.user.Name, s.share(r.user))
		}
		return wait.TenantLimit.Explain(r.tenant.Name, s.share(r.tenant))
	case r.heldReason != "":
		return r.heldReason.Explain()
	case !s.paused && s.blockedByPinMargin(r) && s.headroom() > 0:
		return wait.PinMargin.Explain(s.headroom())
	}
	return wait.Explanation{}
}

// explainQueue returns the wait reason of the requests for which explainWaiter has none.
func (g *governor) explainQueue() wait.Explanation {
	s := g.state
	head, full := s.queue.head, s.conns.open >= s.limit() || s.onlyBackgroundSlotLeft()
	switch {
	case s.queue.waiting == 0:
		return wait.Explanation{}
	case s.paused:
		return wait.BucketPaused.Explain()
	case s.conns.recovering():
		return wait.BucketRestarting.Explain()
	case s.closed:
		return wait.BucketRemoved.Explain()
	case s.limit() == 0:
		return g.explainSlotShortage()
	case s.reach.serverBreaker.failures > 0:
		return wait.ServerUnreachable.Explain(underlyingError(s.reach.serverBreaker.lastErr))
	case s.reach.atLoginLimit(s.settings.MaxParallelLogins):
		return wait.LoginLimit.Explain(s.reach.pendingLogins)
	case s.onlyReserveLeft() && s.headroom() > 0:
		return wait.Reserve.Explain(s.headroom())
	case head != nil && s.awaitsOpenConnection(head):
		return wait.TicketExpired.Explain()
	case head != nil && s.lockout.Restricts() && !s.maySendPassword(head):
		return wait.PasswordRefused.Explain()
	case full && s.shortOfDescriptors():
		return wait.OutOfFiles.Explain()
	case full && s.shortageReason() == wait.NodeFull:
		return g.explainSlotShortage()
	case full:
		why := wait.PoolFull.Explain(s.limit())
		if s.backgroundSlots() > 0 {
			why.Text += ", including one that is reserved (inspect_transactions)"
		}
		return why
	case head == nil || s.reach.outageFor(head) == nil:
		return wait.Preparing.Explain()
	case s.outageReason(head) == wait.ServerFull:
		return wait.ServerFull.Explain(s.reach.outageFor(head))
	case s.outageReason(head) == wait.ServerError:
		return wait.ServerError.Explain(s.reach.outageFor(head))
	}
	return wait.DatabaseUnavailable.Explain(head.Key.Database, underlyingError(s.reach.outageFor(head)))
}

// explainSlotShortage returns why a node with only part of the bucket's slots has no free connection.
func (g *governor) explainSlotShortage() wait.Explanation {
	s := g.state
	why := wait.NodeFull.Explain(s.conns.open, s.settings.Limit)
	if s.limit() == 0 {
		why = wait.NoSlots.Explain(s.settings.Limit)
	}
	if problem := g.fleetProblem(); problem != "" {
		why.Text += ": " + problem
	}
	return why
}

// fleetProblem returns why the ledger cannot grant this node more slots, or "".
func (g *governor) fleetProblem() string {
	if g.cfg.Why == nil {
		return ""
	}
	return g.cfg.Why()
}

// fleetProblemRemedy replaces the advice to raise max_connections, because a new limit takes effect only through the ledger.
const fleetProblemRemedy = "Retry later. Check that Redis is running, and that this node can reach it."

// timeoutError returns the error for a request that has reached its deadline in the queue.
func (g *governor) timeoutError(r *Request) *refusal.Error {
	s := g.state
	why := s.explainWaiter(r)
	if why.Reason == "" && s.conns.open >= s.limit() && s.shortOfDescriptors() {
		why = wait.OutOfFiles.Explain()
	}
	if why.Reason == "" && s.entitlement.governed && s.slots() < s.settings.Limit {
		why = g.explainSlotShortage()
	}
	err := why.Refusal(s.now.Sub(r.arrived)).At(g.cfg.Node, g.cfg.ID)
	if (why.Reason == wait.NoSlots || why.Reason == wait.NodeFull) && g.fleetProblem() != "" {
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
