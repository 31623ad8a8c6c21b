package node_test

import (
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
)

// codeNode starts a node in front of an emulator with stored code in app1 and app2. The returned
// connection bypasses the node.
func codeNode(t *testing.T, limit int, definitions ...string) (*nodetest.Node, *sql.Conn) {
	t.Helper()
	s := nodetest.Server(t, sandbox.Options{Databases: []string{"app1", "app2"}})
	direct := nodetest.Conn(t, nodetest.DSN(s.Addr(), "app1"))
	for _, d := range definitions {
		if err := execute(t, direct, d); err != nil {
			t.Fatal(d, err)
		}
	}
	b := nodetest.Bucket("bucket-001", s, limit, "app1")
	b.Databases = append(b.Databases, "app2")
	c := nodetest.Config(b)
	c.Proxy.Pooling, c.Pool.IdentityHold = configs.PoolingTransaction, 0
	return nodetest.Start(t, c), direct
}

// pinsOf returns the reasons for which clients keep a backend.
func pinsOf(t *testing.T, n *nodetest.Node) string {
	t.Helper()
	var out []string
	metrics := n.Metrics(t)
	for _, r := range reasons() {
		if metrics[pinMetricName(r)] > 0 {
			out = append(out, r.String())
		}
	}
	return strings.Join(out, " ")
}

