package node_test

import (
	"database/sql"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
)

// A changed password causes only two failed server logins, however many databases the login uses:
// the first refusal, and one test of the password.
func TestChangedPasswordIsTestedOnce(t *testing.T) {
	t.Parallel()
	s := nodetest.Server(t, sandbox.Options{Databases: tenantDatabases})
	runDirectly(t, s, "CREATE LOGIN joe WITH PASSWORD = 'old'")
	c := nodetest.Config(nodetest.Bucket("bucket-001", s, 10, tenantDatabases...))
	c.Proxy.Pooling, c.Pool.ShareDatabases = configs.PoolingTransaction, false
	n := nodetest.Start(t, c)
	var clients []*sql.Conn
	for _, database := range tenantDatabases {
		clients = append(clients, n.Conn(t, database, "user", "joe", "password", "old"))
	}
	runDirectly(t, s, "ALTER LOGIN joe WITH PASSWORD = 'new'")
	s.KillAll()
	nodetest.Eventually(t, "the node has no connection", func() bool { return n.Gauges().Unused() == 0 })
	for i, c := range clients {
		if _, err := c.ExecContext(t.Context(), "SELECT 1"); err == nil {
			t.Errorf("the old password works for client %d", i)
		}
	}
	if failed := s.Stats().FailedLogins; failed != 2 {
		t.Errorf("%d failed logins at the server, want 2", failed)
	}
}
