package node_test

import (
	"database/sql"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
)

// Two availability groups have different primaries. The clients only read, so a secondary would
// return no error if the node chose the wrong server.
func TestSharedConnectionsFollowEachDatabasesPrimary(t *testing.T) {
	t.Parallel()
	databases := []string{"a1", "b1", "a2", "b2", "a3", "b3"}
	groupA, groupB := []string{"a1", "a2", "a3"}, []string{"b1", "b2", "b3"}
	one := nodetest.Server(t, sandbox.Options{ServerName: "one", Databases: databases})
	two := nodetest.Server(t, sandbox.Options{ServerName: "two", Databases: databases, ReplicaOf: one})
	one.SetSecondary(groupB...)
	two.SetSecondary(groupA...)
	c := nodetest.Config(nodetest.Bucket("b", one, 2, databases...))
	c.Proxy.Pooling, c.Pool.ShareDatabases = configs.PoolingTransaction, true
	c.Buckets[0].FailoverHosts = []string{two.Addr().String()}
	n := nodetest.Start(t, c)
	var clients []*sql.Conn
	for _, database := range databases {
		clients = append(clients, n.Conn(t, database))
	}
	// round returns how many logins the servers saw while each client made one request.
	round := func(primaryOfA, primaryOfB string) int {
		t.Helper()
		before := one.TotalLogins() + two.TotalLogins()
		for i, client := range clients {
			want := databases[i] + " " + []string{primaryOfA, primaryOfB}[i%2]
			if got := nodetest.One[string](t, client, "SELECT CONCAT(DB_NAME(), ' ', @@SERVERNAME)"); got != want {
				t.Fatalf("a request ran in %q, want %q", got, want)
			}
		}
		return one.TotalLogins() + two.TotalLogins() - before
	}
	settles := func(primaryOfA, primaryOfB string) {
		t.Helper()
		nodetest.Eventually(t, "a round without logins", func() bool { return round(primaryOfA, primaryOfB) == 0 })
	}
	settles("one", "two")

	// The shared connections survive the failover, like any connection outside the group's databases.
	one.SetSecondary(databases...)
	two.SetSecondary()
	round("two", "two")
	if testing.Short() {
		return
	}
	settles("two", "two")

	one.SetSecondary()
	if err := two.Crash(); err != nil {
		t.Fatal(err)
	}
	noBackends(t, n)
	settles("one", "one")
}
