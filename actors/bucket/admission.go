package bucket

import "sluice.internal/sluice.git/internal/wait"

// This file is the admission rule. The code that serves requests and the code that explains their waits
// both ask it, so they cannot disagree. A new reason to wait is a row in package wait and one case here:
//
//   - in haltedBy, if it stops the whole bucket;
//   - in blockedBy, if it keeps a request from any connection, even an idle one;
//   - in loginBlockedBy, if it only keeps a request from opening a connection.
//
// The rule applies to logins too, but not to a client that has its connection already, as in a transaction, or resumes it.
//
// The first case that applies is reported. The cases run for each waiter at each release, so they must be
// cheap and must not allocate. Waiters are tried again at each release and each tick. A reason that ends at
// a known time can also start a timer in scheduleNextLogin.

// obstacle is a rule that makes a request wait. The zero value means that none does.
type obstacle struct {
	reason wait.Reason
	// values returns the arguments of the reason's Format, if it has any. It is called only for an explanation.
	// It must not capture variables, because that would allocate.
	values func(*state, *Request) []any
	// shared means that the rule describes the bucket, and not only this request.
	shared bool
	// withholds means that the rule keeps the last free connections for other requests. It is not the
	// cause of a wait while no connection is free.
	withholds bool
}

func (o obstacle) blocks() bool { return o.reason != "" }

// haltedBy returns why the bucket serves no waiter and opens no connection, or "".
func (s *state) haltedBy() wait.Reason {
	switch {
	case s.paused:
		return wait.BucketPaused
	case s.conns.recovering():
		return wait.BucketRestarting
	case s.closed:
		return wait.BucketRemoved
	}
	return ""
}

func (s *state) halted() bool { return s.haltedBy() != "" }

// undisturbed reports whether the bucket is running, and no request waits. Only then may it do optional work.
func (s *state) undisturbed() bool { return s.queue.waiting == 0 && !s.halted() }

// blockedBy returns the rule that keeps r from having a connection now. It uses the results of the last
// reviewPins and countCodeLoad.
func (s *state) blockedBy(r *Request) obstacle {
	switch halt, code := s.haltedBy(), s.room.load.Blocks(&r.Code); {
	case halt != "" && !s.servedDuringPause(r):
		return obstacle{reason: halt, shared: true}
	case s.atShare(r.tenant):
		return obstacle{reason: wait.TenantLimit, values: func(s *state, r *Request) []any {
			return []any{r.tenant.Name, s.share(r.tenant)}
		}}
	case s.atShare(r.user):
		return obstacle{reason: wait.UserLimit, values: func(s *state, r *Request) []any {
			return []any{r.user.Name, s.share(r.user)}
		}}
	case code != "":
		return obstacle{reason: code, withholds: code != wait.CodeShare}
	case r.Pins && (s.pins.full || s.onlyReserveLeft()):
		return obstacle{reason: wait.PinMargin, values: freeConnections, withholds: true}
	case s.blockedByBackgroundSlot(r):
		return obstacle{reason: wait.PoolFull, shared: true, withholds: true}
	case s.blockedByReserve(r):
		return obstacle{reason: wait.Reserve, values: freeConnections, shared: true, withholds: true}
	}
	return obstacle{}
}

func freeConnections(s *state, _ *Request) []any { return []any{s.headroom()} }

// loginBlockedBy returns the rule that keeps the bucket from opening a connection for r, even if there is a slot and
// the login rate allows it. A session with a dedicated lease opens its own connection.
func (s *state) loginBlockedBy(r *Request) obstacle {
	switch {
	case r.Dedicated:
	case s.reach.atLoginLimit(s.settings.MaxParallelLogins):
		return obstacle{reason: wait.LoginLimit, values: func(s *state, _ *Request) []any {
			return []any{s.reach.pendingLogins}
		}}
	case !s.reach.mayAttempt(r, s.settings.MaxParallelLogins, s.now):
		return obstacle{reason: wait.Preparing} // whyWaits names the outage
	case s.awaitsOpenConnection(r):
		return obstacle{reason: wait.TicketExpired}
	case !s.maySendPassword(r):
		if s.lockout.Restricts() {
			return obstacle{reason: wait.PasswordRefused}
		}
		return obstacle{reason: wait.Preparing}
	case s.awaitsCatalogConn(r):
		return obstacle{reason: wait.Preparing}
	}
	return obstacle{}
}

func (s *state) mayOpen(r *Request) bool { return !s.loginBlockedBy(r).blocks() }

// whyWaits returns the obstacle to report for a waiter. There is none if r only waits for a connection to be
// released or opened. An outage goes before the rules of blockedBy, because r would wait without them too.
func (s *state) whyWaits(r *Request) obstacle {
	if halt := s.haltedBy(); halt != "" {
		return obstacle{reason: halt, shared: true}
	}
	if err := s.reach.outageFor(r); err != nil && s.limit() > 0 { // a node without slots cannot see an outage end
		return s.outage(err)
	}
	if o := s.blockedBy(r); !o.withholds || s.headroom() > 0 {
		return o
	}
	return obstacle{}
}

// outage classifies a result of reachability.outageFor.
func (s *state) outage(err error) obstacle {
	cause := func(s *state, r *Request) []any { return []any{s.reach.outageFor(r)} }
	switch {
	case s.reach.serverBreaker.failures > 0:
		return obstacle{reason: wait.ServerUnreachable, shared: true, values: func(s *state, r *Request) []any {
			return []any{underlyingError(s.reach.outageFor(r))}
		}}
	case isServerFull(err):
		return obstacle{reason: wait.ServerFull, values: cause}
	case isUnknownRefusal(err):
		return obstacle{reason: wait.ServerError, values: cause}
	}
	return obstacle{reason: wait.DatabaseUnavailable, values: func(s *state, r *Request) []any {
		return []any{r.Key.Database, underlyingError(s.reach.outageFor(r))}
	}}
}

// shortage classifies a lack of free connections.
func (s *state) shortage() obstacle {
	switch {
	case s.limit() == 0:
		return obstacle{reason: wait.NoSlots, values: func(s *state, _ *Request) []any { return []any{s.settings.Limit} }}
	case s.shortOfDescriptors():
		return obstacle{reason: wait.OutOfFiles}
	case s.limit() < s.settings.Limit:
		return obstacle{reason: wait.NodeFull, values: func(s *state, _ *Request) []any {
			return []any{s.conns.open, s.settings.Limit}
		}}
	}
	return obstacle{reason: wait.PoolFull, values: func(s *state, _ *Request) []any { return []any{s.limit()} }}
}
