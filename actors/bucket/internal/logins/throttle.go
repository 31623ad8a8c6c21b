package logins

import (
	"iter"
	"maps"
	"time"

	"sluice.internal/sluice.git/internal/auth/throttle"
)

// Attempt is a client's login with a password that the server has to verify.
type Attempt struct {
	ID
	From string // the client's address
}

// Throttle rejects logins that the server keeps refusing, with exponential
// back-off. It counts failures for each database and password, and optionally
// for each user and client address. A password that the server accepted recently
// is never rejected because of other clients' failures.
type Throttle struct {
	maxPerSource   int
	exemptDuration time.Duration
	failures       map[group]*throttle.Failures
	acceptedAt     map[group]time.Time // time of the last successful login, by passwordGroup
	sweptAt        time.Time           // when Expire last looked at acceptedAt
}

// group is a set of attempts whose failures are counted together. It is identified
// either by database and password digest, or by user and client address.
type group struct {
	database   string
	digest     Digest
	user, from string
}

func (a *Attempt) passwordGroup() group { return group{database: a.Key.Database, digest: a.Digest} }

const (
	// maxPerPassword is how often the same password may fail before it is throttled.
	maxPerPassword = 10
	// maxGroups limits the size of each map in Throttle. A group that does not fit is not throttled.
	maxGroups = 16 << 10
)

// NewThrottle returns a throttle that counts failures only by password until
// Configure is called.
func NewThrottle() *Throttle {
	return &Throttle{failures: map[group]*throttle.Failures{}, acceptedAt: map[group]time.Time{}}
}

// Configure sets how many logins of one user from one address may fail before
// they are throttled (0 means unlimited), and how long an accepted password is exempt.
func (t *Throttle) Configure(maxPerSource int, trustFor time.Duration) {
	t.maxPerSource, t.exemptDuration = maxPerSource, trustFor
}

// groups yields the groups of an attempt, each with its limit of failures.
func (t *Throttle) groups(a *Attempt) iter.Seq2[group, int] {
	return func(yield func(group, int) bool) {
		if yield(a.passwordGroup(), maxPerPassword) && t.maxPerSource > 0 {
			yield(group{user: FoldName(a.Key.User), from: a.From}, t.maxPerSource)
		}
	}
}

// Throttled reports whether an attempt must be rejected without asking the server.
func (t *Throttle) Throttled(a Attempt, now time.Time) bool {
	if len(t.failures) == 0 {
		return false
	}
	for g, limit := range t.groups(&a) {
		if f := t.failures[g]; f != nil && f.Blocks(limit, now) {
			_, exempt := t.acceptedAt[a.passwordGroup()]
			return !exempt
		}
	}
	return false
}

// Started records that an attempt is being sent to the server. In a group that has
// reached its limit, this starts the next back-off, so only one attempt gets through.
func (t *Throttle) Started(a Attempt, now time.Time) {
	if len(t.failures) == 0 {
		return
	}
	for g, limit := range t.groups(&a) {
		if f := t.failures[g]; f != nil {
			f.Start(limit, now)
		}
	}
}

// Refused records that the server rejected an attempt's credentials (see BadCredentials).
func (t *Throttle) Refused(a Attempt, now time.Time) {
	delete(t.acceptedAt, a.passwordGroup())
	for g := range t.groups(&a) {
		f := t.failures[g]
		if f == nil {
			if len(t.failures) >= maxGroups {
				return
			}
			f = new(throttle.Failures)
			t.failures[g] = f
		}
		f.Add(now)
	}
}

// Accepted records that the server accepted an attempt, which resets its groups.
func (t *Throttle) Accepted(a Attempt, now time.Time) {
	for g := range t.groups(&a) {
		delete(t.failures, g)
	}
	if len(t.acceptedAt) < maxGroups {
		t.acceptedAt[a.passwordGroup()] = now
	}
}

// Expire drops old failures and exemptions. Call it periodically.
func (t *Throttle) Expire(now time.Time) {
	maps.DeleteFunc(t.failures, func(_ group, f *throttle.Failures) bool { return f.Expired(now) })
	if len(t.failures) == 0 && now.Sub(t.sweptAt) < t.exemptDuration/sweepsPerMaxAge { // no login is throttled, so acceptedAt is not consulted
		return
	}
	t.sweptAt = now
	maps.DeleteFunc(t.acceptedAt, func(_ group, at time.Time) bool { return now.Sub(at) >= t.exemptDuration })
}
