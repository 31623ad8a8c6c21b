package credential

import (
	"cmp"
	"crypto/rand"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"weak"
)

// Digest identifies a credential without revealing it.
type Digest = [32]byte

// Holder stands for one identity at one bucket. The pointer to it is part of the pool key, so the
// identity shares connections with no other identity, and with no SQL login of the same name. It
// holds the credential that opens connections for the identity's connected clients. It is safe for
// concurrent use.
type Holder struct {
	identity Identity
	// Connections counts the identity's open connections in transaction pooling.
	Connections atomic.Int32

	mu         sync.Mutex
	credential Credential // nil until a credential has been accepted
	digest     Digest
	refused    bool
	loginOnly  bool // the last stored credential was LoginOnly
}

// Fixed returns a Holder that belongs to no client, for a login of the node itself. Its digest is
// random.
func Fixed(id Identity, c Credential) *Holder {
	h := &Holder{identity: id, credential: c}
	_, _ = rand.Read(h.digest[:]) // never fails
	return h
}

// Identity returns the identity. It has not necessarily been verified yet.
func (h *Holder) Identity() Identity { return h.identity }

// maxUserName is the length of the longest user name in a LOGIN7.
const maxUserName = 128

// String returns the user name in the identity's pool keys, which is never empty for a client.
func (h *Holder) String() string {
	name := cmp.Or(h.identity.Name, h.identity.Key)
	return strings.ToValidUTF8(name[:min(len(name), maxUserName)], "")
}

// Keep makes the verified credential c the current one. It does nothing if the current credential
// expires later than c and no server has refused it.
func (h *Holder) Keep(c Credential, d Digest) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.credential == nil || h.refused || !Outlasts(h.credential.Expires(), c.Expires()) {
		h.credential = c
		h.digest = d
		h.refused = false
		_, h.loginOnly = c.(LoginOnly)
	}
}

// Outlasts reports whether expiry a is later than b. The zero time means never.
func Outlasts(a, b time.Time) bool { return !b.IsZero() && (a.IsZero() || a.After(b)) }

// Refused records that a server has rejected a credential. If that is the current one, the next
// verified credential replaces it, even if the new one expires sooner.
func (h *Holder) Refused(d Digest) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.refused = h.refused || h.digest == d
}

// Newest returns the current credential, or nil if there is none or it has expired.
func (h *Holder) Newest(now time.Time) (Credential, Digest) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.credential != nil && Expired(h.credential, now) {
		h.credential = nil
	}
	return h.credential, h.digest
}

// Outlived reports whether the identity's credential has expired and was LoginOnly (checked only at
// login). The identity's open connections then still work, but no new one can be opened. h may be nil.
func (h *Holder) Outlived(now time.Time) bool {
	if h == nil {
		return false
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.loginOnly && (h.credential == nil || Expired(h.credential, now))
}

// Holders gives all clients of an identity the same Holder. A Holder is dropped, with its credential,
// when no client, connection or cached login refers to it. The zero value is ready, and it is safe for
// concurrent use.
type Holders struct {
	mu   sync.Mutex
	live map[holderKey]weak.Pointer[Holder]
}

type holderKey struct{ bucket, name, key string }

// Of returns the Holder of an identity at a bucket. Buckets do not share Holders, so that a
// credential that one server accepts does not affect logins to another server.
func (hs *Holders) Of(bucket string, id Identity) *Holder {
	key := holderKey{bucket, id.Name, id.Key}
	hs.mu.Lock()
	defer hs.mu.Unlock()
	if h := hs.live[key].Value(); h != nil {
		return h
	}
	if hs.live == nil {
		hs.live = map[holderKey]weak.Pointer[Holder]{}
	}
	h := &Holder{identity: id}
	hs.live[key] = weak.Make(h)
	runtime.AddCleanup(h, hs.drop, key)
	return h
}

func (hs *Holders) drop(key holderKey) {
	hs.mu.Lock()
	defer hs.mu.Unlock()
	if hs.live[key].Value() == nil { // if it is not nil, the identity already has a new Holder
		delete(hs.live, key)
	}
}
