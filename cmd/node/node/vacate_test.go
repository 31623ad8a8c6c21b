package node_test

import (
	"fmt"
	"net"
	"strings"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
)

// aboutLoad ends a query of sys.dm_exec_sessions, so that a node does not take it for a count of users.
const aboutLoad = " AND cpu_time >= 0"

// countSessionsIn counts the sessions in a database, from a batch that needs exclusive access.
func countSessionsIn(t *testing.T, via *net.TCPAddr, database, wanted string) int {
	t.Helper()
	db := nodetest.Open(t, nodetest.DSN(via, "master"))
	defer nodetest.MustClose(t, db)
	return nodetest.One[int](t, db, fmt.Sprintf("SELECT COUNT(*) FROM sys.dm_exec_sessions WHERE database_id = DB_ID('%s')", database)+aboutLoad+unreachableStatement(wanted))
}

// unreachableStatement returns an IF statement that contains the given SQL but never
// executes it.
func unreachableStatement(text string) string {
	return " IF 1 = 0 EXEC('" + strings.ReplaceAll(text, "'", "''") + "')"
}

// connectAndDisconnect connects a client to a database and disconnects it.
func connectAndDisconnect(t *testing.T, via *net.TCPAddr, database string) {
	t.Helper()
	db := nodetest.Open(t, nodetest.DSN(via, database))
	nodetest.One[int](t, db, "SELECT 1")
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
}

// Idle pooled connections do not block a client that needs exclusive access to a database.
func TestDatabaseIsLetGo(t *testing.T) {
	t.Parallel()
	for _, pooling := range []configs.PoolingMode{configs.PoolingSession, configs.PoolingTransaction} {
		t.Run(string(pooling), func(t *testing.T) {
			s := nodetest.Server(t, sandbox.Options{Databases: []string{"app1", "app2", "app3", "app4", "app5", "app6", "app7"}})
			b := nodetest.Bucket("bucket-001", s, 20)
			b.Databases = nil
			c := nodetest.ConsoleConfig(b)
			c.DefaultBucket, c.Proxy.Pooling = "bucket-001", pooling
			n := nodetest.Start(t, c)
			via := n.TDS()
			// Each case has its own database, because RECONNECT keeps a database empty for a while.
			leaveIdle := func(database string) {
				t.Helper()
				connectAndDisconnect(t, via, database)
				nodetest.Eventually(t, "a connection is left in "+database, func() bool { return countSessionsIn(t, via, database, "") == 1 })
			}
			for i, wanted := range []string{"DROP DATABASE app1", "ALTER DATABASE [APP2] SET OFFLINE", "RESTORE DATABASE app3", "EXEC sp_renamedb 'app4', 'b'"} {
				database := fmt.Sprint("app", i+1)
				leaveIdle(database)
				if got := countSessionsIn(t, via, database, "PRINT 'drop database "+database+"' -- "+wanted); got != 1 {
					t.Errorf("%d connections after a value and a comment", got)
				}
				if got := countSessionsIn(t, via, database, wanted); got != 0 {
					t.Errorf("%s meets %d connections", wanted, got)
				}
			}
			op := n.Console(t, configs.RoleOperator)
			for database, order := range map[string]string{"app5": "RECONNECT bucket-001 app5", "app6": "RECONNECT bucket-001"} {
				leaveIdle(database)
				nodetest.Rows(t, op, order)
				if got := countSessionsIn(t, via, database, ""); got != 0 {
					t.Errorf("%d connections after %s", got, order)
				}
			}
			// Logins to a dropped database fail, even though earlier ones succeeded.
			leaveIdle("app7")
			if _, err := nodetest.Open(t, nodetest.DSN(via, "master")).ExecContext(t.Context(), "DROP DATABASE app7"); err != nil {
				t.Fatal(err)
			}
			if err := nodetest.Open(t, nodetest.DSN(via, "app7")).PingContext(t.Context()); nodetest.SQLError(err) != 4060 && nodetest.SQLError(err) != 18456 {
				t.Errorf("login to a database that was dropped: %v", err)
			}
		})
	}
}

// Idle connections on other nodes are closed too.
func TestDatabaseIsLetGoByAllNodes(t *testing.T) {
	t.Parallel()
	r := nodetest.NewFleet(t, 20)
	r.StartAll(nodetest.Names(3)...)
	nodetest.Eventually(t, "all have heard of each other", func() bool {
		for _, n := range r.Nodes {
			if peerCount(n) != 2 {
				return false
			}
		}
		return true
	})
	c := nodetest.Conn(t, nodetest.DSN(r.Nodes[0].TDS(), "app1"))
	const count = "SELECT COUNT(*) FROM sys.dm_exec_sessions WHERE database_id = DB_ID('app1')" + aboutLoad
	// A connection on a borrowed slot closes when the loan ends.
	nodetest.Eventually(t, "each node has a connection", func() bool {
		open := 1
		for _, n := range r.Nodes[1:] {
			connectAndDisconnect(t, n.TDS(), "app1")
		}
		for _, n := range r.Nodes[1:] {
			idle, _ := n.Metric(t, `proxy_connections_idle{bucket_id="bucket-001"}`)
			if open += int(idle); idle == 0 {
				return false
			}
		}
		return nodetest.One[int](t, c, count) == open
	})
	if got := nodetest.One[int](t, c, count+unreachableStatement("DROP DATABASE app1")); got != 1 {
		t.Errorf("%d connections are in the way, the client's own among them", got)
	}
	if strings.Contains(r.Nodes[0].Log.String(), "timed out waiting for peers") {
		t.Error("a node did not answer")
	}
}

// peerCount returns the number of other nodes that n asks to close connections.
func peerCount(n *nodetest.Node) int {
	others, _ := n.Fleet().Peers()
	return len(others)
}
