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

// maxSources limits each table of Passwords. The least recently used source gives way.
const maxSources = 64 << 10

// Passwords implements clients.failed_logins for the passwords that the node checks itself. It is safe for concurrent
// use. A nil or unconfigured Passwords throttles nothing.
type Passwords struct {
	seed maphash.Seed // the tables have hashes as keys, because clients choose the length of a name

	mu         sync.Mutex
	limit      int
	trustFor   time.Duration
	failures   *simplelru.LRU[uint64, *Failures]
	acceptedAt *simplelru.LRU[uint64, time.Time]
}

// NewPasswords returns a throttle that is off until Configure is called.
func NewPasswords() *Passwords {
	p := &Passwords{seed: maphash.MakeSeed()}
	p.failures, _ = simplelru.NewLRU[uint64, *Failures](maxSources, nil) // fails only for sizes below 1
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
func (p *Passwords) Check(s Source, now time.Time, verify func() bool) (throttled bool) {
	if p == nil {
		verify()
		return false
	}
	s.User = strings.ToLower(s.User)
	key := maphash.Comparable(p.seed, s)
	blocked, trusted := p.start(key, now)
	switch {
	case blocked && !trusted:
	case verify():
		p.accept(key, now)
		return false
	case !blocked:
		p.refuse(key, now)
	}
	return blocked
}

func (p *Passwords) start(key uint64, now time.Time) (blocked, trusted bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	f, failed := p.failures.Get(key)
	switch {
	case !failed:
	case p.limit == 0, f.Expired(now):
		p.failures.Remove(key)
	case f.Blocks(p.limit, now):
		at, accepted := p.acceptedAt.Peek(key)
		return true, accepted && now.Sub(at) < p.trustFor
	default:
		f.Start(p.limit, now)
	}
	return false, false
}

func (p *Passwords) accept(key uint64, now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.limit > 0 {
		p.failures.Remove(key)
		p.acceptedAt.Add(key, now)
	}
}

func (p *Passwords) refuse(key uint64, now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.limit == 0 {
		return
	}
	f, failed := p.failures.Get(key)
	if !failed {
		f = new(Failures)
		p.failures.Add(key, f)
	}
	f.Add(now)
}
