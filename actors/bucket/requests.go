package bucket

import (
	"errors"
	"time"

	"sluice.internal/sluice.git/actors/queue"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/internal/coderisk"
)

// errDuplicateRequest refuses a session that already has a request or a lease. A second
// request would hide the first and leak its slot.
var errDuplicateRequest = errors.New("bucket: the session already has a request or a connection")

// acquire serves, queues or refuses a new request.
func (s *state) acquire(r *Request, now time.Time) []effect {
	s.now = now
	switch {
	case s.closed:
		return []effect{doRefuse{r, errClosed}}
	case s.pending[r.Session] != nil || s.conns.leases[r.Session] != nil:
		return []effect{doRefuse{r, errDuplicateRequest}}
	case r.isOptional() && !s.hasBackgroundSlot():
		return []effect{doRefuse{r, ErrNotNow}}
	}
	s.chooseLoginDatabase(r)
	s.chooseLoginHost(r)
	s.reach.route(r)
	s.arrivals++
	r.order = s.arrivals
	replaces := r.Replaces != nil
	if replaces {
		r.takePlace(now)
	}
	s.accounts.lookUp(r)
	s.pending[r.Session] = r
	s.updateExpiry(r)
	if r.Trusted {
		r.unchecked = s.passwords.checkOwedBy(r.Session)
	}
	if out := s.answerLogin(r); out != nil {
		return out
	}
	if s.throttled(r, now) && !s.hasVerifiedLogin(r, now) {
		return s.refuse(r, errThrottled)
	}
	if s.lockout.Restricts() && s.lockedOut(r, s.conns.hasKey()) {
		return s.refuse(r, errLoginUnknown)
	}
	if r.IdleOnly {
		return s.serveIfIdle(r, now)
	}
	back := s.recallFor(r, now)
	if s.skipsQueue(r, now) {
		if out, ok := s.serve(r, now, false); ok {
			return join(back, out)
		}
	}
	if r.AtOnce {
		return append(back, s.refuse(r, ErrNotNow)...)
	}
	if r.Code.Level != coderisk.None {
		s.countCodeLoad()
		if s.room.blockingRule(r, s.headroom() > 0) != "" {
			r.deadline = later(r.deadline, r.arrived.Add(minCodeWait))
		}
	}
	if !replaces && s.wouldTimeOut(r) {
		return append(back, s.refuse(r, errWouldTimeOut)...)
	}
	// If most waiters are blocked by unread code, other requests ignore the queue's size limit. One database's unread
	// code could otherwise fill the queue for all.
	crowdedOut := r.Code.Level != coderisk.Unread && 2*s.room.overShare > s.queue.waiting
	out := append(back, s.enqueue(r, replaces || crowdedOut)...)
	return append(out, s.serveNext()...)
}

// skipsQueue reports whether a new request may be served without joining the queue, because that takes nothing from
// the waiters. It need not know every reason to wait: a request that joins the queue passes blocked waiters there.
func (s *state) skipsQueue(r *Request, now time.Time) bool {
	switch waiting := s.queue.waiting; {
	case waiting == 0:
	case !r.Pins && s.pins.full && waiting == len(s.queue.pinning): // the margin is kept for requests like r
	case r.Code.Level != coderisk.Unread && waiting == s.room.overShare: // all waiters are over the share of unread code
	case s.mayUseBackgroundSlot(r) && len(s.queue.background) == 0: // clients cannot use that slot
	case s.servedDuringPause(r):
	case s.reach.bypassesBreaker(r) && !s.queue.anyWaiter(func(w *Request) bool { return s.reach.outageFor(w) == nil }):
		// All waiters are connected clients of a misconfigured server.
	default: // the waiters cannot use r's idle connection, and do not need its slot while one is free
		behindOwnTenant := r.hasConnectionLimit() && r.tenant.queued > 0
		return s.conns.open < s.limit() && s.hasIdleFor(r, now) && !behindOwnTenant
	}
	return true
}

func (s *state) hasIdleFor(r *Request, now time.Time) bool {
	if r.Dedicated || r.Background {
		return false
	}
	in := s.conns.idle.stack(&r.Key)
	return in != nil && len(in.conns) > 0 && !s.blockedByReservation(in, r) && s.hasVerifiedLogin(r, now)
}

// blockedByReservation reports whether r must wait because the idle connections with its
// key are kept for other tenants.
func (s *state) blockedByReservation(in *idleStack, r *Request) bool {
	return s.conns.open >= s.limit() && s.conns.idle.reservedForOthers(in, r.tenant)
}

