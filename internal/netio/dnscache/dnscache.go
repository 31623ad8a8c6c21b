// Package dnscache limits the DNS lookups of each host name to one per Interval, however many callers need its
// addresses. Go's resolver caches nothing, and EC2 drops a machine's DNS packets beyond 1,024 per second.
package dnscache

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"

	"sluice.internal/sluice.git/internal/panics"
)

const (
	// Interval is the minimum time between the starts of two lookups of a name.
	Interval = 200 * time.Millisecond
	// maxNames limits the cache, because servers can supply names in redirects.
	maxNames = 4096
)

// LookupFunc is net.Resolver's LookupHost.
type LookupFunc func(ctx context.Context, host string) ([]string, error)

// Answer is the result of one lookup. Its callers share the pointer, and must not change it.
type Answer struct {
	IPs []string
	Err error
	At  time.Time // when the lookup ended

	began time.Time
}

// Cache shares lookups among callers. The zero value is ready to use. A nil *Cache shares nothing.
type Cache struct {
	mu    sync.Mutex
	names *simplelru.LRU[string, *name]
}

// name is the state of one host name.
type name struct {
	mu       sync.Mutex
	began    time.Time     // the start of the latest lookup
	latest   *Answer       // nil until a lookup has ended
	replaced chan struct{} // closed when latest changes
}

func (c *Cache) name(host string) *name {
	if c == nil {
		return &name{replaced: make(chan struct{})}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.names == nil {
		c.names, _ = simplelru.NewLRU[string, *name](maxNames, nil) // fails only for a size below 1
	}
	host = strings.ToLower(host)
	n, ok := c.names.Get(host)
	if !ok {
		n = &name{replaced: make(chan struct{})}
		c.names.Add(host, n)
	}
	return n
}

// Get returns the host's latest answer if it is younger than maxAge, even if it is an error. Otherwise Get waits for
// the next answer, and returns an error only if ctx ends first or its own lookup panics.
//
// While callers wait, one of them begins a lookup in each Interval, even if an earlier one is still running. A lost
// packet or a canceled caller therefore does not hold up the others. Each caller begins at most one lookup, which
// ends with ctx. It outlives the call if another lookup answers first.
func (c *Cache) Get(ctx context.Context, host string, maxAge time.Duration, lookup LookupFunc) (*Answer, error) {
	n := c.name(host)
	old, replaced := n.current()
	if old != nil && time.Since(old.At) < maxAge {
		return old, nil
	}
	ended := make(chan error, 1)
	for {
		var nextTurn <-chan time.Time
		now := time.Now()
		if wait, mayBegin := n.takeTurn(old, now); mayBegin {
			go func() { ended <- panics.Catch(func() error { return n.run(ctx, host, lookup, now) }) }()
		} else {
			nextTurn = time.After(wait)
		}
		var err error
		select {
		case <-replaced:
		case <-nextTurn:
		case err = <-ended:
		case <-ctx.Done():
			err = &net.DNSError{Err: ctx.Err().Error(), UnwrapErr: ctx.Err(), Name: host, IsTimeout: errors.Is(ctx.Err(), context.DeadlineExceeded)}
		}
		if a, _ := n.current(); a != old {
			return a, nil
		}
		if err != nil {
			return nil, err
		}
	}
}

func (n *name) current() (latest *Answer, replaced <-chan struct{}) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.latest, n.replaced
}

// takeTurn reports whether a caller that waits for the successor of old must begin a lookup now, or else how long it
// may wait.
func (n *name) takeTurn(old *Answer, now time.Time) (wait time.Duration, mayBegin bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if wait = n.began.Add(Interval).Sub(now); wait > 0 || n.latest != old {
		return wait, false
	}
	n.began = now
	return 0, true
}

// run makes a lookup and publishes its answer, unless a later lookup has overtaken it. If the end of ctx has caused
// an error, run returns that error instead, because it says nothing about the name.
func (n *name) run(ctx context.Context, host string, lookup LookupFunc, began time.Time) error {
	ips, err := lookup(ctx, host)
	if err != nil && HasEnded(ctx) {
		return err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.latest == nil || began.After(n.latest.began) {
		n.latest = &Answer{IPs: ips, Err: err, At: time.Now(), began: began}
		close(n.replaced)
		n.replaced = make(chan struct{})
	}
	return nil
}

// HasEnded reports whether ctx is canceled or past its deadline. A socket can report that deadline before ctx does.
func HasEnded(ctx context.Context) bool {
	by, bounded := ctx.Deadline()
	return ctx.Err() != nil || bounded && !time.Now().Before(by)
}
