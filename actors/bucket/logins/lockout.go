package logins

import (
	"crypto/sha256"
	"maps"
	"slices"
	"time"

	"sluice.internal/sluice.git/internal/retry"
)

// Lockout keeps the node from locking an account. In transaction pooling the node logs in with the
// stored passwords of connected clients, and a password may have changed since. Two rules limit the
// failed logins:
//   - Unless the server has just accepted a password, only one login at a time may try it.
//   - Once the server stops accepting a password, the node stops using it until a client's own
//     login succeeds with it.
type Lockout struct {
	acceptedAt map[Digest]time.Time // when each password was last accepted; entries expire after recentAcceptanceWindow
	revoked    map[Digest]*revocation
	suspected  map[string]bool // users whose logins Suspect has delayed until the next Expire
}

// revocation records the databases that have refused a password that used to work.
//
// One refusal does not prove that the password has changed: a database in transition, or a dropped
// contained database, causes the same error. The password is therefore only marked as unverified,
// and a second login decides, in another database or after retry.SecondAttemptDelay in the same one.
type revocation struct {
	refusals []refusal
	status   passwordStatus
	tests    []string // databases chosen for test logins since the password became unverified
	at       time.Time
}

// refusal is one database's refusal of a password.
type refusal struct {
	database  string
	at        time.Time
	heard     bool // another node has got the refusal, and should make the second attempt
	due       bool // the second attempt may start
	confirmed bool // the second attempt has failed
}

// refusalIn returns the refusal of a database, or nil. r may be nil.
func (r *revocation) refusalIn(database string) *refusal {
	if r == nil {
		return nil
	}
	database = FoldName(database)
	if i := slices.IndexFunc(r.refusals, func(f refusal) bool { return f.database == database }); i >= 0 {
		return &r.refusals[i]
	}
	return nil
}

// passwordStatus says whether a password that some databases have refused still works in the
// others.
type passwordStatus uint8

const (
	valid      passwordStatus = iota // the password was accepted after the last refusal
	unverified                       // no test login has ended since the last refusal
	changed                          // the test login was refused
)

const (
	// recentAcceptanceWindow is how long after a successful login a password may be used in parallel.
	recentAcceptanceWindow = time.Second
	// maxTestLogins limits how many test logins an unverified password gets if they keep
	// failing for unrelated reasons.
	maxTestLogins = 8
	// revocationTTL is how long a revocation is kept: the longest common period in
	// which Windows counts failed logins.
	revocationTTL = 30 * time.Minute
	// confirmsAfter is the least time between a refusal and the one that confirms it. It allows for the delay with
	// which a node hears of another's refusals.
	confirmsAfter = retry.SecondAttemptDelay - time.Second
	// headStart is the time in which the node that got a refusal can make the second attempt, and warn the others.
	headStart = 3 * time.Second
	// maxRevokedDatabases limits the databases of one revocation; the oldest is dropped.
	maxRevokedDatabases = 64
)

// Permission says whether and when a login may be sent to the server.
type Permission uint8

const (
	Parallel Permission = iota // the login may start at any time
	Alone                      // the login may start only if no other with this password is in progress
	Later                      // the login must wait for a call of Expire
	Never                      // the login must not start, because it would only count toward a lockout
)

// NewLockout returns an empty Lockout.
func NewLockout() *Lockout {
	return &Lockout{acceptedAt: map[Digest]time.Time{}, revoked: map[Digest]*revocation{}, suspected: map[string]bool{}}
}

// ForNode returns whether and when the node may log in on behalf of a connected client.
func (l *Lockout) ForNode(id ID, now time.Time) Permission {
	r := l.revoked[id.Digest]
	switch f := r.refusalIn(id.Key.Database); {
	case r != nil && r.status == changed, f != nil && f.confirmed:
		return Never
	case f != nil && !f.due:
		return Later
	case len(l.suspected) > 0 && l.suspected[FoldName(id.Key.User)]:
		return Later
	case l.fresh(id.Digest, now):
		return Parallel
	}
	return Alone
}

// fresh reports whether the server has just accepted a password.
func (l *Lockout) fresh(d Digest, now time.Time) bool {
	return now.Sub(l.acceptedAt[d]) < recentAcceptanceWindow
}

// ForClient returns whether and when a client's own login may be sent to the server.
func (l *Lockout) ForClient(id ID) Permission {
	if r := l.revoked[id.Digest]; r != nil && r.status != valid {
		return Alone
	}
	return Parallel
}

// Restricts reports whether any password is revoked or any user's logins are delayed. If not,
// ForNode returns only Parallel or Alone.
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
	r.status = valid
	r.tests = nil
	r.refusals = slices.DeleteFunc(r.refusals, func(f refusal) bool { return f.database == database })
	if len(r.refusals) == 0 {
		delete(l.revoked, id.Digest)
	}
}

