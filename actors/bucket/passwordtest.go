package bucket

import (
	"slices"
	"time"

	"sluice.internal/sluice.git/backend"
)

// When the server refuses a password that used to work, one test login decides whether the password
// has changed (see logins.Lockout). A dropped database would refuse that login too, and the next
// request may be for such a database. So the test prefers a database with a working connection,
// which most likely still exists.

const (
	// maxPasswordHealthChecks limits the health checks that help choose the database for a password
	// test. If the password has changed, each check may lose a connection that connected clients could
	// still have used.
	maxPasswordHealthChecks = 4
	// passwordHealthCheckTimeout limits how long a password test waits for those health checks.
	passwordHealthCheckTimeout = time.Second
)

// testsInMaster reports whether the dial for r, or for MinIdle if r is nil, tries a rejected password in master. That
// login shows at once whether the database is only in transition. It takes the place of the second attempt, so
// a changed password still costs two failed logins. master rejects contained users, and those must name a database.
func (s *state) testsInMaster(r *Request) bool {
	switch {
	case r == nil:
		return s.minIdle.accepted && s.minIdle.key != nil && s.minIdle.key.Holder == nil
	case r.Key.Catalog:
		return r.WasAccepted
	case r.Key.Holder != nil:
		return false
	}
	if _, inDoubt := s.lockout.InDoubt(r.Digest); inDoubt || !s.wasAccepted(r, s.now) {
		return false
	}
	return s.logins.IsServerLogin(r.Key.User) || r.Key.Database == ""
}

// showsChangedPassword reports whether r's refused login has shown that no database accepts its password.
func (s *state) showsChangedPassword(r *Request, err error) bool {
	if r.Key.Holder != nil { // tickets and tokens get no test
		return false
	}
	return s.lockout.Tested(r.Digest, r.Key.Database) || backend.MasterResultOf(err) == backend.MasterRejects
}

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

// awaitsChecks reports whether r's login must wait for the health checks that
// checkIdleForPasswordTest started. Their results decide in which database password d is tested.
func (s *state) awaitsChecks(r *Request, d Digest) bool {
	since, ok := s.lockout.InDoubt(d)
	return ok && r.Trusted && s.now.Sub(since) < passwordHealthCheckTimeout &&
		slices.ContainsFunc(s.conns.cleanings, func(b *cleaning) bool { return b.conn.Key.User == r.Key.User })
}

// passwordTestKey returns the pool key with which to test r's password. The time argument is that
// of the last refusal. In order of preference, the test goes to:
//   - a database whose connection has responded since that refusal;
//   - a database with a leased connection;
//   - a database with an idle connection;
//   - any database other than r's.
//
// Among equals it takes the most recently used. It returns r.Key if no database is better than r's
// own.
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
