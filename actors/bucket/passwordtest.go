package bucket

import (
	"slices"
	"time"

	"sluice.internal/sluice.git/actors/backend"
)

// A password that may have changed is tested by one more login (see logins.Lockout). The next request
// may belong to another dropped database, so the test goes to the database that most likely still
// exists: one with a working connection.

const (
	// maxPasswordHealthChecks limits the health checks that help choose the database for a password test. After a
	// change of password they may close connections that connected clients could still have used.
	maxPasswordHealthChecks = 4
	// passwordHealthCheckTimeout limits how long a password test waits for those health checks.
	passwordHealthCheckTimeout = time.Second
)

// checkIdleForPasswordTest starts health checks on some idle connections whose
// databases could be used for a test login.
func (s *state) checkIdleForPasswordTest(user string, d Digest) []effect {
	if _, ok := s.lockout.InDoubt(d); !ok {
		return nil
	}
	out, checks := s.recallAll(s.now), 0
	for _, c := range slices.Backward(s.conns.idle.oldestFirst()) {
		if checks < maxPasswordHealthChecks && c.Key.User == user && c.Key.Transaction && s.lockout.MayTest(d, c.Key.Database) {
			s.conns.idle.remove(c)
			out, checks = append(out, s.conns.clean(c, true)), checks+1
		}
	}
	return out
}

// awaitsChecks reports whether r's login would test a password while the health
// checks from checkIdleForPasswordTest are still running.
func (s *state) awaitsChecks(r *Request, d Digest) bool {
	since, ok := s.lockout.InDoubt(d)
	return ok && r.Trusted && s.now.Sub(since) < passwordHealthCheckTimeout &&
		slices.ContainsFunc(s.conns.cleanings, func(b *cleaning) bool { return b.conn.Key.User == r.Key.User })
}

// passwordTestKey returns the pool key with which to test r's password. It prefers a database with a
// connection checked since the last refusal, then one with a connection in use, then one with an idle
// connection, then any other than r's. Among equals it takes the most recently used.
func (s *state) passwordTestKey(r *Request, since time.Time) backend.Key {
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

// dialFor opens a connection for r in a slot that was taken. If r's password may have changed,
// the slot may go to a test login in another database, and r waits for the result.
func (s *state) dialFor(r *Request) []effect {
	key := r.Key
	if since, ok := s.lockout.InDoubt(r.Digest); ok && r.Trusted {
		key = s.passwordTestKey(r, since)
		s.lockout.Testing(r.Digest, key.Database)
	}
	if key == r.Key {
		return []effect{s.dial(r, &r.Key)}
	}
	test := s.dial(&Request{Key: key, Digest: r.Digest, Trusted: true, cancelWatch: func() {}}, &key)
	s.conns.detachDial(s.conns.dials[len(s.conns.dials)-1])
	return append([]effect{test}, s.requeue(r)...)
}
