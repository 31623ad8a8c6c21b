package tablestore

import (
	"hash/maphash"
	"sync"
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"

	"sluice.internal/sluice.git/backend/savedtables"
)

const (
	// maxChecks bounds the results of one bucket, at about 150 bytes each. Each tenant may have its own login.
	maxChecks = 8192
	// RecheckAfter is how long a failed self-check stands, so that a later GRANT or patch takes effect.
	RecheckAfter = 10 * time.Minute
)

// Subject is what one self-check is valid for.
type Subject struct {
	Address string // of the server
	Product [4]byte
	Login   string
	Format  savedtables.Format
}

// Checks remembers the self-checks of a bucket. The zero value is ready for concurrent use.
type Checks struct {
	mu      sync.Mutex
	seed    maphash.Seed
	results *simplelru.LRU[uint64, result] // nil until it is first used
}

type result struct {
	running  bool
	paused   bool // it has ended without a verdict
	progress savedtables.Progress
	failure  *savedtables.Failure // nil if the self-check has passed, or has no verdict yet
	failedAt time.Time
}

// Standing is what is known about a Subject.
type Standing uint8

// The standings.
const (
	Due     Standing = iota // the caller must run the self-check, and then call End or Abandon
	Running                 // another client runs it
	Passed
	Failed
)

// Begin returns the standing of a subject, with the failure if it is Failed.
func (c *Checks) Begin(s Subject, now time.Time) (Standing, *savedtables.Failure) {
	c.mu.Lock()
	defer c.mu.Unlock()
	key := c.keyOf(s)
	switch r, known := c.results.Get(key); {
	case !known, r.failure != nil && now.Sub(r.failedAt) >= RecheckAfter:
		c.results.Add(key, result{running: true})
		return Due, nil
	case r.paused:
		c.results.Add(key, result{running: true, progress: r.progress})
		return Due, nil
	case r.running:
		return Running, nil
	case r.failure != nil:
		return Failed, r.failure
	}
	return Passed, nil
}

// End records the verdict of a self-check. failure is nil if it has passed.
func (c *Checks) End(s Subject, failure *savedtables.Failure, now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	key := c.keyOf(s)
	c.results.Add(key, result{failure: failure, failedAt: now})
}

// Progress returns the point from which a self-check continues.
func (c *Checks) Progress(s Subject) savedtables.Progress {
	c.mu.Lock()
	defer c.mu.Unlock()
	key := c.keyOf(s)
	r, _ := c.results.Peek(key)
	return r.progress
}

// Advance records the progress of a running self-check.
func (c *Checks) Advance(s Subject, p savedtables.Progress) {
	c.mu.Lock()
	defer c.mu.Unlock()
	key := c.keyOf(s)
	if r, _ := c.results.Peek(key); r.running {
		c.results.Add(key, result{running: true, progress: p})
	}
}

// Abandon lets another client continue a self-check that has ended without a verdict. After End it does nothing.
func (c *Checks) Abandon(s Subject) {
	c.mu.Lock()
	defer c.mu.Unlock()
	key := c.keyOf(s)
	if r, _ := c.results.Peek(key); r.running {
		c.results.Add(key, result{paused: true, progress: r.progress})
	}
}

// keyOf must be called with mu held.
func (c *Checks) keyOf(s Subject) uint64 {
	if c.results == nil {
		c.seed = maphash.MakeSeed()
		c.results, _ = simplelru.NewLRU[uint64, result](maxChecks, nil) // fails only for sizes below 1
	}
	return maphash.Comparable(c.seed, s)
}
