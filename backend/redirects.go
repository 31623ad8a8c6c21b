package backend

import (
	"sync"
	"time"

	"sluice.internal/sluice.git/tds"
)

const (
	// redirectValidFor is how long a redirect is cached, and so how long a routing change can go unnoticed.
	redirectValidFor   = time.Minute
	maxCachedRedirects = 4096
)

// Redirects caches where a target's server redirects logins. A login with integrated authentication
// can be sent only once, so it uses the cache to go straight to the final server. Entries are keyed
// by database and application intent, because routing does not depend on the user. A nil *Redirects
// caches nothing.
type Redirects struct {
	mu    sync.Mutex
	known map[redirectKey]cachedRedirect
}

type redirectKey struct {
	database string
	readOnly bool
}

type cachedRedirect struct {
	to tds.Routing
	at time.Time
}

// Redirects returns the target's redirect cache, or nil.
func (t *Target) Redirects() *Redirects {
	if t.Learnt == nil {
		return nil
	}
	return &t.Learnt.redirects
}

// Lookup returns where logins like l were recently sent, nil if nowhere.
func (r *Redirects) Lookup(l *tds.Login7) *tds.Routing {
	if r == nil {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if known, ok := r.known[redirectKey{l.Database, l.ReadOnly()}]; ok && time.Since(known.at) < redirectValidFor {
		return &known.to
	}
	return nil
}

// Set records where logins like l are redirected. If to is nil, the entry is deleted.
func (r *Redirects) Set(l *tds.Login7, to *tds.Routing) {
	if r == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	key := redirectKey{l.Database, l.ReadOnly()}
	if to == nil {
		delete(r.known, key)
		return
	}
	if r.known == nil || len(r.known) >= maxCachedRedirects {
		r.known = map[redirectKey]cachedRedirect{}
	}
	r.known[key] = cachedRedirect{*to, time.Now()}
}