// pinsAfter returns the pin reasons of a new client after a batch. The batch may fail, because the
// emulator does not support every statement.
//
// A request waits only storedcode.MaxWait for its lookup, and then runs with a temporary unseen_code pin. So
// run the test in virtual time, or wait for another result.
func pinsAfter(t *testing.T, n *nodetest.Node, text string) string {
	t.Helper()
	db := n.Open(t, "app1")
	c, err := db.Conn(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	_ = execute(t, c, text)
	pins := pinsOf(t, n)
	if err := errors.Join(c.Close(), db.Close()); err != nil {
		t.Fatal(err)
	}
	nodetest.Eventually(t, "the client is gone", func() bool { return pinsOf(t, n) == "" })
	return pins
}

// A key that a procedure opens stays open for that client's later statements, and for no other
// client.
func TestKeysOpenedByProcedures(t *testing.T) {
	t.Parallel()
	n, _ := codeNode(t, 2,
		"CREATE TABLE cards (v varbinary(100))",
		"CREATE PROCEDURE OpenKeys AS OPEN SYMMETRIC KEY k DECRYPTION BY CERTIFICATE c",
		"CREATE PROCEDURE CloseKeys AS IF EXISTS (SELECT * FROM sys.openkeys) CLOSE ALL SYMMETRIC KEYS",
	)
	a, b := n.Conn(t, "app1"), n.Conn(t, "app1")
	const store = "INSERT cards SELECT ENCRYPTBYKEY(KEY_GUID('k'), '4111')"
	for range 3 {
		if err := execute(t, a, "EXEC dbo.OpenKeys"); err != nil {
			t.Fatal(err)
		}
		nodetest.One[int](t, b, "SELECT 1")
		if err := execute(t, a, store); err != nil {
			t.Fatal(err)
		}
	}
	if got := pinsOf(t, n); got != "open_key" {
		t.Errorf("pins: %s", got)
	}
	if err := execute(t, b, store); err != nil {
		t.Fatal(err)
	}
	if got := nodetest.One[int](t, b, "SELECT COUNT(v) * 10 + COUNT(*) FROM cards"); got != 34 {
		t.Errorf("of three values in four rows: %d", got)
	}
}

// Code that leaves no session state never pins. Other code pins with the matching reason.
func TestStoredCodeThatBinds(t *testing.T) { nodetest.InVirtualTime(t, testStoredCodeThatBinds) }

func testStoredCodeThatBinds(t *testing.T) {
	n, _ := codeNode(t, 4,
		"CREATE TABLE t (a int PRIMARY KEY)", "CREATE TABLE parent (a int PRIMARY KEY)",
		"CREATE TABLE child (a int REFERENCES parent (a) ON DELETE CASCADE)", "CREATE TABLE quiet (a int)",
		"CREATE PROCEDURE report @a int AS SET NOCOUNT ON IF @a = 0 RETURN CREATE TABLE #r (a int) INSERT #r VALUES (@a) INSERT quiet SELECT a FROM #r SELECT a FROM #r",
		"CREATE PROCEDURE search @a int AS DECLARE @s nvarchar(max) = N'SELECT a FROM t WHERE 1 = 1' IF @a > 0 SET @s = @s + N' AND a = @a' EXEC sp_executesql @s, N'@a int', @a",
		"CREATE PROCEDURE outer_report AS EXEC report 1",
		"CREATE PROCEDURE takes AS EXEC sp_getapplock 'r', 'Shared', 'Session'",
		"CREATE PROCEDURE outer_takes AS EXEC takes",
		"CREATE PROCEDURE pair @a int AS EXEC sp_getapplock 'r', 'Shared', 'Session' SELECT @a EXEC sp_releaseapplock 'r', 'Session'",
		"CREATE PROCEDURE secret WITH ENCRYPTION AS SELECT 1",
		"CREATE PROCEDURE runs @s nvarchar(100) AS EXEC (@s)",
		"CREATE PROCEDURE recursive @n int AS IF @n > 0 BEGIN SET @n = @n - 1 EXEC recursive @n END",
		"CREATE PROCEDURE recursive_a @n int AS IF @n > 0 EXEC recursive_b 0",
		"CREATE PROCEDURE recursive_b @n int AS IF @n > 0 EXEC recursive_a 0 SELECT 1 AS a INTO ##left_over",
		"CREATE TRIGGER audit ON quiet AFTER INSERT AS SET NOCOUNT ON",
		"CREATE TRIGGER marks ON child AFTER DELETE AS SET CONTEXT_INFO 0x01",
		"USE app2 EXEC ('CREATE PROCEDURE far_takes AS EXEC sp_getapplock ''r'', ''Shared'', ''Session''')",
	)
	for _, c := range []struct{ text, pins string }{
		{"EXEC report 5", ""},
		{"report 5", ""},
		{"EXEC search 5", ""},
		{"EXEC outer_report", ""},
		{"EXEC pair 1", ""},
		{"EXEC recursive 2", ""},
		{"INSERT quiet VALUES (1)", ""},
		{"EXEC takes", "app_lock"},
		{"EXEC app1.dbo.[takes]", "app_lock"},
		{"EXEC outer_takes", "app_lock"},
		{"EXEC app2..far_takes", "app_lock"},
		{"EXEC secret", "unseen_code"},
		{"EXEC runs 'SELECT 1'", "unseen_code"},
		{"EXEC recursive_a 1", "global_temp"},
		{"DECLARE @s nvarchar(100) = N'EXEC takes' EXEC (@s)", "app_lock"},
		{"DELETE parent", ""},
		{"EXEC sp_helptext 'takes'", ""},
	} {
		if got := pinsAfter(t, n, c.text); got != c.pins {
			t.Errorf("%s: pins %q, want %q", c.text, got, c.pins)
		}
	}
}

// Session state set by a trigger stays with the client whose statement fired it.
func TestTriggersThatSetContext(t *testing.T) {
	t.Parallel()
	n, _ := codeNode(t, 2,
		"CREATE TABLE orders (a int)", "CREATE TRIGGER marks ON orders AFTER INSERT AS EXEC sp_set_session_context 'seen', 'yes'")
	a, b := n.Conn(t, "app1"), n.Conn(t, "app1")
	for range 3 {
		if err := execute(t, a, "INSERT orders VALUES (1)"); err != nil {
			t.Fatal(err)
		}
		if got := nodetest.One[string](t, b, "SELECT ISNULL(CAST(SESSION_CONTEXT(N'seen') AS nvarchar(10)), 'no')"); got != "no" {
			t.Errorf("another client sees %s", got)
		}
		if got := nodetest.One[string](t, a, "SELECT ISNULL(CAST(SESSION_CONTEXT(N'seen') AS nvarchar(10)), 'no')"); got != "yes" {
			t.Errorf("the client itself sees %s", got)
		}
	}
}

// Clients share one connection even though procedures set their session context.
func TestContextSetByProcedures(t *testing.T) {
	t.Parallel()
	n, _ := codeNode(t, 1,
		"CREATE PROCEDURE SetTenant @t int AS EXEC sp_set_session_context N'tenant', @t",
		"CREATE PROCEDURE MarkUser @u varbinary(128) AS SET CONTEXT_INFO @u",
		"CREATE PROCEDURE SetOnce @t int AS EXEC sp_set_session_context N'once', @t, @read_only = 1",
	)
	var clients []*sql.Conn
	for i := range 3 {
		c := n.Conn(t, "app1")
		for _, text := range []string{
			"EXEC SetTenant 1", "EXEC SetTenant NULL", fmt.Sprint("BEGIN TRAN EXEC SetTenant ", 10+i), "ROLLBACK", fmt.Sprint("EXEC MarkUser 0x0", i+1),
		} {
			if err := execute(t, c, text); err != nil {
				t.Fatal(err)
			}
			if got := pinsOf(t, n); got != "" && !strings.HasPrefix(text, "BEGIN") {
				t.Fatalf("%s: pins %q", text, got)
			}
		}
		if err := execute(t, c, "SELECT @@ROWCOUNT"); !valueLost(err) {
			t.Errorf("reading a @@ROWCOUNT that a query of the node has overwritten: %v", err)
		}
		clients = append(clients, c)
	}
	for range 2 {
		for i, c := range clients {
			if got := nodetest.One[int](t, c, "SELECT CAST(SESSION_CONTEXT(N'tenant') AS int)"); got != 10+i {
				t.Errorf("client %d is tenant %d", i, got)
			}
			if got := nodetest.One[int](t, c, "SELECT CAST(SUBSTRING(CONTEXT_INFO(), 1, 1) AS int)"); got != i+1 {
				t.Errorf("client %d is user %d", i, got)
			}
		}
	}
	if got := pinsOf(t, n); got != "" {
		t.Errorf("pins: %s", got)
	}
	clients = []*sql.Conn{n.Conn(t, "app1"), n.Conn(t, "app1")}
	if err := execute(t, clients[0], "EXEC SetOnce 1"); err != nil {
		t.Fatal(err)
	}
	if got := pinsOf(t, n); got != "" {
		t.Fatalf("pins of a read-only key: %q", got)
	}
	if err := execute(t, clients[1], "EXEC SetOnce 2"); err != nil {
		t.Fatalf("another client has the read-only key: %v", err)
	}
	if err := execute(t, clients[0], "EXEC SetOnce 3"); err == nil {
		t.Error("the key was restored as writable")
	}
}

// A definition that is changed directly on the server takes effect at the next check.
func TestChangedDefinitions(t *testing.T) { nodetest.InVirtualTime(t, testChangedDefinitions) }

func testChangedDefinitions(t *testing.T) {
	n, direct := codeNode(t, 2, "CREATE PROCEDURE p AS SELECT 1", "CREATE TABLE t (a int)")
	after := func(text string) string { return pinsAfter(t, n, text) }
	if got := after("EXEC p"); got != "" {
		t.Fatalf("pins: %s", got)
	}
	for _, c := range []struct{ change, text, pins string }{
		{"ALTER PROCEDURE p AS OPEN SYMMETRIC KEY k DECRYPTION BY CERTIFICATE c", "EXEC p", "open_key"},
		{"ALTER PROCEDURE p AS SELECT 2", "EXEC p", ""},
		{"DROP PROCEDURE p", "SELECT 1", ""},
		{"CREATE PROCEDURE p AS CREATE TABLE ##left_over (a int)", "EXEC p", "global_temp"},
		{"CREATE TRIGGER g ON t AFTER INSERT AS OPEN SYMMETRIC KEY k DECRYPTION BY CERTIFICATE c", "INSERT t VALUES (1)", "open_key"},
		{"DROP TRIGGER g", "INSERT t VALUES (1)", ""},
	} {
		if err := execute(t, direct, c.change); err != nil {
			t.Fatal(err)
		}
		nodetest.Eventually(t, c.change, func() bool {
			testwait.Pause(t.Context(), time.Second) // each call needs a new client, and checks are seconds apart
			return after(c.text) == c.pins
		})
	}
}

// In a transaction, no request waits for a lookup: the code is read in the background. A change
// made through the node takes effect immediately.
func TestStoredCodeInTransactions(t *testing.T) {
	t.Parallel()
	n, _ := codeNode(t, 2, "CREATE PROCEDURE quiet AS SELECT 1", "CREATE PROCEDURE opens AS OPEN SYMMETRIC KEY k DECRYPTION BY CERTIFICATE c")
	for _, c := range [][2]string{{"quiet", ""}, {"opens", "open_key"}} {
		a := n.Conn(t, "app1")
		for _, text := range []string{beginOnServer, "EXEC " + c[0], "COMMIT", "SELECT 1"} {
			if err := execute(t, a, text); err != nil {
				t.Fatal(err)
			}
		}
		nodetest.Eventually(t, c[0]+" is read", func() bool { return pinsOf(t, n) == c[1] })
	}
	b := n.Conn(t, "app1")
	for _, text := range []string{"ALTER PROCEDURE quiet AS SELECT 1 AS a INTO ##left_over", "EXEC quiet"} {
		if err := execute(t, b, text); err != nil {
			t.Fatal(err)
		}
	}
	if got := pinsOf(t, n); got != "global_temp open_key" {
		t.Errorf("pins %q after a change by this node's client", got)
	}
}

// @@IDENTITY returns the value that the client's trigger generated. Without pool.identity_hold the value is
// not saved, and reading it may fail.
func TestIdentitiesMadeByTriggers(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name, with string
		hold       time.Duration
	}{
		{"waited for", "", 10 * time.Second},
		{"waited for, trigger not readable", "WITH ENCRYPTION", 10 * time.Second},
		{"not waited for", "", 0},
		{"not waited for, trigger not readable", "WITH ENCRYPTION", 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := nodetest.Server(t, sandbox.Options{})
			direct := nodetest.Conn(t, nodetest.DSN(s.Addr(), "app1"))
			for _, d := range []string{
				"CREATE TABLE log (id int IDENTITY(100, 1), a int)", "CREATE TABLE orders (a int)", "INSERT orders VALUES (1)",
				"CREATE TRIGGER logs ON orders " + c.with + " AFTER UPDATE AS INSERT log (a) VALUES (1)",
			} {
				if err := execute(t, direct, d); err != nil {
					t.Fatal(d, err)
				}
			}
			cfg := nodetest.Config(nodetest.Bucket("bucket-001", s, 2, "app1"))
			cfg.Proxy.Pooling, cfg.Pool.IdentityHold = configs.PoolingTransaction, c.hold
			n := nodetest.Start(t, cfg)
			a, b := n.Conn(t, "app1"), n.Conn(t, "app1")
			const ask = "SELECT ISNULL(CAST(@@IDENTITY AS int), 0)"
			for i := range 20 {
				if err := execute(t, a, "UPDATE orders SET a = 1"); err != nil {
					t.Fatal(err)
				}
				if got := nodetest.One[int](t, b, ask); got != 0 {
					t.Errorf("another client sees %d", got)
				}
				var got int
				if err := a.QueryRowContext(t.Context(), ask).Scan(&got); got != 100+i && (c.hold > 0 || !valueLost(err)) {
					t.Errorf("the client sees %d instead of %d: %v", got, 100+i, err)
				} else if err != nil {
					mustExec(t, a, "IF @@TRANCOUNT > 0 ROLLBACK") // ends the mark of the refused read
				}
			}
		})
	}
}

