package node_test

import (
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/internal/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// newTenantConfig is like directoryConfig, but with a server for each bucket, and no periodic directory
// refresh during a test.
func newTenantConfig(t *testing.T, text string) *configs.Config {
	c := directoryConfig(t, text)
	c.Directory.RefreshInterval, c.Buckets[0] = time.Hour, nodetest.Bucket("b1", nodetest.Server(t, sandbox.Options{}), 2)
	return c
}

func TestNewTenantIsFoundByItsLogin(t *testing.T) {
	t.Parallel()
	for _, fallback := range []string{"", "b1"} {
		t.Run("default_bucket="+fallback, nodetest.Virtual(func(t *testing.T) {
			c := newTenantConfig(t, "other,b1\n")
			c.DefaultBucket = fallback
			n := nodetest.Start(t, c)
			replaceDirectory(t, c, "other,b1\napp1,b2\n")
			if err := n.Open(t, "app1").PingContext(t.Context()); err != nil || len(n.Sessions(t, "b2")) != 1 {
				t.Errorf("the client is not in bucket b2: %v", err)
			}
			nodetest.Eventually(t, "the directory has been read", func() bool { return routedTo(n, "app1") == "b2" })
		}))
	}
}

func TestHungCatalogDelaysNeitherKnownNamesNorAReload(t *testing.T) {
	t.Parallel()
	catalog := nodetest.Server(t, sandbox.Options{})
	db, c := nodetest.Open(t, nodetest.DSN(catalog.Addr(), "app1")), newTenantConfig(t, "")
	exec := func(text string) {
		t.Helper()
		if _, err := db.ExecContext(t.Context(), text); err != nil {
			t.Fatal(err)
		}
	}
	exec("CREATE TABLE hang (x int)")
	c.Directory.File, c.Directory.ConnectionString = "", configs.Secret(nodetest.DSN(catalog.Addr(), "app1"))
	c.Directory.Query = "IF EXISTS (SELECT 1 FROM hang) BEGIN DELETE hang; WAITFOR DELAY '00:10:00' END; SELECT 'app1', 'b2'"
	n := nodetest.Start(t, c)
	exec("INSERT hang VALUES (1)")
	unknown, refused := n.Open(t, "app2"), make(chan error, 1)
	go func() { refused <- unknown.PingContext(t.Context()) }()
	nodetest.Eventually(t, "the query hangs", func() bool { return nodetest.One[int](t, db, "SELECT COUNT(*) FROM hang") == 0 })
	nodetest.One[int](t, n.Conn(t, "app1"), "SELECT 1")
	n.ReloadWith(t, c)
	if err := <-refused; err == nil {
		t.Error("the unknown name was accepted")
	}
	if log := n.Log.String(); strings.Contains(log, "failed to read directory") {
		t.Errorf("the reload waited for the hung query: %s", log)
	}
}

func TestCreateDatabaseOnAnotherServerWarns(t *testing.T) {
	t.Parallel()
	for _, mode := range []configs.PoolingMode{configs.PoolingSession, configs.PoolingTransaction} {
		t.Run(string(mode), func(t *testing.T) {
			t.Parallel()
			c := newTenantConfig(t, "here,b1\nacme,b2\n")
			c.DefaultBucket, c.Proxy.Pooling = "b1", mode
			n := nodetest.Start(t, c)
			client := n.Dial(t)
			login := tds.Login7{Version: tds.V74, UserName: "sa", Password: nodetest.Password, Database: "master"}
			if err := client.Connect(tdstest.ClientConfig{Login: login, Encryption: tds.EncryptNotSupported}); err != nil {
				t.Fatal(err)
			}
			for database, warnings := range map[string]int{"here": 0, "unknown": 0, "acme": 1} {
				r, err := client.Query("CREATE DATABASE [" + database + "]")
				if err != nil || r.Err() != nil || len(r.Infos()) != warnings {
					t.Fatalf("%s: %v, %v, messages %v", database, err, r.Err(), r.Infos())
				}
				if warnings > 0 && !strings.Contains(r.Infos()[0].Text, "routed to bucket b2") {
					t.Error(r.Infos()[0].Text)
				}
			}
			if log := n.Log.String(); strings.Count(log, "CREATE DATABASE runs on another server") != 1 {
				t.Error(log)
			}
		})
	}
}
