package logins

import (
	"crypto/subtle"
	"errors"
	"maps"
	"time"

	"sluice.internal/sluice.git/backend"
)

// Cache remembers four things about logins that the server accepted:
//
//   - the digest of the last accepted password of each pool key, or of each accepted
//     credential of an identity, which proves later logins (Accepted, Proven);
//   - the server's response, with which a proven login is answered without a
//     connection (answers.go);
//   - the encrypted LOGIN7 message, with which connections are opened for sessions
//     that hold none (sealed.go);
//   - whether each user has more than one database (databases.go).
type Cache struct {
	maxAge    time.Duration
	proofs    map[ID]proof
	oldest    time.Time // no proof is older than this, so Expire need not scan until this time plus maxAge
	sweptAt   time.Time // when Expire last scanned proofs
	responses map[backend.Key]*backend.Answer
	unpruned  bool // PruneAnswers may find something new to drop; see HasNewAnswers
	// responseDatabases has the databases of all cached responses, or is nil. It lets ForgetDatabase skip its scan: a
	// PAUSE calls that for up to 256 names in each bucket, and most of those databases belong to other buckets.
	responseDatabases nameFilter
	sealed            sealedLogins
	databases         map[string]databaseUse // by user
}

// proof is the digest of the password that the server last accepted for a pool key.
type proof struct {
	digest     Digest
	acceptedAt time.Time
}

func (p *proof) matches(d *Digest) bool { return subtle.ConstantTimeCompare(p.digest[:], d[:]) == 1 }

// maxProofs limits the pool keys whose accepted password is cached. The server
// verifies the logins of other keys.
const maxProofs = 16 << 10

// NewCache returns an empty cache, in which no login counts as verified until SetMaxAge is called.
func NewCache() *Cache {
	return &Cache{proofs: map[ID]proof{}, responses: map[backend.Key]*backend.Answer{}, sealed: newSealedLogins(), databases: map[string]databaseUse{}}
}

// SetMaxAge sets how long an accepted login counts as verified.
func (c *Cache) SetMaxAge(maxAge time.Duration) { c.maxAge = maxAge }

// Accepted records that the server accepted a login.
func (c *Cache) Accepted(id ID, now time.Time) {
	if len(c.proofs) == 0 || now.Before(c.oldest) {
		c.oldest = now
	}
	putBounded(c.proofs, maxProofs, id.proofKey(), proof{id.Digest, now})
}

// Proven reports whether the server accepted this exact login less than the
// maximum age ago. Digests are compared in constant time.
func (c *Cache) Proven(id ID, now time.Time) bool {
	p, ok := c.proofs[id.proofKey()]
	return ok && p.matches(&id.Digest) && now.Sub(p.acceptedAt) < c.maxAge
}

// Refused updates the cache after a login has failed with err:
//   - Any refusal by the server drops the cached response.
//   - Bad credentials also drop the stored login.
//   - A wrong password drops only its own proofs, so it cannot evict the right password.
//   - A disabled, locked or expired login drops all of the user's proofs.
//
// Other errors, such as an unreachable server, change nothing.
func (c *Cache) Refused(id ID, err error) {
	var refused *backend.LoginError
	if errors.As(err, &refused) {
		c.ForgetAnswer(id.Key)
	}
	if !BadCredentials(err) {
		return
	}
	// An identity's stored LOGIN7 is not removed, because its other credentials use it too.
	stored := id.Key.Holder != nil || c.sealed.remove(id)
	p, ok := c.proofs[id.proofKey()]
	switch {
	case refused.Errors[0].Number != wrongPassword:
		c.Reverify(id.Key.User)
	case stored || ok && p.matches(&id.Digest): // the password has changed, probably for all pool keys
		maps.DeleteFunc(c.proofs, func(_ ID, p proof) bool { return p.matches(&id.Digest) })
	}
}

// Doubt replaces Refused while a rejection awaits its second attempt. It keeps the stored login, which that attempt needs.
func (c *Cache) Doubt(id ID) {
	c.ForgetAnswer(id.Key)
	c.Reverify(id.Key.User)
}

// Reverify drops the verified credentials of a user, so that the server verifies
// the user's next logins.
func (c *Cache) Reverify(user string) {
	user = FoldName(user)
	maps.DeleteFunc(c.proofs, func(id ID, _ proof) bool { return FoldName(id.Key.User) == user })
}

// ForgetUser drops the verified credentials and stored logins of a user whose password has changed.
func (c *Cache) ForgetUser(user string) {
	c.Reverify(user)
	user = FoldName(user)
	for _, s := range c.sealed.byID.Values() {
		if s.id.Key.Holder == nil && FoldName(s.id.Key.User) == user {
			c.sealed.remove(s.id)
		}
	}
}

// ForgetServer drops all verified credentials and cached responses, because the bucket may
// now point at another server. Stored logins stay: their sessions need them to connect to it.
func (c *Cache) ForgetServer() {
	clear(c.proofs)
	clear(c.responses)
}

// sweepsPerMaxAge is how often, at most, Expire scans all accepted logins per maximum age. With many tenants, some
// logins expire every second, which would otherwise cause a scan each time.
const sweepsPerMaxAge = 8

// Expire drops verified credentials that have reached the maximum age, and stored
// logins that no session has used since the previous call. Call it periodically.
func (c *Cache) Expire(now time.Time) {
	c.sealed.sweep()
	c.responseDatabases = nil
	if now.Sub(c.oldest) < c.maxAge || now.Sub(c.sweptAt) < c.maxAge/sweepsPerMaxAge {
		return
	}
	c.sweptAt = now
	c.oldest = now
	for id, p := range c.proofs {
		if now.Sub(p.acceptedAt) >= c.maxAge {
			delete(c.proofs, id)
			c.unpruned = true
		} else if p.acceptedAt.Before(c.oldest) {
			c.oldest = p.acceptedAt
		}
	}
}
