package logins

import (
	"encoding/binary"
	"maps"
	"time"

	"sluice.internal/sluice.git/auth/throttle"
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
	guesses        map[source]*throttle.Guesses
	acceptedAt     map[group]time.Time // time of the last successful login, by passwordGroup
	sweptAt        time.Time           // when Expire last looked at acceptedAt
}

// group is the attempts with one password in one database.
type group struct {
	database string
	digest   Digest
}

// source is the attempts of one user from one address.
type source struct{ user, from string }

func (a *Attempt) passwordGroup() group { return group{database: a.Key.Database, digest: a.Digest} }

func (a *Attempt) source() source { return source{FoldName(a.Key.User), a.From} }

func (a *Attempt) fingerprint() throttle.Fingerprint {
	return throttle.Fingerprint(binary.LittleEndian.Uint32(a.Digest[:]))
}

const (
	// maxPerPassword is how often the same password may fail before it is throttled.
	maxPerPassword = 10
	// maxGroups limits the size of each map in Throttle. A group that does not fit is not throttled.
	maxGroups = 16 << 10
)

// NewThrottle returns a throttle that counts failures only by password until
// Configure is called.
func NewThrottle() *Throttle {
	return &Throttle{failures: map[group]*throttle.Failures{}, guesses: map[source]*throttle.Guesses{}, acceptedAt: map[group]time.Time{}}
}

// Configure sets how many logins of one user from one address may fail before
// they are throttled (0 means unlimited), and how long an accepted password is exempt.
func (t *Throttle) Configure(maxPerSource int, trustFor time.Duration) {
	t.maxPerSource, t.exemptDuration = maxPerSource, trustFor
}

// guessesOf returns the failures of an attempt's user and address, or nil.
func (t *Throttle) guessesOf(a *Attempt) *throttle.Guesses {
	if t.maxPerSource == 0 || len(t.guesses) == 0 {
		return nil
	}
	return t.guesses[a.source()]
}

// Throttled reports whether an attempt must be rejected without asking the server.
func (t *Throttle) Throttled(a Attempt, now time.Time) bool {
	f, g := t.failures[a.passwordGroup()], t.guessesOf(&a)
	if f != nil && f.Blocks(maxPerPassword, now) || g != nil && g.Blocks(a.fingerprint(), t.maxPerSource, now) {
		_, exempt := t.acceptedAt[a.passwordGroup()]
		return !exempt
	}
	return false
}

// Started records that an attempt is being sent to the server. In a group that has
// reached its limit, this starts the next back-off, so only one attempt gets through.
func (t *Throttle) Started(a Attempt, now time.Time) {
	if f := t.failures[a.passwordGroup()]; f != nil {
		f.Start(maxPerPassword, now)
	}
	if g := t.guessesOf(&a); g != nil {
		g.Start(a.fingerprint(), t.maxPerSource, now)
	}
}

// Refused records that the server rejected an attempt's credentials (see BadCredentials).
func (t *Throttle) Refused(a Attempt, now time.Time) {
	delete(t.acceptedAt, a.passwordGroup())
	if f := entry(t.failures, a.passwordGroup()); f != nil {
		f.Add(now)
	}
	if t.maxPerSource == 0 {
		return
	}
	if g := entry(t.guesses, a.source()); g != nil {
		g.Add(a.fingerprint(), now)
	}
}

// entry returns m[k], which it adds if there is room. Otherwise it returns nil.
func entry[K comparable, V any](m map[K]*V, k K) *V {
	if m[k] == nil && len(m) < maxGroups {
		m[k] = new(V)
	}
	return m[k]
}

// Accepted records that the server accepted an attempt, which resets its counts.
func (t *Throttle) Accepted(a Attempt, now time.Time) {
	delete(t.failures, a.passwordGroup())
	if g := t.guessesOf(&a); g != nil {
		g.Accept(a.fingerprint())
	}
	if len(t.acceptedAt) < maxGroups {
		t.acceptedAt[a.passwordGroup()] = now
	}
}

// Expire drops old failures and exemptions. Call it periodically.
func (t *Throttle) Expire(now time.Time) {
	maps.DeleteFunc(t.failures, func(_ group, f *throttle.Failures) bool { return f.Expired(now) })
	maps.DeleteFunc(t.guesses, func(_ source, g *throttle.Guesses) bool { return g.Expired(now) })
	if len(t.failures) == 0 && len(t.guesses) == 0 && now.Sub(t.sweptAt) < t.exemptDuration/sweepsPerMaxAge { // no login is throttled, so acceptedAt is not consulted
		return
	}
	t.sweptAt = now
	maps.DeleteFunc(t.acceptedAt, func(_ group, at time.Time) bool { return now.Sub(at) >= t.exemptDuration })
}
