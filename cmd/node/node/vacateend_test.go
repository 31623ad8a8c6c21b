package node_test

import (
	"context"
	"database/sql"
	"fmt"
	"sync"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
)

// vacatingPair starts two nodes that spell their server's address differently.
func vacatingPair(t *testing.T, pooling configs.PoolingMode) (f *nodetest.Fleet, a, b *nodetest.Node) {
	t.Helper()
	f = nodetest.NewFleet(t, 60)
	runDirectly(t, f.SQL, createShop)
	start := func(name, host string) *nodetest.Node {
		c := f.Config(name)
		c.DefaultBucket, c.Proxy.Pooling, c.Buckets[0].Host = "bucket-001", pooling, host
		return f.Start(c)
	}
	a, b = start("node-1", "127.0.0.1"), start("node-2", "localhost")
	f.AwaitGrants()
	nodetest.Eventually(t, "the nodes know each other", func() bool { return peerCount(a) == 1 && peerCount(b) == 1 })
	return f, a, b
}

// visitAsShop runs one request as a new client.
func visitAsShop(t *testing.T, n *nodetest.Node) {
	t.Helper()
	db := shopPool(t, n)
	defer nodetest.MustClose(t, db)
	nodetest.One[int](t, db, "SELECT 1")
}

func shopSessions(t *testing.T, q nodetest.Querier) int {
	t.Helper()
	return nodetest.One[int](t, q, "SELECT COUNT(*) FROM sys.dm_exec_sessions WHERE login_name = 'shop'"+aboutLoad)
}

// No node pools the connections while the request runs, and all do again once it is canceled.
func TestPoolingResumesWhenTheRequestEnds(t *testing.T) {
	t.Parallel()
	for _, pooling := range []configs.PoolingMode{configs.PoolingSession, configs.PoolingTransaction} {
		t.Run(string(pooling), func(t *testing.T) {
			_, a, b := vacatingPair(t, pooling)
			observer := a.Conn(t, "master")
			for _, change := range []string{"ALTER DATABASE app1 SET RECOVERY SIMPLE", "ALTER LOGIN shop DISABLE"} {
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				admin, done := a.Open(t, "master"), make(chan struct{})
				go func() {
					defer close(done)
					_, _ = admin.ExecContext(ctx, "WAITFOR DELAY '01:00:00'"+unreachableStatement(change))
				}()
				nodetest.Eventually(t, "the request runs", func() bool {
					return nodetest.One[int](t, observer, "SELECT COUNT(*) FROM sys.dm_exec_requests WHERE command = 'WAITFOR'") == 1
				})
				visitAsShop(t, a)
				visitAsShop(t, b)
				nodetest.Eventually(t, "released connections are closed", func() bool { return shopSessions(t, observer) == 0 })
				cancel()
				<-done
				nodetest.Eventually(t, "both nodes pool again", func() bool {
					visitAsShop(t, a)
					visitAsShop(t, b)
					nodetest.Eventually(t, "the connection is released", func() bool { return b.Gauges().Unused() == b.Gauges().Open.Load() })
					return b.Gauges().Unused() > 0 && shopSessions(t, observer) >= 2
				})
			}
		})
	}
}

// Connections opened between ALTER LOGIN and its COMMIT may have the old defaults.
func TestLoginChangedInATransactionIsRetiredAtItsEnd(t *testing.T) {
	t.Parallel()
	for _, pooling := range []configs.PoolingMode{configs.PoolingSession, configs.PoolingTransaction} {
		t.Run(string(pooling), func(t *testing.T) {
			_, a, b := vacatingPair(t, pooling)
			admin := a.Conn(t, "master")
			executeAll(t, admin, "BEGIN TRANSACTION", unreachableStatement("ALTER LOGIN shop DISABLE"))
			nodetest.Eventually(t, "pooling continues during the transaction", func() bool {
				visitAsShop(t, b)
				nodetest.Eventually(t, "the connection is released", func() bool { return b.Gauges().Unused() == b.Gauges().Open.Load() })
				return b.Gauges().Unused() > 0 && shopSessions(t, admin) > 0
			})
			executeAll(t, admin, "COMMIT")
			nodetest.Eventually(t, "the login has no session", func() bool { return shopSessions(t, admin) == 0 })
		})
	}
}

func TestConcurrentDropsReachOtherNodes(t *testing.T) {
	t.Parallel()
	f, a, b := vacatingPair(t, configs.PoolingSession)
	admins := map[string]*sql.DB{}
	for i := range 12 {
		name := fmt.Sprint("old", i)
		runDirectly(t, f.SQL, "CREATE DATABASE "+name)
		connectAndDisconnect(t, b.TDS(), name)
		admins[name] = a.Open(t, "master")
	}
	var drops sync.WaitGroup
	for name, db := range admins {
		drops.Go(func() {
			if _, err := db.ExecContext(t.Context(), "DROP DATABASE "+name); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		})
	}
	drops.Wait()
}
