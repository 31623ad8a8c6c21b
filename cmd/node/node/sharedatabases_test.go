package node_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

var tenantDatabases = []string{"app1", "app2", "app3", "app4"}

// sharingNode starts a node whose one connection serves all tenantDatabases.
func sharingNode(t *testing.T, o sandbox.Options, share bool) (*nodetest.Node, *sandbox.Server) {
	t.Helper()
	o.Databases = tenantDatabases
	s := nodetest.Server(t, o)
	c := nodetest.ConsoleConfig(nodetest.Bucket("bucket-001", s, 1, tenantDatabases...))
	c.Proxy.Pooling, c.Pool.ShareDatabases = configs.PoolingTransaction, share
	return nodetest.Start(t, c), s
}

func loginTo(t *testing.T, n *nodetest.Node, l tds.Login7) *tdstest.Client {
	t.Helper()
	c := n.Dial(t)
	if err := c.Connect(tdstest.ClientConfig{Encryption: tds.EncryptNotSupported, Login: l}); err != nil {
		t.Fatal(err)
	}
	return c
}

// expectIn sends a batch with some status bits, and checks the database that it ran in.
func expectIn(t *testing.T, c *tdstest.Client, database string, status tds.Status) tdstest.Response {
	t.Helper()
	if err := c.Batch("SELECT DB_NAME()", status); err != nil {
		t.Fatal(err)
	}
	r, err := c.Read()
	if err != nil || r.Err() != nil {
		t.Fatalf("in %s: %v, %v", database, err, r.Err())
	}
	if got, _ := tds.Texts(r.Message.Payload, c.Version, false); !slices.Equal(got, []string{database}) {
		t.Fatalf("the request ran in %q, want %s", got, database)
	}
	acks, want := len(r.EnvChanges(tds.EnvResetConnection)), 0
	if status != 0 && c.Version.AtLeast(tds.V72) {
		want = 1
	}
	if changes := r.EnvChanges(tds.EnvDatabase); acks != want || len(changes) > 0 || len(r.Infos()) > 0 {
		t.Fatalf("the client got %d acknowledgements of a reset (want %d), %v and %v", acks, want, changes, r.Infos())
	}
	return r
}

func TestOneConnectionServesAllDatabases(t *testing.T) {
	nodetest.InVirtualTime(t, func(t *testing.T) {
		for _, v := range []tds.Version{tds.V74, tds.V71} {
			n, s := sharingNode(t, sandbox.Options{}, true)
			var clients []*tdstest.Client
			for _, database := range tenantDatabases {
				l := login(database)
				l.Version = v
				clients = append(clients, loginTo(t, n, l))
			}
			expectIn(t, clients[0], "app1", 0)
			before := s.Stats().TotalLogins
			for _, status := range []tds.Status{0, tds.StatusReset, 0, tds.StatusResetSkipTran} {
				for i, c := range clients {
					expectIn(t, c, tenantDatabases[i], status)
					expectIn(t, c, tenantDatabases[i], status)
				}
			}
			if got := s.Stats().TotalLogins - before; got != 0 {
				t.Errorf("%v: %d more logins", v, got)
			}
		}
	})
}

// Whatever session state a client has, every kind of reset returns it to its login's database.
func TestResetReturnsToOwnDatabase(t *testing.T) {
	t.Parallel()
	n, _ := sharingNode(t, sandbox.Options{}, true)
	c, other := loginTo(t, n, login("app1")), loginTo(t, n, login("app2"))
	for _, before := range []string{"USE app3", "USE master", "CREATE TABLE #t (a int)", "USE app3 CREATE TABLE #t (a int)", "BEGIN TRAN", beginOnServer, "SET NOEXEC ON"} {
		run(t, c, before)
		r := expectIn(t, c, "app1", tds.StatusReset)
		if ended := len(r.EnvChanges(tds.EnvRollbackTransaction)) == 1; ended != strings.HasPrefix(before, "BEGIN TRAN") {
			t.Errorf("after %s: rollback reported: %v", before, ended)
		}
		if got := queryInt(t, c, "SELECT @@TRANCOUNT + COUNT(OBJECT_ID('tempdb..#t'))"); got != "0" {
			t.Errorf("after %s and a reset, state is left", before)
		}
		expectIn(t, other, "app2", 0)

		if before == "SET NOEXEC ON" {
			continue
		}
		run(t, c, before)
		if err := c.RPC(tds.RPCHeader{Name: "sp_reset_connection"}, nil, 0); err != nil {
			t.Fatal(err)
		}
		if r, err := c.Read(); err != nil || r.Err() != nil {
			t.Fatal(err, r.Err())
		}
		expectIn(t, c, "app1", 0)
		expectIn(t, other, "app2", 0)
	}

	// SqlClient reuses a connection inside a TransactionScope this way.
	run(t, c, "CREATE TABLE kept (a int)")
	run(t, c, "BEGIN TRAN INSERT kept VALUES (1) USE app3")
	open := c.Transaction
	expectIn(t, c, "app1", tds.StatusResetSkipTran)
	c.Transaction = open
	run(t, c, "COMMIT")
	if got := queryInt(t, c, "SELECT COUNT(*) FROM kept"); got != "1" {
		t.Errorf("%s rows were committed", got)
	}
}

