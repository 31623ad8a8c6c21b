package logins

import (
	"crypto/sha256"
	"maps"
	"slices"
	"time"
)

// Lockout keeps the node from locking an account. In transaction pooling the node logs in on
// behalf of connected clients, whose password may have changed since. So a password that the
// server has not just accepted is tried by one login at a time, and one that it has stopped
// accepting is not tried again until a client's own login succeeds with it.
type Lockout struct {
	acceptedAt map[Digest]time.Time // only entries within the last freshFor
	revoked    map[Digest]*revocation
	suspected  map[string]bool // by user; cleared at the next Expire
}

// revocation records where a password that used to be accepted was refused. Each contained
// database has its own users, and refuses like a changed password once it is dropped. So refusals
// only put the password in doubt, however many there are. One login to another database, the
// test, then decides: with the first refusal that stays below the lowest common lockout threshold,
// which is 3.
type revocation struct {
	databases []string
	standing  standing
	tests     []string // databases chosen to test the password since it came into doubt
	at        time.Time
}

// standing is what is known of a password outside the databases that have refused it.
type standing uint8

const (
	valid   standing = iota // it was accepted after the last refusal
	inDoubt                 // no test has ended since the last refusal
	changed                 // the test was refused
)

const (
	// freshFor is how long after a successful login a password may be used in parallel.
	freshFor = time.Second
	// maxTests limits the tests of one doubt that fail for other reasons than the password.
	maxTests = 8
	// revokedFor is the longest common period in which Windows counts failed logins.
	revokedFor = 30 * time.Minute
	// maxRevokedDatabases limits the databases of one revocation; the oldest is dropped.
	maxRevokedDatabases = 64
)

// Permission is whether a login may be sent to the server.
type Permission uint8

const (
	Parallel Permission = iota // the login may start at any time
	Alone                      // it may start while no other login with this password is in progress
	Later                      // it must wait for the next Expire
	Never                      // it must not start, because it would only count toward a lockout
)

// NewLockout returns a Lockout that knows no password.
func NewLockout() *Lockout {
	return &Lockout{acceptedAt: map[Digest]time.Time{}, revoked: map[Digest]*revocation{}, suspected: map[string]bool{}}
}

// ForNode returns the permission of a login that the node makes for a connected client.
func (l *Lockout) ForNode(id ID, now time.Time) Permission {
	switch r := l.revoked[id.Digest]; {
	case r != nil && (r.standing == changed || slices.Contains(r.databases, FoldName(id.Key.Database))):
		return Never
	case len(l.suspected) > 0 && l.suspected[FoldName(id.Key.User)]:
		return Later
	case l.Fresh(id.Digest, now):
		return Parallel
	}
	return Alone
}

// Fresh reports whether the server has just accepted a password.
func (l *Lockout) Fresh(d Digest, now time.Time) bool { return now.Sub(l.acceptedAt[d]) < freshFor }

// ForClient returns the permission of a client's own login.
func (l *Lockout) ForClient(id ID) Permission {
	if r := l.revoked[id.Digest]; r != nil && r.standing != valid {
		return Alone
	}
	return Parallel
}

// Restricts reports whether any login can have the permission Later or Never.
func (l *Lockout) Restricts() bool { return len(l.revoked)+len(l.suspected) > 0 }

// Accepted records a successful login.
func (l *Lockout) Accepted(id ID, now time.Time) {
	if len(l.acceptedAt) < maxGroups {
		l.acceptedAt[id.Digest] = now
	}
	r := l.revoked[id.Digest]
	if r == nil {
		return
	}
	database := FoldName(id.Key.Database)
	r.standing, r.tests, r.databases = valid, nil, slices.DeleteFunc(r.databases, func(d string) bool { return d == database })
	if len(r.databases) == 0 {
		delete(l.revoked, id.Digest)
	}
}

// Revoke records that a previously accepted password was refused in a
// database. everywhere means that the login was a test. Revoke reports whether
// it changed the password's state.
func (l *Lockout) Revoke(d Digest, database string, everywhere bool, now time.Time) bool {
	r := l.revoked[d]
	if r == nil {
		if len(l.revoked) >= maxGroups {
			return false
		}
		r = &revocation{}
		l.revoked[d] = r
	}
	r.at, database = now, FoldName(database)
	known := slices.Contains(r.databases, database)
	if known && (!everywhere || r.standing == changed) {
		return false
	}
	delete(l.acceptedAt, d)
	if r.standing = max(r.standing, inDoubt); everywhere {
		r.standing = changed
	}
	if !known {
		r.databases = append(r.databases[max(len(r.databases)+1-maxRevokedDatabases, 0):], database)
	}
	return true
}

// InDoubt reports whether the node's next login with a password is a test, and returns the time
// of the last refusal.
func (l *Lockout) InDoubt(d Digest) (since time.Time, ok bool) {
	if r := l.revoked[d]; r != nil && r.standing == inDoubt {
		return r.at, true
	}
	return time.Time{}, false
}

// MayTest reports whether a database is worth choosing for the test of a password in doubt.
func (l *Lockout) MayTest(d Digest, database string) bool {
	r, database := l.revoked[d], FoldName(database)
	return r != nil && len(r.tests) < maxTests && !slices.Contains(r.databases, database) && !slices.Contains(r.tests, database)
}

// Testing records that a test of a password in doubt begins.
func (l *Lockout) Testing(d Digest, database string) {
	if r := l.revoked[d]; r != nil {
		r.tests = append(r.tests[max(len(r.tests)+1-maxTests, 0):], FoldName(database))
	}
}

// Tested reports whether a login to a database was a test.
func (l *Lockout) Tested(d Digest, database string) bool {
	r := l.revoked[d]
	return r != nil && slices.Contains(r.tests, FoldName(database))
}

// Suspect delays the node's logins for a user until the next Expire. A password change can make
// the connections of all nodes fail at once. Their clocks tick at different moments, so one node
// tries the password first and can warn the others.
func (l *Lockout) Suspect(user string) {
	if len(l.suspected) < maxGroups {
		l.suspected[FoldName(user)] = true
	}
}

// Expire ends suspicions and old revocations. Call it every second.
func (l *Lockout) Expire(now time.Time) {
	clear(l.suspected)
	maps.DeleteFunc(l.acceptedAt, func(_ Digest, at time.Time) bool { return now.Sub(at) >= freshFor })
	maps.DeleteFunc(l.revoked, func(_ Digest, r *revocation) bool { return now.Sub(r.at) >= revokedFor })
}

// Hint identifies a password among those of one user to other nodes, whose digests differ. Its
// 24 bits are too few to recover a strong password from.
func Hint(user, password string) uint32 {
	sum := sha256.Sum256([]byte("sluice password hint\x00" + FoldName(user) + "\x00" + password))
	return uint32(sum[0])<<16 | uint32(sum[1])<<8 | uint32(sum[2])
}
