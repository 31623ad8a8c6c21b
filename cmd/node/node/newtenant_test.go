package node_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/refusal"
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

func TestNewTenantGetsNoFallbackWhileTheDirectoryIsUnreadable(t *testing.T) {
	nodetest.InVirtualTime(t, func(t *testing.T) {
		c := newTenantConfig(t, "other,b2\n")
		c.DefaultBucket = "b1"
		n := nodetest.Start(t, c)
		nodetest.One[int](t, n.Open(t, "app1"), "SELECT 1")
		replaceDirectory(t, c, "other,b2\napp2,b2\ntypo,b22\n")
		for _, when := range []string{"before a restart", "after a restart"} {
			err := n.Open(t, "app2").PingContext(t.Context())
			if nodetest.SQLError(err) != int32(refusal.NodeUnavailable) || !strings.Contains(err.Error(), "directory cannot be read") {
				t.Errorf("%s, the new tenant got %v", when, err)
			}
			nodetest.One[int](t, n.Open(t, "app1"), "SELECT 1")
			n.End(n.Close)
			n = nodetest.Start(t, c)
		}
	})
}

func TestCreateDatabaseRunsOnlyOnItsOwnServer(t *testing.T) {
	t.Parallel()
	for _, mode := range []configs.PoolingMode{configs.PoolingSession, configs.PoolingTransaction} {
		t.Run(string(mode), nodetest.Virtual(func(t *testing.T) {
			const tenants = "here,b1\nacme,b2\n"
			c := newTenantConfig(t, tenants)
			c.DefaultBucket, c.Proxy.Pooling = "b1", mode
			n := nodetest.Start(t, c)
			connect := func() *tdstest.Client {
				client := n.Dial(t)
				login := tds.Login7{Version: tds.V74, UserName: "sa", Password: nodetest.Password, Database: "master"}
				err := client.Connect(tdstest.ClientConfig{Login: login, Encryption: tds.EncryptNotSupported})
				if err != nil {
					t.Fatal(err)
				}
				return client
			}
			expect := func(text, problem string) *tdstest.Client {
				t.Helper()
				client := connect()
				r, err := client.Query(text)
				if err != nil {
					t.Fatalf("%.60q: %v", text, err)
				}
				e, refused := errors.AsType[*tds.ServerError](r.Err())
				if refused != (problem != "") || refused && (e.Number != int32(refusal.WrongServer) || !strings.Contains(e.Text, problem)) {
					t.Errorf("%.60q: got %v, want %q", text, r.Err(), problem)
				}
				return client
			}
			const elsewhere = `"acme" is routed to bucket b2`
			padding := strings.Repeat(" ", 10_000)
			for text, problem := range map[string]string{
				"CREATE DATABASE here":                            "",
				"CREATE DATABASE [unknown]":                       "",
				"SELECT 'CREATE DATABASE acme'":                   "",
				"CREATE DATABASE acme" + padding:                  elsewhere,
				padding + "CREATE DATABASE acme":                  elsewhere,
				"EXEC ('CREATE DATABASE acme')":                   elsewhere,
				"IF DB_ID('acme') IS NULL CREATE DATABASE [acme]": elsewhere,
			} {
				nodetest.MustClose(t, expect(text, problem))
			}
			for i := range 12 { // one of these names is cut after "acme" by the end of the first packet
				nodetest.MustClose(t, expect(fmt.Sprintf("%*sCREATE DATABASE acme_%d", 2007+i, "", i), ""))
			}
			client := expect("CREATE DATABASE acme", elsewhere)
			r, err := client.Query("IF DB_ID('acme') IS NOT NULL RAISERROR ('the database exists', 16, 1)")
			if err != nil || r.Err() != nil {
				t.Fatalf("after the refusal: %v, %v", err, r)
			}
			nodetest.MustClose(t, client)
			replaceDirectory(t, c, tenants+"newco,b2\ntypo,b22\n")
			nodetest.MustClose(t, expect("CREATE DATABASE newco", "directory must be read"))
		}))
	}
}
