package tablestore

import (
	"errors"
	"hash/maphash"
	"sync"
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"

	"sluice.internal/sluice.git/backend/savedtables"
)

const (
	// maxChecks bounds the results of one bucket, at about 150 bytes each. Each tenant may have its own login.
	maxChecks = 8192
	// RecheckAfter is how long a failed self-check or feature stands, so that a later GRANT or patch takes effect.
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
	verdict  Verdict // the last one, which stands while the check is repeated
	endedAt  time.Time
}

// Verdict is the outcome of a self-check. The zero value allows all tables.
type Verdict struct {
	Failure  *savedtables.Failure // why no table may be saved, or nil
	Disabled savedtables.Features
}

// Standing is what is known about a Subject.
type Standing uint8

// The standings.
const (
	Due     Standing = iota // the caller must call Run if it can, and then Abandon
	Running                 // another client runs it
	Passed
	Failed
)

// Begin returns the standing of a subject, with the verdict if it is Passed or Failed.
func (c *Checks) Begin(s Subject, now time.Time) (Standing, Verdict) {
	c.mu.Lock()
	defer c.mu.Unlock()
	key := c.keyOf(s)
	r, known := c.results.Get(key)
	switch {
	case r.running:
		return Running, Verdict{}
	case !known, r.paused, r.verdict != (Verdict{}) && now.Sub(r.endedAt) >= RecheckAfter:
		r.running = true
		r.paused = false
		c.results.Add(key, r)
		return Due, Verdict{}
	case r.verdict.Failure != nil:
		return Failed, r.verdict
	}
	return Passed, r.verdict
}

// Allow returns a *savedtables.Failure unless the subject has passed a self-check with the features, at whatever time.
// Until its first check has ended, a server with the same build as that of the subject provedFor counts as passed.
func (c *Checks) Allow(s, provedFor Subject, needed savedtables.Features) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	key := c.keyOf(s)
	provedFor.Address = s.Address
	switch r, _ := c.results.Get(key); {
	case r.endedAt.IsZero() && s == provedFor:
		return nil
	case r.endedAt.IsZero():
		return &savedtables.Failure{Reason: savedtables.SelfCheckFailed, Detail: "it has not ended on this server, and cannot run in a transaction"}
	case r.verdict.Failure != nil:
		return r.verdict.Failure
	default:
		return r.verdict.Disabled.Allow(needed)
	}
}

// Run continues a self-check with a function such as savedtables.Conn.SelfCheck, and records its progress and any verdict.
// It returns the error of that function.
func (c *Checks) Run(s Subject, check func(*savedtables.Progress) error) (Verdict, error) {
	progress := c.Progress(s)
	err := check(&progress)
	c.advance(s, progress)
	failure, _ := errors.AsType[*savedtables.Failure](err)
	if err != nil && (failure == nil || failure.Reason != savedtables.SelfCheckFailed) {
		return Verdict{}, err
	}
	v := Verdict{Failure: failure, Disabled: progress.Disabled}
	c.end(s, v, time.Now())
	return v, err
}

func (c *Checks) end(s Subject, v Verdict, now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	key := c.keyOf(s)
	c.results.Add(key, result{verdict: v, endedAt: now})
}

// Progress returns the point from which a self-check continues.
func (c *Checks) Progress(s Subject) savedtables.Progress {
	c.mu.Lock()
	defer c.mu.Unlock()
	key := c.keyOf(s)
	r, _ := c.results.Peek(key)
	return r.progress
}

// advance records the progress of a running self-check.
func (c *Checks) advance(s Subject, p savedtables.Progress) {
	c.mu.Lock()
	defer c.mu.Unlock()
	key := c.keyOf(s)
	if r, _ := c.results.Peek(key); r.running {
		r.progress = p
		c.results.Add(key, r)
	}
}

// Abandon lets another client continue a self-check that has ended without a verdict. After a verdict it does nothing.
func (c *Checks) Abandon(s Subject) {
	c.mu.Lock()
	defer c.mu.Unlock()
	key := c.keyOf(s)
	if r, _ := c.results.Peek(key); r.running {
		r.running = false
		r.paused = true
		c.results.Add(key, r)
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
