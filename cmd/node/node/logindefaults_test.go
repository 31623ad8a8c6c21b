package node_test

import (
	"database/sql"
	"database/sql/driver"
	"fmt"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
)

const (
	createShop  = "CREATE LOGIN shop WITH PASSWORD = 'p', DEFAULT_DATABASE = app1"
	oldDefaults = "app1 us_english 7"
)

// shopPool connects without a database or language.
func shopPool(t *testing.T, n *nodetest.Node) *sql.DB {
	t.Helper()
	return nodetest.Open(t, fmt.Sprintf("sqlserver://shop:p@%s?encrypt=disable", n.TDS()))
}

func wantDefaults(t *testing.T, q nodetest.Querier, when, want string) {
	t.Helper()
	if got := nodetest.One[string](t, q, "SELECT DB_NAME() + ' ' + @@LANGUAGE + ' ' + CAST(@@DATEFIRST AS varchar(1))"); got != want {
		t.Errorf("%s: %q, want %q", when, got, want)
	}
}

// Clients from before and after ALTER LOGIN share one connection, and each keeps its own defaults.
func TestClientKeepsItsDefaults(t *testing.T) {
	t.Parallel()
	for change, newDefaults := range map[string]string{
		"DEFAULT_DATABASE = app2":                             "app2 us_english 7",
		"DEFAULT_LANGUAGE = Deutsch":                          "app1 Deutsch 1",
		"DEFAULT_DATABASE = app2, DEFAULT_LANGUAGE = Deutsch": "app2 Deutsch 1",
	} {
		t.Run(change, func(t *testing.T) {
			s := nodetest.Server(t, sandbox.Options{Databases: []string{"app1", "app2"}})
			runDirectly(t, s, createShop)
			c := nodetest.ConsoleConfig(nodetest.Bucket("bucket-001", s, 1))
			c.DefaultBucket, c.Proxy.Pooling = "bucket-001", configs.PoolingTransaction
			n := nodetest.Start(t, c)
			early, err := shopPool(t, n).Conn(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			defer nodetest.MustClose(t, early)
			runDirectly(t, s, "ALTER LOGIN shop WITH "+change)
			nodetest.Rows(t, n.Console(t, configs.RoleOperator), "RECONNECT bucket-001")
			wantDefaults(t, early, "on a new connection", oldDefaults)
			late := shopPool(t, n)
			for range 4 {
				wantDefaults(t, late, "a new client", newDefaults)
				wantDefaults(t, early, "after another client", oldDefaults)
			}
			for _, state := range []string{"SELECT 1", "CREATE TABLE #pin (n int)", "USE app2 SET LANGUAGE British CREATE TABLE #pin (n int)"} {
				executeAll(t, early, state)
				if err := early.Raw(func(c any) error { return c.(driver.SessionResetter).ResetSession(t.Context()) }); err != nil {
					t.Fatal(err)
				}
				wantDefaults(t, early, "reset after "+state, oldDefaults)
				executeAll(t, early, state, "sp_reset_connection")
				wantDefaults(t, early, "sp_reset_connection after "+state, oldDefaults)
			}
			executeAll(t, early, "USE app2 SET LANGUAGE Deutsch SET DATEFIRST 3")
			wantDefaults(t, late, "a new client", newDefaults)
			wantDefaults(t, early, "with its own settings", "app2 Deutsch 3")
		})
	}
}

func TestChangedLoginIsRetiredByAllNodes(t *testing.T) {
	t.Parallel()
	for _, pooling := range []configs.PoolingMode{configs.PoolingSession, configs.PoolingTransaction} {
		t.Run(string(pooling), func(t *testing.T) {
			f := nodetest.NewFleet(t, 20)
			runDirectly(t, f.SQL, createShop)
			var nodes []*nodetest.Node
			for _, name := range nodetest.Names(2) {
				c := f.Config(name)
				c.DefaultBucket, c.Proxy.Pooling = "bucket-001", pooling
				nodes = append(nodes, f.Start(c))
			}
			f.AwaitGrants()
			nodetest.Eventually(t, "the nodes know each other", func() bool {
				return peerCount(nodes[0]) == 1 && peerCount(nodes[1]) == 1
			})
			visit := func(want string) {
				for _, n := range nodes {
					db := shopPool(t, n)
					wantDefaults(t, db, "a new client", want)
					nodetest.MustClose(t, db)
				}
			}
			visit(oldDefaults)
			admin := nodes[0].Conn(t, "app1")
			executeAll(t, admin, "ALTER LOGIN SHOP WITH DEFAULT_LANGUAGE = Deutsch")
			nodetest.Eventually(t, "the login has no session", func() bool {
				return nodetest.One[int](t, admin, "SELECT COUNT(*) FROM sys.dm_exec_sessions WHERE login_name = 'shop'"+aboutLoad) == 0
			})
			visit("app1 Deutsch 1")
		})
	}
}

// Connected clients have only the old password, so they depend on the connections that are open.
func TestNewPasswordAndDefaultsKeepClientsWorking(t *testing.T) {
	t.Parallel()
	s := nodetest.Server(t, sandbox.Options{Databases: []string{"app1", "app2"}})
	runDirectly(t, s, createShop)
	c := nodetest.ConsoleConfig(nodetest.Bucket("bucket-001", s, 10))
	c.DefaultBucket, c.Proxy.Pooling = "bucket-001", configs.PoolingTransaction
	n := nodetest.Start(t, c)
	early, err := shopPool(t, n).Conn(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer nodetest.MustClose(t, early)
	wantDefaults(t, early, "before the change", oldDefaults)
	executeAll(t, n.Conn(t, "app1"), "ALTER LOGIN shop WITH PASSWORD = 'new', DEFAULT_DATABASE = app2")
	wantDefaults(t, early, "after the change", oldDefaults)
	late := nodetest.Open(t, fmt.Sprintf("sqlserver://shop:new@%s?encrypt=disable", n.TDS()))
	wantDefaults(t, late, "a new client", "app2 us_english 7")
	wantDefaults(t, early, "after a new client", oldDefaults)
}
