package node_test

import (
	"fmt"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// tenantLogins starts a node with pool.share_databases, and creates logins for one database.
func tenantLogins(t *testing.T, tenants, limit int) (*nodetest.Node, *sandbox.Server, []tds.Login7) {
	t.Helper()
	s := nodetest.Server(t, sandbox.Options{Databases: tenantDatabases})
	direct := nodetest.Conn(t, nodetest.DSN(s.Addr(), "master"))
	var logins []tds.Login7
	for i := range tenants {
		l := login("app1")
		l.UserName = fmt.Sprint("tenant", i)
		if err := execute(t, direct, fmt.Sprintf("CREATE LOGIN %s WITH PASSWORD = '%s'", l.UserName, l.Password)); err != nil {
			t.Fatal(err)
		}
		logins = append(logins, l)
	}
	c := nodetest.Config(nodetest.Bucket("b", s, limit, tenantDatabases...))
	c.Proxy.Pooling = configs.PoolingTransaction
	c.Pool.ShareDatabases = true
	return nodetest.Start(t, c), s, logins
}

func TestTenantsLogInOnSpares(t *testing.T) {
	t.Parallel()
	n, _, logins := tenantLogins(t, 20, 4)
	var clients []*tdstest.Client
	for _, l := range logins {
		clients = append(clients, loginTo(t, n, l))
	}
	nodetest.Eventually(t, "a login uses a spare", func() bool {
		for i, c := range clients {
			if got := queryInt(t, c, "SELECT SUSER_SNAME()"); got != logins[i].UserName {
				t.Fatalf("%s runs as %s", logins[i].UserName, got)
			}
		}
		used, _ := n.Metric(t, `proxy_backend_spares_total{bucket_id="b",result="used"}`)
		return used > 0
	})
}

func TestSharingBeginsWithTheSecondDatabase(t *testing.T) {
	nodetest.InVirtualTime(t, func(t *testing.T) {
		n, s, logins := tenantLogins(t, 2, 1)
		first := loginTo(t, n, logins[0])
		before := s.TotalLogins()
		expectIn(t, first, "app1", 0)
		if got := s.TotalLogins() - before; got != 0 {
			t.Errorf("the first call cost %d logins", got)
		}

		// This client gets the response to a login that skipped the test of whether its database can share connections.
		loginTo(t, n, logins[1])
		expectIn(t, first, "app1", 0)
		later := loginTo(t, n, logins[0])

		logins[0].Database = "app2"
		second := loginTo(t, n, logins[0])
		expectIn(t, second, "app2", 0)
		before = s.TotalLogins()
		expectIn(t, first, "app1", 0)
		expectIn(t, later, "app1", 0)
		expectIn(t, second, "app2", 0)
		if got := s.TotalLogins() - before; got != 0 {
			t.Errorf("calls in two databases cost %d logins", got)
		}
	})
}
