package bucket

import (
	"slices"
	"time"

	"sluice.internal/sluice.git/actors/backend"
)

// A password in doubt gets one more login, the test (see logins.Lockout). The next request that
// needs a login may be from another removed tenant, so its slot is spent on the database that is
// most likely to exist: one with a connection that still works.

const (
	// maxChecks limits the health checks that guide the choice. After a change of password they
	// may close connections that connected clients could still have used.
	maxChecks = 4
	// checkWait bounds how long a test waits for them.
	checkWait = time.Second
)

// checkForTest checks some idle connections whose databases could serve for a test.
func (s *state) checkForTest(user string, d Digest) []effect {
	if _, ok := s.lockout.InDoubt(d); !ok {
		return nil
	}
	out, checks := s.recallAll(s.now), 0
	for _, c := range slices.Backward(s.conns.idle.oldestFirst()) {
		if checks < maxChecks && c.Key.User == user && c.Key.Transaction && s.lockout.MayTest(d, c.Key.Database) {
			s.conns.idle.remove(c)
			out, checks = append(out, s.conns.clean(c, true)), checks+1
		}
	}
	return out
}

// awaitsChecks reports whether r's login would be a test, and those checks are still running.
func (s *state) awaitsChecks(r *Request, d Digest) bool {
	since, ok := s.lockout.InDoubt(d)
	return ok && r.Trusted && s.now.Sub(since) < checkWait &&
		slices.ContainsFunc(s.conns.busy, func(b *cleaning) bool { return b.conn.Key.User == r.Key.User })
}

// testKey returns the pool key for a test that r has made necessary. In order of preference its
// database has a connection that was checked since the doubt arose, has one in use, has an idle
// one, is not r's, and was used recently.
func (s *state) testKey(r *Request, since time.Time) backend.Key {
	const other, idle, inUse, checked = 1, 2, 3, 4
	ranks := map[string]int{}
	note := func(c *backend.Conn, rank int) {
		if c == nil || c.Key.User != r.Key.User {
			return
		}
		if c.CheckedAt.After(since) {
			rank = checked
		}
		ranks[c.Key.Database] = max(ranks[c.Key.Database], rank)
	}
	for _, l := range s.conns.leases {
		note(l.Conn, inUse)
	}
	for _, c := range s.conns.idle.oldestFirst() {
		note(c, idle)
	}
	own := ranks[r.Key.Database]
	best, bestRank := r.Key, own
	for _, id := range s.logins.Using(r.Digest) {
		in := id.Key.Database
		if rank := max(ranks[in], other); rank > own && rank >= bestRank && in != r.Key.Database && s.lockout.MayTest(r.Digest, in) {
			best, bestRank = id.Key, rank
		}
	}
	return best
}

// dialFor opens a connection for r in a slot that was taken. If r's password is in doubt, the slot
// may go to a test in another database, and r waits for the result.
func (s *state) dialFor(r *Request) []effect {
	key := r.Key
	if since, ok := s.lockout.InDoubt(r.Digest); ok && r.Trusted {
		key = s.testKey(r, since)
		s.lockout.Testing(r.Digest, key.Database)
	}
	if key == r.Key {
		return []effect{s.dial(r, &r.Key)}
	}
	test := s.dial(&Request{Key: key, Digest: r.Digest, Trusted: true, cancel: func() {}}, &key)
	s.conns.disown(s.conns.dials[len(s.conns.dials)-1])
	return append([]effect{test}, s.requeue(r)...)
}