// A pool with one connection cannot look up stored code during a transaction or a long request.
func TestPoolOfOneKeepsWhatUnreadCodeLeaves(t *testing.T) {
	t.Parallel()
	const enter = " AS EXEC sp_set_session_context N'tenant', 7"
	for name, requests := range map[string][]string{
		"procedure":       {beginOnServer, "EXEC enter", "COMMIT"},
		"with its schema": {beginOnServer, "EXEC dbo.enter", "COMMIT"},
		"trigger":         {"/*" + strings.Repeat("x", 40000) + "*/ INSERT far VALUES (1)"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n, _ := codeNode(t, 1, "CREATE PROCEDURE enter"+enter, "CREATE TABLE far (a int)", "CREATE TRIGGER late ON far AFTER INSERT"+enter)
			c := n.Conn(t, "app1")
			executeAll(t, c, requests...)
			if got := tenantAfterOtherClient(t, n, c); got != 7 {
				t.Errorf("the client is tenant %d", got)
			}
		})
	}
}

// Code in a dropped database can never be read, so it pins like encrypted code.
func TestUnreadCodeOfADroppedDatabase(t *testing.T) {
	t.Parallel()
	s := nodetest.Server(t, sandbox.Options{})
	s.SetCatalogFault(sandbox.CatalogFault{Database: "scratch", LockTimeout: true})
	n := nodetest.Start(t, withoutChecks(nodetest.Config(nodetest.Bucket("bucket-001", s, 4, "app1"))))
	c := n.Conn(t, "app1")
	executeAll(t, c, "CREATE DATABASE scratch", "USE scratch",
		"CREATE TABLE t (a int)", "CREATE TRIGGER g ON t AFTER INSERT AS RETURN", "INSERT t VALUES (1)", "USE app1", "DROP DATABASE scratch", "SELECT 1")
	if pins := n.Sessions(t, "bucket-001")[0].Pins; !strings.Contains(fmt.Sprint(pins), "before its database was dropped") {
		t.Errorf("the client is pinned by %v", pins)
	}
}

