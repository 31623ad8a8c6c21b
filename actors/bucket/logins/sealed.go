package logins

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"hash/maphash"

	"github.com/hashicorp/golang-lru/v2/simplelru"

	"sluice.internal/sluice.git/tds"
)

// sealedLogins holds LOGIN7 messages, passwords included, encrypted with a
// random key that is never exposed. A login stays while a session references it,
// and for one or two sweeps after that.
//
// The indexes have hashes as their keys, because each would otherwise copy every tenant's pool key. A lookup confirms
// what it finds, so a collision only evicts a login.
type sealedLogins struct {
	aead    cipher.AEAD
	seed    maphash.Seed
	byID    *simplelru.LRU[uint64, *sealedLogin]
	newest  map[uint64]*sealedLogin // for each pool key, its most recently accepted stored login
	lastRef uint64
	unused  map[*sealedLogin]struct{} // the stored logins that no session references
}

type sealedLogin struct {
	id         ID
	ciphertext []byte
	ref        uint64 // distinguishes this entry from a dropped one with the same id
	sessions   int
	stale      bool // no session referenced this login at the previous sweep
}

// maxStoredLogins limits the stored logins; the least recently used is evicted.
const maxStoredLogins = 16 << 10

func newSealedLogins() sealedLogins {
	// None of these calls can fail with these sizes.
	var key [32]byte
	_, _ = rand.Read(key[:])
	block, _ := aes.NewCipher(key[:])
	aead, _ := cipher.NewGCMWithRandomNonce(block)
	l := sealedLogins{aead: aead, seed: maphash.MakeSeed(), newest: map[uint64]*sealedLogin{}, unused: map[*sealedLogin]struct{}{}}
	l.byID, _ = simplelru.NewLRU(maxStoredLogins, func(_ uint64, s *sealedLogin) {
		delete(l.unused, s)
		if pool := l.hashKey(s.id); l.newest[pool] == s {
			delete(l.newest, pool)
		}
	})
	return l
}

func (l *sealedLogins) hashID(id ID) uint64  { return maphash.Comparable(l.seed, id.storeKey()) }
func (l *sealedLogins) hashKey(id ID) uint64 { return maphash.Comparable(l.seed, id.Key) }

// peek returns a stored login, or nil.
func (l *sealedLogins) peek(id ID) *sealedLogin {
	if s, ok := l.byID.Peek(l.hashID(id)); ok && s.id == id.storeKey() {
		return s
	}
	return nil
}

// get is like peek, but marks the login as recently used.
func (l *sealedLogins) get(id ID) *sealedLogin {
	if s, ok := l.byID.Get(l.hashID(id)); ok && s.id == id.storeKey() {
		return s
	}
	return nil
}

// remove drops a login, and reports whether it was stored.
func (l *sealedLogins) remove(id ID) bool { return l.peek(id) != nil && l.byID.Remove(l.hashID(id)) }

// Store saves a login that the server accepted, and reports whether it is now stored. If id is
// already stored, Store only marks it as recently used, and login may be nil. Only transaction
// pooling stores logins, because other sessions keep their connection.
func (c *Cache) Store(id ID, login *tds.Login7) bool { return c.sealed.store(id, login) != nil }

// Retain is like Store, but keeps the login until the session calls Release with
// the returned reference. It returns 0 if the login is not stored.
func (c *Cache) Retain(id ID, login *tds.Login7) (ref uint64) {
	s := c.sealed.store(id, login)
	if s == nil {
		return 0
	}
	s.sessions++
	delete(c.sealed.unused, s)
	return s.ref
}

// Release drops a reference from Retain. It ignores a reference to a login that
// was dropped in the meantime, even if the same login has been stored again.
func (c *Cache) Release(id ID, ref uint64) {
	if s := c.sealed.peek(id); s != nil && s.ref == ref && s.sessions > 0 {
		if s.sessions--; s.sessions == 0 {
			c.sealed.unused[s] = struct{}{}
		}
	}
}

// Load decrypts a stored login. It returns nil if there is none.
func (c *Cache) Load(id ID) *tds.Login7 {
	s := c.sealed.get(id)
	if s == nil {
		return nil
	}
	plain, err := c.sealed.aead.Open(nil, nil, s.ciphertext, nil)
	if err != nil {
		return nil
	}
	defer clear(plain)
	login, err := tds.DecodeLogin7(plain)
	if err != nil {
		return nil
	}
	return &login
}

// Newest returns the credentials that were stored last for id's pool key, or
// id.Digest if there are none.
func (c *Cache) Newest(id ID) Digest {
	if s := c.sealed.newest[c.sealed.hashKey(id)]; s != nil && s.id.Key == id.Key {
		return s.id.Digest
	}
	return id.Digest
}

// Using returns the stored logins with credentials d, the most recently used
// last.
func (c *Cache) Using(d Digest) (found []ID) {
	for _, s := range c.sealed.byID.Values() {
		if s.id.Digest == d {
			found = append(found, s.id)
		}
	}
	return found
}

// Matching returns the stored credentials of a user whose password has the given Hint.
func (c *Cache) Matching(user string, hint uint32) (found []Digest) {
	user = FoldName(user)
	seen := map[Digest]bool{}
	for _, s := range c.sealed.byID.Values() {
		if seen[s.id.Digest] || s.id.Key.Holder != nil || FoldName(s.id.Key.User) != user {
			continue
		}
		seen[s.id.Digest] = true
		if login := c.Load(s.id); login != nil && Hint(user, login.Password) == hint {
			found = append(found, s.id.Digest)
		}
	}
	return found
}

func (l *sealedLogins) store(id ID, login *tds.Login7) *sealedLogin {
	if !id.Key.Transaction {
		return nil
	}
	id = id.storeKey()
	if s := l.get(id); s != nil {
		s.stale = false
		l.newest[l.hashKey(id)] = s
		return s
	}
	if login == nil {
		return nil
	}
	plain := login.Append(nil)
	defer clear(plain)
	l.lastRef++
	s := &sealedLogin{id: id, ciphertext: l.aead.Seal(nil, nil, plain, nil), ref: l.lastRef}
	hash := l.hashID(id)
	l.byID.Remove(hash) // Add would replace a colliding login without cleaning up after it
	l.byID.Add(hash, s)
	l.unused[s] = struct{}{}
	l.newest[l.hashKey(id)] = s
	return s
}

// sweep drops the logins that have had no session since the previous sweep.
func (l *sealedLogins) sweep() {
	for s := range l.unused {
		if s.stale {
			l.remove(s.id)
		}
		s.stale = true
	}
}
