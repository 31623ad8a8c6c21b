package node

import (
	"cmp"
	"context"
	"sync"
	"time"

	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/internal/sleep"
)

// loginCheckInterval is how often checkBucketLogins looks for logins that are due.
const loginCheckInterval = 10 * time.Second

// checkBucketLogins tests the buckets' own logins that nothing else uses, as in session pooling, until ctx ends. The
// status then shows a rejection before a switch to transaction pooling depends on the login. A server without
// connections is left alone.
func (n *Node) checkBucketLogins(ctx context.Context) {
	for sleep.For(ctx, loginCheckInterval) {
		var tests sync.WaitGroup
		for _, rb := range n.bucketList() {
			inUse := rb.metrics.Governor.Gauges.Open.Load() > 0 && !rb.pool.paused.Load() && !n.life.Phase().Replaced()
			if database := rb.pool.clientDatabase.Load(); inUse && database != nil && rb.pool.code.LoginCheckDue() {
				tests.Go(func() {
					ctx, cancel := context.WithTimeout(ctx, loginTestTimeout)
					defer cancel()
					_ = rb.pool.code.TestLogin(ctx, *database) // the library keeps the result for the status
				})
			}
		}
		tests.Wait()
	}
}

// noteClientDatabase chooses the database for checkBucketLogins. It must name one, because the server rejects a
// contained user otherwise.
func (p *pool) noteClientDatabase(who session.Client) {
	if p != nil && p.clientDatabase.Load() == nil {
		p.clientDatabase.Store(new(cmp.Or(who.Database, backend.NeutralDatabase)))
	}
}
