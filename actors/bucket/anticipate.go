package bucket

import (
	"slices"
	"time"

	"sluice.internal/sluice.git/backend"
)

// A released connection stays idle briefly if its own tenant would be served next.
//
// The reason is that even a busy client has nothing in the queue between two requests. Another
// tenant could take the connection in that gap. The client would then wait for the next release,
// which takes long in a small pool. If the tenants have different pool keys, every request of both
// would also cost a login.

// baseReservationTime is how long a released connection is kept for its tenant. It
// covers a round trip within one site. With slower requests, whose clients may
// be slower too, the time grows up to maxReservationTime.
const (
	baseReservationTime = 5 * time.Millisecond
	maxReservationTime  = 50 * time.Millisecond
	// minReservationTime is the shortest reservation worth making: no client sends its next request sooner.
	minReservationTime = time.Millisecond
)

// reservationTime returns how long to keep the released connection c for its tenant, or 0 to pass
// it on now. next is the request that would otherwise be served. If that request could use c
// without a login, it is delayed by at most the pool's mean time between releases.
func (a *accounts) reservationTime(c *backend.Conn, next *Request, limit int) time.Duration {
	usual := time.Duration(a.meanLeaseSeconds * float64(time.Second))
	pause := min(max(usual/8, baseReservationTime), maxReservationTime)
	if serves(c, next) {
		pause = min(pause, usual/time.Duration(max(limit, 1)))
	}
	if pause < minReservationTime {
		return 0
	}
	return pause
}

// reservation keeps an idle connection for one tenant until a deadline.
type reservation struct {
	tenant *tenant
	until  time.Time
}

// reservedForOthers reports whether reservations keep tenant n from using the given stack, which
// must not be empty. The tenant may use the stack if it has a reservation there, or if any idle
// connection in the pool is unreserved.
func (i *idleSet) reservedForOthers(in *idleStack, n *tenant) bool {
	if len(i.reservations) == 0 || n == nil || i.unreservedCount() > 0 {
		return false
	}
	return !slices.ContainsFunc(in.conns, func(c *backend.Conn) bool { return i.reservations[c].tenant == n })
}

// unreservedCount returns the number of idle connections that are not kept for a tenant
// or for background requests, and so may be replaced.
func (i *idleSet) unreservedCount() int {
	n := i.len()
	if i.protectedConn() != nil {
		n--
	}
	for c := range i.reservations {
		if i.contains(c) {
			n--
		}
	}
	return n
}

// expireReservations drops expired reservations. It returns the time until the next
// one expires, or 0 if none is left.
func (i *idleSet) expireReservations(now time.Time) (next time.Duration) {
	for c, k := range i.reservations {
		left := k.until.Sub(now)
		if left <= 0 || !i.contains(c) {
			delete(i.reservations, c)
		} else if next == 0 || left < next {
			next = left
		}
	}
	return next
}

// doStartReservationTimer starts a timer that sends reservationExpired.
type doStartReservationTimer struct{ after time.Duration }

func (doStartReservationTimer) effect() {}

// reservationExpired is the timer message for the expiry of a tenant's reservation; see releaseExpiredReservations.
type reservationExpired struct{}

func (reservationExpired) bucketMsg() {}

// reserveForTenant keeps a released connection for its tenant's next request, if
// that tenant would be served before the tenants that are waiting.
func (s *state) reserveForTenant(l *Lease, now time.Time) []effect {
	n := l.tenant
	if n == nil || s.accounts.waiting == 0 || s.accounts.waiting == 1 && n.queued > 0 {
		return nil // no other tenant is waiting
	}
	s.now = now
	next := s.nextInTurn()
	if next == nil || next.tenant == n || max(n.totalCharge, s.accounts.virtualTime) > next.tenant.totalCharge {
		return nil
	}
	armed := len(s.conns.idle.reservations) > 0
	pause := s.accounts.reservationTime(l.Conn, next, s.limit())
	if pause == 0 {
		return nil
	}
	s.conns.idle.reservations[l.Conn] = reservation{n, now.Add(pause)}
	if armed {
		return nil
	}
	return []effect{doStartReservationTimer{pause}}
}

// releaseExpiredReservations drops the reservations whose tenants sent no request in time,
// and offers their connections to the queue.
func (s *state) releaseExpiredReservations(now time.Time) []effect {
	s.now = now
	next := s.conns.idle.expireReservations(now)
	out := s.serveNext()
	if len(s.conns.idle.reservations) > 0 {
		out = append(out, doStartReservationTimer{next})
	}
	return out
}
