package logins

import (
	"maps"
	"strings"

	"sluice.internal/sluice.git/backend"
)

// maxResponses limits the cached login responses. A login without a cached
// response needs a connection.
const maxResponses = maxProofs

// StoreAnswer caches the server's response to a login with the given pool key.
func (c *Cache) StoreAnswer(key backend.Key, a *backend.Answer) {
	putBounded(c.responses, maxResponses, key, a)
	c.unpruned = true
	c.responseDatabases = nil
}

// HasNewAnswers reports whether a response has been stored, or a verified password has expired, since the
// last call of PruneAnswers.
func (c *Cache) HasNewAnswers() bool { return c.unpruned }

// Answer returns the cached response for a pool key, or nil. It does not check
// credentials: send it only to a client for which Proven is true.
func (c *Cache) Answer(key backend.Key) *backend.Answer { return c.responses[key] }

// ForgetAnswer drops the cached response for a pool key, so that the next login goes to the server.
func (c *Cache) ForgetAnswer(key backend.Key) { delete(c.responses, key) }

// ForgetDatabase drops the cached responses to logins that ask for a database or
// end up in it. An empty name means all databases.
func (c *Cache) ForgetDatabase(database string) {
	if database == "" {
		clear(c.responses)
		return
	}
	if c.responseDatabases != nil && !c.responseDatabases.mayContain(database) {
		return
	}
	c.responseDatabases = make(nameFilter, 0, 2*len(c.responses))
	maps.DeleteFunc(c.responses, func(k backend.Key, a *backend.Answer) bool {
		if a == nil {
			return true
		}
		c.responseDatabases = c.responseDatabases.with(a.Database).with(k.Database)
		return strings.EqualFold(a.Database, database) || strings.EqualFold(k.Database, database)
	})
}

// ForgetLogin drops the cached responses and verified credentials of a login that
// is being altered or dropped.
func (c *Cache) ForgetLogin(user string) {
	c.Reverify(user)
	user = FoldName(user)
	maps.DeleteFunc(c.responses, func(k backend.Key, _ *backend.Answer) bool { return FoldName(k.User) == user })
}

// PruneAnswers drops the cached responses of pool keys that have no open connection. Their database
// may have been dropped, and the next login must find that out from the server.
//
// A Shareable response is also kept while a connection to the neutral database can serve it. The
// server checks the database at each USE on that connection.
//
// The response to a verified password is also kept while its database is known to exist.
func (c *Cache) PruneAnswers(connected, exists func(backend.Key, *backend.Answer) bool) {
	c.unpruned = false
	maps.DeleteFunc(c.responses, func(k backend.Key, a *backend.Answer) bool {
		if a == nil {
			return true
		}
		if exists(k, a) {
			if _, verified := c.proofs[ID{Key: k}]; verified {
				return false
			}
		}
		return !connected(k, a) && (!a.Shareable || !connected(a.NeutralKey(k), a))
	})
}