// With a single connection, code that ran in a transaction before it was analyzed is read on that connection.
// In real time, a poll of the catalog could take that connection between two requests.
func TestUnreadCodeIsReadOnItsOwnConnection(t *testing.T) {
	nodetest.InVirtualTime(t, testUnreadCodeOnItsOwnConnection)
}

func testUnreadCodeOnItsOwnConnection(t *testing.T) {
	n, _ := codeNode(t, 1, "CREATE PROCEDURE quiet AS SELECT 1", "CREATE PROCEDURE enter AS EXEC sp_set_session_context N'tenant', 7",
		"CREATE PROCEDURE third AS RETURN", "CREATE TABLE t (id int IDENTITY(40, 1), a int)")
	// A client that has read these values does not wait for its stored code to be looked up.
	const ownValues = "DECLARE @s varchar(99) = 'SELECT HOST_NAME(), APP_NAME(), HOST_ID()' EXEC (@s)"
	inTransaction := func(text string) *sql.Conn {
		c := n.Conn(t, "app1")
		executeAll(t, c, ownValues, beginOnServer, text, "COMMIT")
		return c
	}
	if got := tenantAfterOtherClient(t, n, inTransaction("EXEC quiet")); got != 0 {
		t.Errorf("after harmless code, the client is tenant %d", got)
	}
	if got := tenantAfterOtherClient(t, n, inTransaction("EXEC enter")); got != 7 {
		t.Errorf("after code that leaves state, the client is tenant %d", got)
	}
	c := n.Conn(t, "app1")
	executeAll(t, c, ownValues, "SET NOCOUNT ON SET LOCK_TIMEOUT 7 BEGIN TRAN", "EXEC third COMMIT INSERT t VALUES (1), (2), (3)")
	if got := nodetest.One[string](t, c, "SELECT CONCAT(@@ROWCOUNT, ' ', @@ERROR, ' ', SCOPE_IDENTITY(), ' ', @@LOCK_TIMEOUT)"); got != "3 0 42 7" {
		t.Errorf("after the lookup, the session has %s", got)
	}
	executeAll(t, c, "BEGIN TRAN", "CREATE VIEW v AS SELECT 1 AS a", "EXEC enter", "COMMIT")
	if got := tenantAfterOtherClient(t, n, c); got != 7 {
		t.Errorf("after known code in a changed database, the client is tenant %d", got)
	}
}