// serve gives r an idle connection, or starts to open one. It may also answer a login from the
// cache, or refuse a throttled login. ok is false if r has to wait.
//
// If all slots are taken, r gets the slot of a spare or of the least needed idle connection.
// Such replacements are rate limited, except for background requests and requests chosen from the
// queue.
func (s *state) serve(r *Request, now time.Time, chosen bool) (out []effect, ok bool) {
	s.updateCatalogProtection(r)
	if r.Pins && !chosen {
		s.reviewPins(r)
	}
	if r.Code.Level != coderisk.None && !chosen {
		s.countCodeLoad()
	}
	if s.blockedBy(r).blocks() {
		return nil, false
	}
	if out := s.replyFromCache(r, now); out != nil { // the same login may have succeeded while r waited
		return out, true
	}
	if c := s.takePrepared(r, now); c != nil {
		return s.grant(r, c, true), true
	}
	if s.hasIdleFor(r, now) {
		return s.grant(r, s.conns.idle.takeFor(r), true), true
	}
	if in := s.idleForBackground(r); in != nil {
		return s.grant(r, s.conns.idle.takeFrom(in, r), true), true
	}
	if s.throttled(r, now) {
		return s.refuse(r, errThrottled), true
	}
	may := s.mayOpen(r) && !s.rateLimited()
	if !may || s.conns.open >= s.limit() {
		if other := s.idleEquivalent(r, now); other != nil {
			return s.grant(r, s.conns.idle.takeFrom(other, r), true), true
		}
	}
	if !may {
		return nil, false
	}
	if s.conns.open <= s.limit() && s.checksInPlace(r) {
		return s.replaceOwnIdle(r), true
	}
	ignoresPace := chosen || r.Background
	if s.conns.open < s.limit() || s.hasSlotForLogin() && (ignoresPace || s.mayReplace(r, nil)) {
		s.recordLoginStart(r, now)
		s.accounts.chargeInAdvance(r, now)
		return s.openFor(r), true
	}
	return nil, false
}

// useSlot starts a dial for r, or grants it a dedicated lease, in a slot that is already taken.
func (s *state) useSlot(r *Request) []effect {
	if r.Dedicated {
		return s.grant(r, nil, false)
	}
	id, c := s.credentials(r)
	r.Digest, r.Credential = id.Digest, c
	s.reach.route(r) // r's database may have moved while r waited
	return s.dialFor(r)
}

func (s *state) grant(r *Request, c *backend.Conn, warm bool) []effect {
	s.accounts.chargeInAdvance(r, s.now)
	l := s.conns.lease(r, c, warm)
	l.Granted = s.now
	s.turnover.recordGrant(l)
	l.Code.Set(r.Code)
	s.needs.recordGrant(l, r)
	s.loans.starving = false
	if c != nil && !r.isOptional() {
		s.keyUsage.recordGrant(c, r, s.now)
	}
	if r.Pins {
		l.Pin()
		s.pins.servedAt = s.now
	}
	s.publishCrowding(0) // update now: the session may call TryPin before this turn ends
	r.charged = 0        // the tenant's prepaid connection time is now recorded in the lease
	s.forget(r)
	out := make([]effect, 0, 2) // another effect usually follows
	return append(out, doGrant{r, l})
}

// regrantAfterDeadConn takes back a pooled connection that turned out to be dead before the
// client had seen it, and serves the request again.
func (s *state) regrantAfterDeadConn(r *Request, l *Lease, now time.Time) []effect {
	return s.regrant(r, l, "died while idle", now)
}

// regrant closes a pooled connection that the client has not seen, and serves the request again.
func (s *state) regrant(r *Request, l *Lease, why string, now time.Time) []effect {
	s.conns.undoGrant(l)
	s.accounts.settleCharge(&l.charge, now)
	out := []effect{s.close(l.Conn, why)}
	s.pending[r.Session] = r
	if s.closed {
		return append(out, s.refuse(r, errClosed)...)
	}
	if s.queue.waiting == 0 || s.hasIdleFor(r, now) { // otherwise r must queue: a free slot goes to the first waiter
		if more, ok := s.serve(r, now, false); ok {
			return append(out, more...)
		}
	}
	out = append(out, s.requeue(r)...)
	return append(out, s.serveNext()...)
}

// cachedLoginResponse returns the response for a login that needs no connection, or nil.
func (s *state) cachedLoginResponse(r *Request, now time.Time) *backend.Answer {
	if !r.AnswerOnly || !s.wasAccepted(r, now) {
		return nil
	}
	if a := s.logins.Answer(r.Key); !s.hasFormerDefault(r, a) {
		return a
	}
	return nil
}

// replyFromCache serves a login from the cache, or returns nil if it needs a
// connection.
func (s *state) replyFromCache(r *Request, now time.Time) []effect {
	a := s.cachedLoginResponse(r, now)
	if a == nil || !s.logins.Store(r.loginID(), r.Login) {
		return nil
	}
	s.forget(r)
	s.recordCachedLogin(r)
	r.finished = true
	return []effect{doReplyFromCache{r, a}}
}

// withdraw cancels a pending request.
func (s *state) withdraw(r *Request) []effect {
	if s.pending[r.Session] != r || r.finished {
		return nil
	}
	return append(s.cancelRequest(r), s.refuse(r, ErrWithdrawn)...)
}

// forget drops a request that was answered, or whose session has stopped.
func (s *state) forget(r *Request) {
	if r.queued {
		s.queue.ask(func(q *queue.State[*Request]) { q.Remove(r.Session) })
		s.recordDequeue(r)
	}
	if s.pending[r.Session] == r {
		delete(s.pending, r.Session)
	}
}

// cancelRequest drops r with state.forget, and counts a cancellation if r was still queued.
func (s *state) cancelRequest(r *Request) (out []effect) {
	if r.queued {
		out = []effect{doCancelled{r}}
		s.recordUnserved(r, s.now)
		s.pins.recordUnserved(r)
	}
	s.forget(r)
	return out
}

// refuse ends a request that got no slot.
func (s *state) refuse(r *Request, err error) []effect {
	if r.check != nil {
		return s.endPasswordCheck(r.check, err)
	}
	s.forget(r)
	s.accounts.settleCharge(&r.charge, s.now)
	if r.finished {
		return nil
	}
	r.finished = true
	return []effect{doRefuse{r, err}}
}
