package bucket

import (
	"slices"
	"time"

	"sluice.internal/sluice.git/actors/backend"
)

// A client that sends one request after the other has no request in the queue at the
// moment between two. If its connection were closed then for another tenant, each of its
// requests would cost a login, and so would the other tenant's. If another tenant got the
// connection, the client would have to wait until one comes back, which takes long where
// there are few. So a connection stays idle for a moment if its own tenant would be next.

// anticipated is that moment. It covers a round trip in a network of one site, and
// where requests take longer more than that, as their clients may, up to mostAnticipated.
const (
	anticipated     = 5 * time.Millisecond
	mostAnticipated = 50 * time.Millisecond
	// leastAnticipated is too short for any client to be back.
	leastAnticipated = time.Millisecond
)

// keepFor is how long a connection is kept although the next waiting request could use it,
// or needs it to be closed; 0: it is not kept. To let the request use it costs no login, so
// it is not kept from that for longer than it takes until another one comes back.
func (a *accounts) keepFor(c *backend.Conn, next *Request, limit int) time.Duration {
	usual := time.Duration(a.usual * float64(time.Second))
	pause := min(max(usual/8, anticipated), mostAnticipated)
	if serves(&c.Key, next) {
		pause = min(pause, usual/time.Duration(max(limit, 1)))
	}
	if pause < leastAnticipated {
		return 0
	}
	return pause
}

// serves reports whether a connection with key c can serve r.
func serves(c *backend.Key, r *Request) bool {
	k := &r.Key
	if !r.takesOtherApp() {
		return *c == *k
	}
	other := *c
	other.AppName = k.AppName
	return other == *k
}

// kept is the tenant that an idle connection is kept for, and until when.
type kept struct {
	tenant *tenant
	until  time.Time
}

// keptFrom reports whether all idle connections of a key, of which there must be some, are
// kept for other tenants than n, and none is spare.
func (i *idleSet) keptFrom(in *idleStack, n *tenant) bool {
	if len(i.kept) == 0 || n == nil || i.spare() > 0 {
		return false
	}
	return !slices.ContainsFunc(in.conns, func(c *backend.Conn) bool { return i.kept[c].tenant == n })
}

// spare is how many idle connections may be closed for the slot.
func (i *idleSet) spare() int {
	n := i.len()
	for c := range i.kept {
		if i.holds(c) {
			n--
		}
	}
	return n
}

// oldestSpare returns the spare connection that has been idle longest. There must be one.
func (i *idleSet) oldestSpare() (oldest *backend.Conn) {
	for _, s := range i.byKey {
		at := slices.IndexFunc(s.conns, func(c *backend.Conn) bool { return i.kept[c].tenant == nil })
		if at >= 0 && (oldest == nil || s.conns[at].IdleSince.Before(oldest.IdleSince)) {
			oldest = s.conns[at]
		}
	}
	return oldest
}

// takeSpare takes that connection.
func (i *idleSet) takeSpare() *backend.Conn {
	c := i.oldestSpare()
	i.remove(c)
	return c
}

// forgetKept releases the connections that were kept until now. It returns for how long
// the next of the others is kept; 0: there is none.
func (i *idleSet) forgetKept(now time.Time) (next time.Duration) {
	for c, k := range i.kept {
		left := k.until.Sub(now)
		if left <= 0 || !i.holds(c) {
			delete(i.kept, c)
		} else if next == 0 || left < next {
			next = left
		}
	}
	return next
}

// doAwait has anticipatedOver called after a pause.
type doAwait struct{ after time.Duration }

func (doAwait) effect() {}

// awaited is the message for it.
type awaited struct{}

func (awaited) bucketMsg() {}

// anticipate keeps a connection that has come back for the next request of its tenant,
// where it would be closed for others.
func (s *state) anticipate(l *Lease, now time.Time) []effect {
	n := l.tenant
	if n == nil || s.accounts.waiting == 0 || s.accounts.waiting == 1 && n.waits > 0 {
		return nil // nobody else waits
	}
	s.now = now
	next := s.upcoming()
	if next == nil || next.tenant == n || max(n.paid, s.accounts.paid) > next.tenant.paid {
		return nil
	}
	armed := len(s.conns.idle.kept) > 0
	pause := s.accounts.keepFor(l.Conn, next, s.limit())
	if pause == 0 {
		return nil
	}
	s.conns.idle.kept[l.Conn] = kept{n, now.Add(pause)}
	if armed {
		return nil
	}
	return []effect{doAwait{pause}}
}

// anticipatedOver releases the connections whose clients have not come back in time.
func (s *state) anticipatedOver(now time.Time) []effect {
	s.now = now
	next := s.conns.idle.forgetKept(now)
	out := s.offer()
	if len(s.conns.idle.kept) > 0 {
		out = append(out, doAwait{next})
	}
	return out
}
