package availability

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/actors/bucket/prelogin"
	"sluice.internal/sluice.git/internal/sleep"
	"sluice.internal/sluice.git/tds"
)

const (
	// changeTimeout limits the test of a changed server. It exceeds the time after which a governor reports a
	// server that does not respond.
	changeTimeout = 4 * time.Second
	// retestInterval is the pause between tests of a server whose bucket is paused or has no slot.
	retestInterval = 5 * time.Second
	// maxWarnings is the number of buckets that Test names.
	maxWarnings = 10
)

// ChangedServers tests the servers of buckets that a reload has changed, so that a mistake shows without traffic.
// The governors publish the results. It also runs the server checks of buckets that have no slot on this node,
// because only a request obtains one from the fleet.
type ChangedServers struct {
	buckets func() []Bucket
	wake    chan struct{}

	mu      sync.Mutex
	pending map[string]bool // by bucket id
}

// NewChangedServers returns a ChangedServers for the buckets that the function returns.
func NewChangedServers(buckets func() []Bucket) *ChangedServers {
	return &ChangedServers{buckets: buckets, wake: make(chan struct{}, 1), pending: map[string]bool{}}
}

// Schedule makes Run test the buckets with these ids.
func (c *ChangedServers) Schedule(ids map[string]bool) {
	c.markPending(ids)
	sleep.Wake(c.wake)
}

// Run performs the scheduled and repeated tests until ctx ends.
func (c *ChangedServers) Run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-c.wake:
		case <-time.After(retestInterval):
		}
		ids := c.takePending()
		for _, b := range c.buckets() {
			if b.Gauges.CheckNeedsSlot.Load() {
				ids[b.ID] = true
			}
		}
		if len(ids) > 0 {
			c.Test(ctx, ids)
		}
	}
}

// Test tests the buckets with these ids concurrently, for at most changeTimeout. It returns warnings about the
// servers that have not responded. A paused bucket is tested after its pause.
func (c *ChangedServers) Test(ctx context.Context, ids map[string]bool) (warnings []string) {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	buckets := c.buckets()
	responded := make([]atomic.Bool, len(buckets))
	var tests sync.WaitGroup
	for i, b := range buckets {
		if ids[b.ID] && !b.server().paused {
			tests.Go(func() { b.probe(ctx, func() { responded[i].Store(true) }) })
		}
	}
	tests.Wait()
	again := map[string]bool{}
	for i, b := range buckets {
		switch failure := b.Gauges.Failure.Load(); {
		case !ids[b.ID], responded[i].Load():
		case b.server().paused:
			again[b.ID] = true
		case failure != nil:
			warnings = append(warnings, fmt.Sprintf("bucket %s: the server cannot be reached: %s", b.ID, *failure))
		default:
			warnings = append(warnings, fmt.Sprintf("bucket %s: the server was not tested, because no connection was available within %s", b.ID, changeTimeout))
		}
	}
	c.markPending(again)
	if more := len(warnings) - maxWarnings; more > 0 {
		warnings = append(warnings[:maxWarnings], fmt.Sprintf("the servers of %d more buckets have not responded; run sluice status", more))
	}
	return warnings
}

func (c *ChangedServers) markPending(ids map[string]bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for id := range ids {
		c.pending[id] = true
	}
}

func (c *ChangedServers) takePending() map[string]bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	ids := c.pending
	c.pending = map[string]bool{}
	return ids
}

// probe waits for a handshake with b's server until ctx ends. It calls responded if the server responds, which may be
// after it has returned.
func (b Bucket) probe(ctx context.Context, responded func()) {
	done := make(chan struct{})
	cancel := prelogin.Probe{
		Background: true,
		Responded:  func(tds.PreLogin) { responded() },
		Done:       sync.OnceFunc(func() { close(done) }),
	}.Start(b.Governor)
	defer cancel()
	select {
	case <-done:
	case <-ctx.Done():
	}
}