// A client alters a procedure, runs it and rolls back. The node can never read the version that ran,
// so it pins the client, which keeps the session state that the procedure has set.
func TestRolledBackDefinition(t *testing.T) {
	t.Parallel()
	n, _ := codeNode(t, 4, "CREATE PROCEDURE p AS SELECT 1")
	c := n.Conn(t, "app1")
	executeAll(t, c, "BEGIN TRAN", "ALTER PROCEDURE p AS EXEC sp_set_session_context N'tenant', 7", "EXEC p", "ROLLBACK")
	executeAll(t, n.Conn(t, "app1"), "EXEC p") // makes the node read the restored definition
	if got := tenantAfterOtherClient(t, n, c); got != 7 || pinsOf(t, n) != "unseen_code" {
		t.Errorf("the client is tenant %d, and pinned by %q", got, pinsOf(t, n))
	}
}

// TDS 7.1 does not announce the rollback that an error causes.
func TestDefinitionRolledBackByAnError(t *testing.T) {
	t.Parallel()
	n, _ := codeNode(t, 4, "CREATE PROCEDURE p AS SELECT 1")
	l := login("app1")
	l.Version = tds.V71
	c := loginTo(t, n, l)
	for _, text := range []string{"SET XACT_ABORT ON", "BEGIN TRAN", "ALTER PROCEDURE p AS EXEC sp_set_session_context N'tenant', 7", "EXEC p"} {
		run(t, c, text)
	}
	if _, err := c.Query("SELECT 1/0"); err != nil {
		t.Fatal(err)
	}
	executeAll(t, n.Conn(t, "app1"), "EXEC p") // makes the node read the restored definition
	run(t, c, "IF ISNULL(CAST(SESSION_CONTEXT(N'tenant') AS int), 0) <> 7 RAISERROR('the context is lost', 16, 1)")
	if got := pinsOf(t, n); got != "unseen_code" {
		t.Errorf("the client is pinned by %q", got)
	}
}