// A contained user does not share connections with a server login of the same name and password.
func TestContainedUserDoesNotShare(t *testing.T) {
	nodetest.InVirtualTime(t, func(t *testing.T) {
		n, s := sharingNode(t, sandbox.Options{Contained: []sandbox.ContainedUser{{Database: "app2", Name: nodetest.User, Password: nodetest.Password}}}, true)
		server, contained := loginTo(t, n, login("app1")), loginTo(t, n, login("app2"))
		expectIn(t, server, "app1", 0)
		before := s.Stats().TotalLogins
		expectIn(t, contained, "app2", 0)
		if got := s.Stats().TotalLogins - before; got != 1 {
			t.Errorf("%d logins for the contained user", got)
		}
		if got := queryInt(t, contained, "SELECT authenticating_database_id - DB_ID() FROM sys.dm_exec_sessions WHERE session_id = @@SPID"); got != "0" {
			t.Error("the contained user runs as the server login")
		}
	})
}

// A request of a tenant whose database is gone does not run in any other database.
func TestSharedConnectionDoesNotOutliveADatabase(t *testing.T) {
	t.Parallel()
	n, s := sharingNode(t, sandbox.Options{}, true)
	gone, other := loginTo(t, n, login("app1")), loginTo(t, n, login("app2"))
	expectIn(t, gone, "app1", 0)
	expectIn(t, other, "app2", 0)
	direct := nodetest.Conn(t, nodetest.DSN(s.Addr(), "master"))
	if err := execute(t, direct, "DROP DATABASE app1"); err != nil {
		t.Fatal(err)
	}
	if r, err := gone.Query("CREATE TABLE stray (a int)"); err != nil || r.Err() == nil || !strings.Contains(r.Err().Error(), "app1") {
		t.Errorf("a request in a dropped database: %v, %v", err, r.Err())
	}
	if got := nodetest.One[int](t, direct, "SELECT COUNT(OBJECT_ID('master..stray')) + COUNT(OBJECT_ID('app2..stray'))"); got != 0 {
		t.Error("the request ran in another database")
	}
	if err := n.Open(t, "app1").PingContext(t.Context()); err == nil {
		t.Error("a login to the dropped database succeeded")
	}
	expectIn(t, other, "app2", 0)
}

func TestOriginalDatabaseIsRightOrRefused(t *testing.T) {
	t.Parallel()
	n, _ := sharingNode(t, sandbox.Options{}, true)
	run(t, loginTo(t, n, login("app1")), "CREATE PROCEDURE home AS SELECT ORIGINAL_DB_NAME()")
	for _, text := range []string{"SELECT original_db_name()", "EXEC home", "EXEC ('SELECT ORIGINAL_DB_NAME()')"} {
		if got := queryInt(t, loginTo(t, n, login("app1")), text); got != "app1" {
			t.Errorf("%s: %s", text, got)
		}
	}
	c := loginTo(t, n, login("app2"))
	run(t, c, "BEGIN TRAN CREATE TABLE t (a int)")
	if r, err := c.Query("SELECT ORIGINAL_DB_NAME()"); err != nil || len(r.Errors()) != 1 || r.Errors()[0].Number != int32(refusal.ValueLost) ||
		!strings.Contains(r.Errors()[0].Text, "pool.share_databases") || strings.Contains(r.Errors()[0].Text, "earlier batch") {
		t.Errorf("in a transaction: %v, %v", err, r.Err())
	}
	run(t, c, "COMMIT")
	if got := queryInt(t, c, "SELECT ORIGINAL_DB_NAME()"); got != "app2" {
		t.Errorf("after the transaction: %s", got)
	}
}

func TestSharingClientFollowsItsDatabase(t *testing.T) {
	t.Parallel()
	w := startTwoServers(t, configs.PoolingTransaction, sandbox.Options{}, func(c *configs.Config) { c.Pool.ShareDatabases = true })
	moving, staying := w.client("app1"), w.client("app2")
	wantServer(t, moving, "OLD")
	w.move()
	expectIn(t, moving, "app1", tds.StatusReset)
	wantServer(t, moving, "NEW")
	expectIn(t, staying, "app2", 0)
	wantServer(t, staying, "OLD")
}

func TestShowPoolingRecommendsSharingDatabases(t *testing.T) {
	t.Parallel()
	for _, share := range []bool{false, true} {
		n, _ := sharingNode(t, sandbox.Options{}, share)
		a, b := loginTo(t, n, login("app1")), loginTo(t, n, login("app2"))
		for range 2 {
			expectIn(t, a, "app1", 0)
			expectIn(t, b, "app2", 0)
		}
		shown := fmt.Sprint(nodetest.Rows(t, n.Console(t, configs.RoleStats), "SHOW POOLING"))
		if strings.Contains(shown, "pool.share_databases") == share {
			t.Errorf("with share_databases %v: %s", share, shown)
		}
	}
}
