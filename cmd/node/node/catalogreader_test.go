package node_test

import (
	"database/sql"
	"fmt"
	"strings"
	"sync"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
)

const readerProcedures = 12

// executeOnlyServer has stored code that the clients' login can run but not read. The
// login "reader" can.
func executeOnlyServer(t *testing.T) *sandbox.Server {
	t.Helper()
	s := nodetest.Server(t, sandbox.Options{Logins: map[string]sandbox.Login{
		nodetest.User: {Password: nodetest.Password, ExecuteOnly: true}, "reader": {Password: nodetest.Password},
	}})
	definitions := []string{
		"CREATE PROCEDURE opens AS OPEN SYMMETRIC KEY k DECRYPTION BY CERTIFICATE c",
		"CREATE PROCEDURE SetTenant @t int AS EXEC sp_set_session_context N'tenant', @t",
		"CREATE TABLE orders (a int)", "CREATE TRIGGER g ON orders AFTER INSERT AS EXEC opens",
	}
	for i := range readerProcedures {
		definitions = append(definitions, fmt.Sprintf("CREATE PROCEDURE usp_%d AS SELECT %[1]d", i))
	}
	direct := nodetest.Conn(t, nodetest.DSN(s.Addr(), "app1", "user", "reader"))
	executeAll(t, direct, definitions...)
	return s
}

func readerConfig(s *sandbox.Server, limit int, password string) *configs.Config {
	b := nodetest.Bucket("bucket-001", s, limit, "app1")
	if password != "" {
		b.Username, b.Password = "reader", configs.Secret(password)
	}
	c := nodetest.Config(b)
	c.Proxy.Pooling, c.Pool.IdentityHold = configs.PoolingTransaction, 0
	return c
}

func executeAll(t *testing.T, c *sql.Conn, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if err := execute(t, c, text); err != nil {
			t.Error(text, err)
		}
	}
}

// The bucket's own login reads definitions for other logins, even if the bucket has only one connection.
func TestBucketLoginReadsDefinitions(t *testing.T) {
	nodetest.InVirtualTime(t, testBucketLoginReadsDefinitions)
}

func testBucketLoginReadsDefinitions(t *testing.T) {
	s := executeOnlyServer(t)
	n := nodetest.Start(t, readerConfig(s, 1, nodetest.Password))
	for _, c := range [][2]string{{"EXEC usp_1", ""}, {"EXEC opens", "open_key"}, {"INSERT orders VALUES (1)", "open_key"}, {"EXEC no_such", ""}} {
		if got := pinsAfter(t, n, c[0]); got != c[1] {
			t.Errorf("%s: pins %q, want %q", c[0], got, c[1])
		}
	}
	a, b := n.Conn(t, "app1"), n.Conn(t, "app1")
	executeAll(t, a, "EXEC SetTenant 7")
	executeAll(t, b, "EXEC SetTenant 8")
	if got := nodetest.One[int](t, a, "SELECT CAST(SESSION_CONTEXT(N'tenant') AS int)"); got != 7 {
		t.Errorf("the client is tenant %d", got)
	}
	if got := s.PeakSessions(); got > 2 { // including the test's direct connection
		t.Errorf("%d sessions at the server", got)
	}
}

// On a cold node, more clients than connections run concurrent transactions that call procedures
// which have not been analyzed yet.
func TestBucketLoginUnderABurst(t *testing.T) {
	t.Parallel()
	s := executeOnlyServer(t)
	n := nodetest.Start(t, readerConfig(s, 4, nodetest.Password))
	var clients []*sql.Conn
	for range 2 * readerProcedures {
		clients = append(clients, n.Conn(t, "app1"))
	}
	var all sync.WaitGroup
	for i, c := range clients {
		all.Go(func() { executeAll(t, c, beginOnServer, fmt.Sprint("EXEC usp_", i/2), "COMMIT") })
	}
	all.Wait()
	nodetest.Eventually(t, "no client is pinned", func() bool { return pinsOf(t, n) == "" })
	if got := s.PeakSessions(); got > 5 {
		t.Errorf("%d sessions at the server", got)
	}
}

// Clients that commit before their stored code has been analyzed keep their connections. After the analysis,
// the idle clients release them, unless the code left session state.
func TestIdleClientsAreReleasedAfterTheLookup(t *testing.T) {
	t.Parallel()
	s := executeOnlyServer(t)
	n := nodetest.Start(t, readerConfig(s, 4, nodetest.Password))
	quiet, opener := n.Conn(t, "app1"), n.Conn(t, "app1")
	executeAll(t, quiet, beginOnServer)
	executeAll(t, opener, beginOnServer)
	locked := s.SetCatalogFault(sandbox.CatalogFault{LockTimeout: true})
	executeAll(t, quiet, "EXEC usp_3", "COMMIT")
	executeAll(t, opener, "EXEC opens", "COMMIT")
	if got := pinsOf(t, n); got != "unseen_code" {
		t.Errorf("pins before the lookup: %q", got)
	}
	locked.Release()
	nodetest.Eventually(t, "only the open key pins", func() bool { return pinsOf(t, n) == "open_key" && n.InUse() == 1 })
}

