package node_test

import (
	"database/sql"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
)

// A hundred clients with their driver's defaults share five connections, because a client needs
// none outside a transaction.
func TestIdleClientsHoldNoConnection(t *testing.T) {
	t.Parallel()
	const clients, backends = 100, 5
	s := nodetest.Server(t, sandbox.Options{MaxConnections: backends})
	c := nodetest.Config(nodetest.Bucket("bucket-001", s, backends, "app1"))
	c.Proxy.Pooling = configs.PoolingTransaction
	n := nodetest.Start(t, c)
	var all []*sql.Conn
	for i := range clients {
		conn := n.Conn(t, "app1")
		all = append(all, conn)
		if i%2 == 0 {
			continue // this client only logs in
		}
		tx := nodetest.Begin(t, conn)
		if _, err := tx.ExecContext(t.Context(), "SELECT @p1", i); err != nil {
			t.Fatalf("client %d: %v", i, err)
		}
		if err := tx.Commit(); err != nil {
			t.Fatalf("client %d: %v", i, err)
		}
	}
	for i, conn := range all {
		if got := nodetest.One[int](t, conn, "SELECT @p1", i); got != i {
			t.Errorf("client %d got %d", i, got)
		}
	}
	nodetest.Eventually(t, "none is in use", func() bool { return n.InUse() == 0 })
	if n.Clients() != clients {
		t.Errorf("%d clients are connected", n.Clients())
	}
}
