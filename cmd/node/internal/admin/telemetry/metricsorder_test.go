package telemetry_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/internal/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/sandbox"
)

// Each call gets the connection when the previous one is canceled, so drivers cancel running calls.
func checkQueueOrderMetrics(t *testing.T, seen *changedFamilies) {
	const clients, timeout = 6, 1800 * time.Millisecond
	c := nodetest.Config(nodetest.Bucket("bucket-001", nodetest.Server(t, sandbox.Options{}), 1, "app1"))
	c.Proxy.Pooling = configs.PoolingTransaction
	n := nodetest.Start(t, c)
	m := metricChecker{t, n, seen}
	db := n.Open(t, "app1")
	nodetest.One[int](t, db, "SELECT 1")
	var drivers sync.WaitGroup
	defer drivers.Wait()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	m.expect("drivers time out", func() {
		for i := range time.Duration(clients) {
			drivers.Go(func() {
				testwait.Pause(ctx, i*timeout/clients)
				for ctx.Err() == nil {
					call, cancel := context.WithTimeout(ctx, timeout)
					_, _ = db.ExecContext(call, "WAITFOR DELAY '01:00:00'") // always canceled
					cancel()
				}
			})
		}
	}, metricChanges{"proxy_queue_newest_first": "=1"})
	m.expect("the overload ends", stop, metricChanges{"proxy_queue_newest_first": "=0"})
}
