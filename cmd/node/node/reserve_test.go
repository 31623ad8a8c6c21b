package node_test

import (
	"database/sql"
	"sync"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
)

// A client holds a lock and needs a second connection, while the others wait for the lock.
func TestReserveResolvesAPoolDeadlock(t *testing.T) {
	t.Parallel()
	const limit, reserve, others, lock = 5, 2, 6, "EXEC sp_getapplock 'job', 'Exclusive', 'Transaction'"
	s := nodetest.Server(t, sandbox.Options{})
	c := nodetest.Config(nodetest.Bucket("bucket-001", s, limit, "app1"))
	c.Proxy.Pooling, c.Pool.ReserveConnections = configs.PoolingTransaction, reserve
	n := nodetest.Start(t, c)
	second := n.Conn(t, "app1", "workstation id", "blocker")
	tx := nodetest.Begin(t, n.Conn(t, "app1", "workstation id", "blocker"))
	if _, err := tx.ExecContext(t.Context(), lock); err != nil {
		t.Fatal(err)
	}
	var blocked sync.WaitGroup
	for i := range others {
		c := n.Conn(t, "app1", "workstation id", string(rune('a'+i)))
		blocked.Go(func() {
			if _, err := c.ExecContext(t.Context(), "BEGIN TRAN; "+lock+"; COMMIT"); err != nil {
				t.Error(err)
			}
		})
	}
	nodetest.Eventually(t, "a part of the reserve is used, and the rest is kept", func() bool {
		return n.InUse() == limit-1 && n.Gauges().Waiting.Load() == others-(limit-2)
	})
	nodetest.One[int](t, second, "SELECT 1")
	if err := tx.Commit(); err != nil {
		t.Fatal(err)
	}
	blocked.Wait()
	if peak := s.PeakSessions(); peak > limit {
		t.Errorf("%d sessions at the server", peak)
	}
}

// The reserve must not go to another thread's transaction, although that was queued first.
func TestReserveServesTheSecondConnectionOfOneProcess(t *testing.T) {
	t.Parallel()
	c := nodetest.Config(nodetest.Bucket("bucket-001", nodetest.Server(t, sandbox.Options{}), 2, "app1"))
	c.Proxy.Pooling, c.Pool.ReserveConnections = configs.PoolingTransaction, 1
	n := nodetest.Start(t, c)
	holder, reserved, second, thread := n.Conn(t, "app1"), n.Conn(t, "app1"), n.Conn(t, "app1"), n.Conn(t, "app1")
	nodetest.One[int](t, holder, "BEGIN TRAN SELECT 1")
	nodetest.One[int](t, reserved, "BEGIN TRAN SELECT 1")
	var queued sync.WaitGroup
	defer queued.Wait()
	enqueue := func(c *sql.Conn, text string) {
		before := n.Gauges().Waiting.Load()
		queued.Go(func() {
			if _, err := c.ExecContext(t.Context(), text); err != nil {
				t.Error(err)
			}
		})
		nodetest.Eventually(t, "the request is queued", func() bool { return n.Gauges().Waiting.Load() > before })
	}
	nodetest.Eventually(t, "the queue is empty", func() bool { return n.Gauges().Waiting.Load() == 0 })
	enqueue(thread, "BEGIN TRAN SELECT 1")
	enqueue(second, "SELECT 1")
	nodetest.One[int](t, reserved, "COMMIT SELECT 1")
}

// A request that would pin its client must wait rather than take the pool's last connection. That
// holds even if the client still has that connection, because its previous request has only just ended
// or has started an identity hold.
func TestPinLeavesTheLastConnection(t *testing.T) {
	t.Parallel()
	for _, before := range []string{"SELECT 1", "INSERT t (a) VALUES (1)"} {
		t.Run(before, nodetest.Virtual(func(t *testing.T) {
			c := nodetest.Config(nodetest.Bucket("bucket-001", nodetest.Server(t, sandbox.Options{}), 2, "app1"))
			c.Proxy.Pooling, c.Pool.ReserveConnections = configs.PoolingTransaction, 1
			n := nodetest.Start(t, c)
			holder, second, worker := n.Conn(t, "app1"), n.Conn(t, "app1"), n.Conn(t, "app1")
			run := func(c *sql.Conn, text string) {
				if _, err := c.ExecContext(t.Context(), text); err != nil {
					t.Error(err)
				}
			}
			run(holder, "CREATE TABLE t (id int IDENTITY, a int)")
			run(holder, "CREATE TABLE #a (a int)"+nodetest.KeepingPin)
			run(worker, before)
			var pinning sync.WaitGroup
			pinning.Go(func() { run(worker, "EXEC sp_getapplock 'job', 'Exclusive', 'Session'") })
			defer pinning.Wait()
			nodetest.Eventually(t, "the request waits", func() bool { return n.InUse() == 1 && n.Gauges().Waiting.Load() > 0 })
			run(second, "SELECT 1")
			run(holder, "DROP TABLE #a")
		}))
	}
}
