package node_test

import (
	"database/sql"
	"strings"
	"sync"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
)

func runDirectly(t *testing.T, s *sandbox.Server, text string) {
	t.Helper()
	db := nodetest.Open(t, nodetest.DSN(s.Addr(), "app1"))
	defer func() { _ = db.Close() }()
	if _, err := db.ExecContext(t.Context(), text); err != nil {
		t.Fatal(err)
	}
}

func TestFleetTriesAChangedPasswordOnce(t *testing.T) {
	t.Parallel()
	f := nodetest.NewFleet(t, 30)
	runDirectly(t, f.SQL, "CREATE LOGIN joe WITH PASSWORD = 'old'")
	for _, name := range nodetest.Names(3) {
		c := f.Config(name)
		c.Proxy.Pooling = configs.PoolingTransaction
		f.Start(c)
		f.AwaitGrants()
	}
	var clients []*sql.Conn
	for _, n := range f.Nodes {
		clients = append(clients, n.Conn(t, "app1", "user", "joe", "password", "old"))
	}
	otherApp := f.Nodes[0].Conn(t, "app1", "user", "joe", "password", "old", "app name", "other")
	runDirectly(t, f.SQL, "ALTER LOGIN joe WITH PASSWORD = 'new'")
	f.SQL.KillAll()
	nodetest.Eventually(t, "no node has a connection", func() bool {
		return f.Nodes[0].Gauges().Unused()+f.Nodes[1].Gauges().Unused()+f.Nodes[2].Gauges().Unused() == 0
	})

	if _, err := clients[0].ExecContext(t.Context(), "SELECT 1"); err == nil {
		t.Fatal("the old password still works")
	}
	nodetest.Eventually(t, "the others are warned", func() bool { return strings.Contains(f.Nodes[0].Log.String(), "previously accepted login") })
	for _, c := range []*sql.Conn{clients[1], otherApp} {
		if _, err := c.ExecContext(t.Context(), "SELECT 1"); nodetest.SQLError(err) != 50021 {
			t.Errorf("a client with the old password gets %v", err)
		}
	}
	// Once one client has logged in with the new password, connected clients keep working.
	f.Nodes[2].Conn(t, "app1", "user", "joe", "password", "new")
	f.SQL.KillAll()
	nodetest.Eventually(t, "the node has no connection", func() bool { return f.Nodes[2].Gauges().Unused() == 0 })
	nodetest.One[int](t, clients[2], "SELECT 1")
	if failed := f.SQL.Stats().FailedLogins; failed != 2 {
		t.Errorf("%d failed logins at the server, want the first and its second attempt", failed)
	}
}

func TestConnectedClientsOutliveTheirPassword(t *testing.T) {
	t.Parallel()
	s := nodetest.Server(t, sandbox.Options{})
	runDirectly(t, s, "CREATE LOGIN joe WITH PASSWORD = 'old'")
	c := nodetest.Config(nodetest.Bucket("bucket-001", s, 10, "app1"))
	c.Proxy.Pooling = configs.PoolingTransaction
	n := nodetest.Start(t, c)
	var clients []*sql.Conn
	for range 5 {
		clients = append(clients, n.Conn(t, "app1", "user", "joe", "password", "old"))
	}
	runDirectly(t, s, "ALTER LOGIN joe WITH PASSWORD = 'new'")
	var all sync.WaitGroup
	for _, c := range clients {
		all.Go(func() {
			if _, err := c.ExecContext(t.Context(), "WAITFOR DELAY '00:00:00.050'"); err != nil {
				t.Error(err)
			}
		})
	}
	all.Wait()
}

func TestDisabledLoginIsNotAdmittedFromTheCache(t *testing.T) {
	t.Parallel()
	s := nodetest.Server(t, sandbox.Options{})
	runDirectly(t, s, "CREATE LOGIN joe WITH PASSWORD = 'p'")
	c := nodetest.Config(nodetest.Bucket("bucket-001", s, 10, "app1"))
	c.Proxy.Pooling = configs.PoolingTransaction
	n := nodetest.Start(t, c)
	login := func(app string) error {
		return n.Open(t, "app1", "user", "joe", "password", "p", "app name", app).PingContext(t.Context())
	}
	n.Conn(t, "app1", "user", "joe", "password", "p", "app name", "cached")
	connected := n.Conn(t, "app1", "user", "joe", "password", "p", "app name", "connected")
	spid := nodetest.One[int](t, connected, "SELECT SESSION_ID()")
	runDirectly(t, s, "ALTER LOGIN joe DISABLE")
	s.KillSession(spid)
	nodetest.Eventually(t, "the node has closed that connection", func() bool { return n.Gauges().Unused() == 1 && n.InUse() == 0 })
	if _, err := connected.ExecContext(t.Context(), "SELECT 1"); err == nil {
		t.Fatal("a disabled login got a new connection")
	}
	if err := login("cached"); err == nil {
		t.Error("a disabled login was served on a pooled connection")
	}
}
