package telemetry_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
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

// The client connects before a reload sets ignores_errors.
func checkExtendedWaitMetrics(t *testing.T, seen *changedFamilies) {
	server := nodetest.Server(t, sandbox.Options{})
	config := func() *configs.Config {
		c := nodetest.Config(nodetest.Bucket("bucket-001", server, 1, "app1"))
		c.Proxy.Pooling = configs.PoolingTransaction
		return c
	}
	n := nodetest.Start(t, config())
	m := metricChecker{t, n, seen}
	waiter := n.Conn(t, "app1")
	holder := nodetest.BeginHolding(t, n.Open(t, "app1"))
	c := config()
	c.Proxy.QueueTimeout = time.Millisecond
	c.Buckets[0].IgnoresErrors = true
	n.ReloadWith(t, c)
	done := make(chan error, 1)
	m.expect("a request outlasts queue_timeout", func() {
		go func() {
			_, err := waiter.ExecContext(t.Context(), "SET DATEFIRST 3")
			done <- err
		}()
	}, metricChanges{"proxy_extended_waits": "=1", "proxy_extended_wait_holder_seconds": ">0"})
	m.expect("it is served", func() {
		if err := errors.Join(holder.Rollback(), <-done); err != nil {
			t.Error(err)
		}
	}, metricChanges{"proxy_extended_waits": "=0"})
}

func checkEmptyCommitMetrics(t *testing.T, seen *changedFamilies) {
	c := nodetest.Config(nodetest.Bucket("bucket-001", nodetest.Server(t, sandbox.Options{}), 1, "app1"))
	c.Proxy.Pooling = configs.PoolingTransaction
	c.Buckets[0].IgnoresErrors = true
	n := nodetest.Start(t, c)
	program := nodetest.Begin(t, n.Open(t, "app1"))
	holder := nodetest.BeginHolding(t, n.Open(t, "app1"))
	ctx, cancel := context.WithCancel(t.Context()) // at a deadline, the driver would give up its connection
	defer time.AfterFunc(time.Second, cancel).Stop()
	if _, err := program.ExecContext(ctx, "DELETE items"); err == nil {
		t.Fatal("the write has run in a full pool")
	}
	metricChecker{t, n, seen}.expect("a program commits after a timeout", func() {
		if program.Commit() == nil {
			t.Error("the commit has succeeded")
		}
		if err := holder.Rollback(); err != nil {
			t.Error(err)
		}
	}, metricChanges{"proxy_empty_commits_total": "+1"})
}