// AwaitsSecondAttempt reports whether a database has refused a password, but may only be in transition.
func (l *Lockout) AwaitsSecondAttempt(d Digest, database string) bool {
	r := l.revoked[d]
	f := r.refusalIn(database)
	return f != nil && !f.confirmed && r.status != changed
}

// Revoke records that a previously accepted password was refused in a database.
// The everywhere flag means that a test login failed, so the refusal applies to
// all databases. Revoke reports whether it changed the password's state.
func (l *Lockout) Revoke(d Digest, database string, everywhere bool, now time.Time) bool {
	r := l.revoked[d]
	if r == nil {
		if len(l.revoked) >= maxGroups {
			return false
		}
		r = &revocation{}
		l.revoked[d] = r
	}
	r.at = now
	switch f := r.refusalIn(database); {
	case f == nil:
		r.refusals = append(r.refusals[max(len(r.refusals)+1-maxRevokedDatabases, 0):], refusal{database: FoldName(database), at: now})
	case !f.confirmed && now.Sub(f.at) >= confirmsAfter:
		f.confirmed = true
	case !everywhere || r.status == changed:
		return false
	}
	delete(l.acceptedAt, d)
	r.status = max(r.status, unverified)
	if everywhere {
		r.status = changed
	}
	return true
}

// Confirm records that the refusal which Revoke has just recorded needs no second attempt.
func (l *Lockout) Confirm(d Digest, database string) {
	if f := l.revoked[d].refusalIn(database); f != nil {
		f.confirmed = true
	}
}

// Heard records that the refusal which Revoke has just recorded is another node's.
func (l *Lockout) Heard(d Digest, database string) {
	if f := l.revoked[d].refusalIn(database); f != nil {
		f.heard = true
	}
}

// InDoubt reports whether a password is unverified after a refusal, so that the
// node's next login with it is a test. It also returns the time of the last refusal.
func (l *Lockout) InDoubt(d Digest) (since time.Time, ok bool) {
	if r := l.revoked[d]; r != nil && r.status == unverified {
		return r.at, true
	}
	return time.Time{}, false
}

// MayTest reports whether a test login with password d may go to a database. The database must not
// have refused the password or been tested already, and fewer than maxTestLogins tests must have
// started.
func (l *Lockout) MayTest(d Digest, database string) bool {
	r, database := l.revoked[d], FoldName(database)
	return r != nil && len(r.tests) < maxTestLogins && r.refusalIn(database) == nil && !slices.Contains(r.tests, database)
}

// Testing records the start of a test login with an unverified password. A database's second attempt is no such test,
// because it shows nothing about other databases.
func (l *Lockout) Testing(d Digest, database string) {
	if r := l.revoked[d]; r != nil && r.refusalIn(database) == nil {
		r.tests = append(r.tests[max(len(r.tests)+1-maxTestLogins, 0):], FoldName(database))
	}
}

// Tested reports whether a login to a database was a password test.
func (l *Lockout) Tested(d Digest, database string) bool {
	r := l.revoked[d]
	return r != nil && slices.Contains(r.tests, FoldName(database))
}

// Suspect delays the node's logins for a user until the next Expire. A password
// change can make the connections of all nodes fail at once. The nodes call Expire at
// different moments, so one node tries the password first and can warn the others.
func (l *Lockout) Suspect(user string) {
	if len(l.suspected) < maxGroups {
		l.suspected[FoldName(user)] = true
	}
}

// Expire ends the delays set by Suspect and Revoke, and drops old revocations. Call it every second. Nodes do so at
// different moments, so one of them makes a second attempt first.
func (l *Lockout) Expire(now time.Time) {
	clear(l.suspected)
	maps.DeleteFunc(l.acceptedAt, func(_ Digest, at time.Time) bool { return now.Sub(at) >= recentAcceptanceWindow })
	maps.DeleteFunc(l.revoked, func(_ Digest, r *revocation) bool { return now.Sub(r.at) >= revocationTTL })
	for _, r := range l.revoked {
		for i, f := range r.refusals {
			pause := retry.SecondAttemptDelay
			if f.heard {
				pause += headStart
			}
			r.refusals[i].due = now.Sub(f.at) >= pause
		}
	}
}

// Hint returns a short hash by which other nodes, whose digests differ, can identify one of a
// user's passwords. Its 24 bits are too few to recover a strong password from.
func Hint(user, password string) uint32 {
	sum := sha256.Sum256([]byte("sluice password hint\x00" + FoldName(user) + "\x00" + password))
	return uint32(sum[0])<<16 | uint32(sum[1])<<8 | uint32(sum[2])
}