func TestRejectedBucketLogin(t *testing.T) { nodetest.InVirtualTime(t, testRejectedBucketLogin) }

func testRejectedBucketLogin(t *testing.T) {
	s := executeOnlyServer(t)
	n := nodetest.Start(t, readerConfig(s, 2, "wrong"))
	for i := range 5 {
		if got := pinsAfter(t, n, fmt.Sprint("EXEC usp_", i)); got != "unseen_code" {
			t.Errorf("pins %q", got)
		}
	}
	if refused, logged := s.Refused(), strings.Count(n.Log.String(), "the bucket's login was rejected"); refused > 2 || logged != 1 {
		t.Errorf("%d logins were refused, logged %d times", refused, logged)
	}
	n.ReloadWith(t, readerConfig(s, 2, nodetest.Password))
	if got := pinsAfter(t, n, "EXEC usp_1"); got != "" {
		t.Errorf("pins %q with the right password", got)
	}
}

func TestRejectedBucketLoginIsExplained(t *testing.T) {
	t.Parallel()
	s := executeOnlyServer(t)
	config := func(password string) *configs.Config {
		c := readerConfig(s, 4, password)
		c.Admin.Users = nodetest.ConsoleConfig().Admin.Users
		return c
	}
	n := nodetest.Start(t, config("wrong"))
	executeAll(t, n.Conn(t, "app1"), "EXEC usp_1")
	console := n.Console(t, configs.RoleAdmin)
	shown := func() string { return fmt.Sprint(nodetest.Rows(t, console, "SHOW POOLING")) }
	nodetest.Eventually(t, "the rejection is shown", func() bool {
		return strings.Contains(shown(), `bucket login rejected: the server does not accept "reader"`)
	})
	if got := shown(); strings.Contains(got, "GRANT") || strings.Contains(got, "stateless_procedures") {
		t.Errorf("misleading advice: %s", got)
	}
	n.ReloadWith(t, config(nodetest.Password))
	if got := shown(); strings.Contains(got, "bucket login rejected") {
		t.Errorf("with the right password: %s", got)
	}
}

func TestStatelessProceduresAreReloaded(t *testing.T) {
	nodetest.InVirtualTime(t, testStatelessProceduresAreReloaded)
}

func testStatelessProceduresAreReloaded(t *testing.T) {
	s := executeOnlyServer(t)
	n := nodetest.Start(t, readerConfig(s, 2, ""))
	if got := pinsAfter(t, n, "EXEC usp_1"); got != "unseen_code" || !strings.Contains(n.Log.String(), "pool.stateless_procedures") {
		t.Errorf("pins %q, or the log names no remedy", got)
	}
	c := readerConfig(s, 2, "")
	c.Pool.StatelessProcedures = "DBO.Usp_*"
	n.ReloadWith(t, c)
	if listed, other := pinsAfter(t, n, "EXEC usp_1"), pinsAfter(t, n, "EXEC opens"); listed != "" || other != "unseen_code" {
		t.Errorf("pins %q for a listed procedure, %q for another", listed, other)
	}
}

// Calling a procedure that is not in the catalog does not pin the client, unless that client may have created
// the procedure.
func TestProceduresThatDoNotExist(t *testing.T) {
	nodetest.InVirtualTime(t, testProceduresThatDoNotExist)
}

func testProceduresThatDoNotExist(t *testing.T) {
	n, _ := codeNode(t, 3)
	for _, text := range []string{"EXEC no_such", "EXEC nowhere.dbo.p", "EXEC app2..no_such EXEC sp_no_such", "DELETE nowhere.dbo.t"} {
		if got := pinsAfter(t, n, text); got != "" {
			t.Errorf("%s: pins %q", text, got)
		}
	}
	for _, name := range []string{"no_such", "never_asked_for"} {
		c := n.Conn(t, "app1")
		executeAll(t, c, "BEGIN TRAN", "CREATE PROCEDURE "+name+" AS EXEC sp_set_session_context N'tenant', 7", "EXEC "+name, "DROP PROCEDURE "+name, "COMMIT")
		if got := tenantAfterOtherClient(t, n, c); got != 7 {
			t.Errorf("%s: the client is tenant %d", name, got)
		}
	}
}

// tenantAfterOtherClient returns the tenant in a client's session context after another client has run a request.
func tenantAfterOtherClient(t *testing.T, n *nodetest.Node, c *sql.Conn) int {
	t.Helper()
	nodetest.One[int](t, n.Conn(t, "app1"), "SELECT 1")
	return nodetest.One[int](t, c, "SELECT ISNULL(CAST(SESSION_CONTEXT(N'tenant') AS int), 0)")
}

