package throttle

import (
	"hash/maphash"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"
)

// Realm is a way to log in. Each has its own counts, so that guesses on the clients' port cannot lock an operator out of
// the HTTP port, even if both have the same address.
type Realm uint8

// The realms.
const (
	Mapped  Realm = iota // auth.users
	Console              // admin.users, on the clients' port
	HTTP                 // admin.users, by Basic authentication
)

// Source is a group of attempts whose failures are counted together. User need not exist, so that the throttle does not
// reveal which users do.
type Source struct {
	Realm   Realm
	User    string
	Address string // without a port
}

// attempt is the input of a Fingerprint. The source makes the fingerprints of one password differ.
type attempt struct {
	source   uint64
	password string
}

// maxSources limits each table of Passwords. The least recently used source gives way.
const maxSources = 64 << 10

// Passwords implements clients.failed_logins for the passwords that the node checks itself. It is safe for concurrent
// use. A nil or unconfigured Passwords throttles nothing.
type Passwords struct {
	seed maphash.Seed // the tables have hashes as keys, because clients choose the length of a name

	mu         sync.Mutex
	limit      int
	trustFor   time.Duration
	failures   *simplelru.LRU[uint64, *Guesses]
	acceptedAt *simplelru.LRU[uint64, time.Time]
}

// NewPasswords returns a throttle that is off until Configure is called.
func NewPasswords() *Passwords {
	p := &Passwords{seed: maphash.MakeSeed()}
	p.failures, _ = simplelru.NewLRU[uint64, *Guesses](maxSources, nil) // fails only for sizes below 1
	p.acceptedAt, _ = simplelru.NewLRU[uint64, time.Time](maxSources, nil)
	return p
}

// Configure sets how many logins of a source may fail before it is throttled (0 means unlimited), and how long a
// source stays trusted after a successful login.
func (p *Passwords) Configure(limit int, trustFor time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.limit = limit
	p.trustFor = trustFor
}

// Check calls verify, which reports whether a login is valid, and records the result. It returns true if the login must
// be rejected as throttled. That is never so after verify has returned true.
//
// While a source is throttled, verify is not called, because otherwise guessing would go on at full speed. A trusted
// source is the exception: many programs can share an address, and one with a wrong password must not lock out the others.
func (p *Passwords) Check(s Source, password string, now time.Time, verify func() bool) (throttled bool) {
	if p == nil {
		verify()
		return false
	}
	s.User = strings.ToLower(s.User)
	key := maphash.Comparable(p.seed, s)
	tried := Fingerprint(maphash.Comparable(p.seed, attempt{key, password}))
	blocked, trusted := p.start(key, tried, now)
	switch {
	case blocked && !trusted:
	case verify():
		p.accept(key, tried, now)
		return false
	case !blocked:
		p.refuse(key, tried, now)
	}
	return blocked
}

func (p *Passwords) start(key uint64, tried Fingerprint, now time.Time) (blocked, trusted bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	f, failed := p.failures.Get(key)
	switch {
	case !failed:
	case p.limit == 0, f.Expired(now):
		p.failures.Remove(key)
	case f.Blocks(tried, p.limit, now):
		at, accepted := p.acceptedAt.Peek(key)
		return true, accepted && now.Sub(at) < p.trustFor
	default:
		f.Start(tried, p.limit, now)
	}
	return false, false
}

func (p *Passwords) accept(key uint64, tried Fingerprint, now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.limit == 0 {
		return
	}
	if f, failed := p.failures.Peek(key); failed {
		f.Accept(tried)
	}
	p.acceptedAt.Add(key, now)
}

func (p *Passwords) refuse(key uint64, tried Fingerprint, now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.limit == 0 {
		return
	}
	f, failed := p.failures.Get(key)
	if !failed {
		f = new(Guesses)
		p.failures.Add(key, f)
	}
	f.Add(tried, now)
}