// Only the bucket's login can read stored code, but the pool's one connection is held by the client
// that ran the unread code. That client must keep its session state, and /health must name the cause.
// Raising the limit ends the pin.
func TestHoldThatNoLookupCanEnd(t *testing.T) {
	t.Parallel()
	s := executeOnlyServer(t)
	awaitSettledCatalog(t, nodetest.Conn(t, nodetest.DSN(s.Addr(), "app1", "user", "reader")))
	n := nodetest.Start(t, readerConfig(s, 1, nodetest.Password))
	c := n.Conn(t, "app1")
	executeAll(t, c, beginOnServer, "EXEC SetTenant 7", "COMMIT")
	if got := pinsOf(t, n); got != "" {
		t.Fatalf("pinned by %q for code that a pool of one reads in advance", got)
	}
	executeAll(t, c, beginOnServer, "IF 1 = 0 EXEC not_listed", "COMMIT")
	nodetest.Eventually(t, "the health check names the cause", func() bool {
		_, h := n.Health(t)
		return h.Status == "degraded" && strings.Contains(fmt.Sprint(h.Problems()), `unread stored code: 1; database "app1" cannot be read (connection)`)
	})
	n.ReloadWith(t, readerConfig(s, 2, nodetest.Password))
	nodetest.Eventually(t, "the hold has ended", func() bool { return pinsOf(t, n) == "" })
	if got := tenantAfterOtherClient(t, n, c); got != 7 {
		t.Errorf("the client is tenant %d", got)
	}
}

func TestPinEndsWhenItsCodeBecomesReadable(t *testing.T) {
	t.Parallel()
	s := executeOnlyServer(t)
	n := nodetest.Start(t, readerConfig(s, 3, ""))
	tenant, opener := n.Conn(t, "app1"), n.Conn(t, "app1")
	executeAll(t, tenant, "EXEC SetTenant 7")
	executeAll(t, opener, "EXEC opens")
	if got := pinsOf(t, n); !strings.Contains(got, "unseen_code") {
		t.Fatalf("pinned by %q", got)
	}
	n.ReloadWith(t, readerConfig(s, 3, nodetest.Password))
	nodetest.Eventually(t, "only the open key pins", func() bool { return pinsOf(t, n) == "open_key" })
	if got := tenantAfterOtherClient(t, n, tenant); got != 7 {
		t.Errorf("the client is tenant %d", got)
	}
}

// Transactions that take the whole pool leave no connection for the bucket's login.
func TestLongTransactionsFillAColdPool(t *testing.T) {
	t.Parallel()
	n := nodetest.Start(t, readerConfig(executeOnlyServer(t), 2, nodetest.Password))
	clients := []*sql.Conn{n.Conn(t, "app1"), n.Conn(t, "app1")}
	for _, text := range []string{beginOnServer, "EXEC SetTenant 7", "COMMIT"} {
		for _, c := range clients {
			executeAll(t, c, text)
		}
	}
	nodetest.Eventually(t, "no client is pinned", func() bool { return pinsOf(t, n) == "" })
	for _, c := range clients {
		if got := tenantAfterOtherClient(t, n, c); got != 7 {
			t.Errorf("the client is tenant %d", got)
		}
	}
}

func TestPauseLetsTheBucketsLoginEndAHold(t *testing.T) {
	t.Parallel()
	config := nodetest.ConsoleConfig(readerConfig(executeOnlyServer(t), 4, nodetest.Password).Buckets...)
	config.Proxy.Pooling = configs.PoolingTransaction
	n := nodetest.Start(t, config)
	c := n.Conn(t, "app1")
	executeAll(t, c, beginOnServer)
	_ = execute(t, n.Console(t, configs.RoleOperator), "PAUSE bucket-001 0") // the error only reports the open transaction
	executeAll(t, c, "EXEC SetTenant 7", "COMMIT")
	nodetest.Eventually(t, "the paused bucket has no connection", func() bool { return n.Gauges().Paused.Load() != 0 && n.Gauges().Open.Load() == 0 })
}

func TestNewDefaultDatabaseIsOffline(t *testing.T) {
	t.Parallel()
	s := nodetest.Server(t, sandbox.Options{})
	direct := nodetest.Conn(t, nodetest.DSN(s.Addr(), "master"))
	executeAll(t, direct, "CREATE DATABASE app2", "CREATE LOGIN app WITH PASSWORD = '"+nodetest.Password+"'", "ALTER LOGIN app WITH DEFAULT_DATABASE = app1")
	config := readerConfig(s, 4, "")
	config.DefaultBucket = "bucket-001"
	n := nodetest.Start(t, config)
	c := n.Conn(t, "", "user", "app")
	executeAll(t, direct, "ALTER DATABASE app2 SET OFFLINE")
	executeAll(t, n.Conn(t, "app1"), "ALTER LOGIN app WITH DEFAULT_DATABASE = app2")
	for range 3 {
		if got := nodetest.One[string](t, c, "SELECT DB_NAME()"); got != "app1" {
			t.Errorf("the client is in %q", got)
		}
	}
}
