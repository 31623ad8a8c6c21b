package node_test

import (
	"database/sql"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"

	"sluice.internal/sluice.git/analysis/storedcode"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/sandbox"
)

const (
	harmlessBody = " PROCEDURE p AS SELECT 1"
	pinningBody  = " PROCEDURE p AS OPEN SYMMETRIC KEY k DECRYPTION BY CERTIFICATE c"
)

// withoutChecks disables routine code checks, so that only events reveal code changes. The
// application "migrate" gets session pooling, and "observed" observe mode.
func withoutChecks(c *configs.Config) *configs.Config {
	c.Admin = nodetest.ConsoleConfig().Admin
	c.Proxy.Pooling, c.Pool.IdentityHold, c.Pool.CodeChecksPerSecond = configs.PoolingTransaction, 0, 0
	c.CombineRoutes = new(true)
	c.Routes = []configs.Route{
		{AppName: "migrate", Bucket: "bucket-001", Pooling: configs.PoolingSession},
		{AppName: "observed", Bucket: "bucket-001", Pooling: configs.PoolingObserve},
	}
	return c
}

// serverWithP creates a harmless procedure p, and returns a direct connection to the server.
func serverWithP(t *testing.T, s *sandbox.Server) *sql.Conn {
	t.Helper()
	direct := nodetest.Conn(t, nodetest.DSN(s.Addr(), "app1"))
	executeAll(t, direct, "CREATE"+harmlessBody)
	return direct
}

func libraryOf(n *nodetest.Node) *storedcode.Library { return n.Status().Buckets()[0].Code }

// analysisOfP waits until a node has analyzed procedure p, and returns the pins that a call causes.
func analysisOfP(t *testing.T, n *nodetest.Node) (pins string) {
	t.Helper()
	nodetest.Eventually(t, "the procedure is read", func() bool {
		pins = pinsAfter(t, n, "EXEC p")
		return pins != "unseen_code"
	})
	return pins
}

func awaitAnalysisOfP(t *testing.T, n *nodetest.Node, pins string) {
	t.Helper()
	nodetest.Eventually(t, fmt.Sprintf("the procedure's pins are %q", pins), func() bool { return analysisOfP(t, n) == pins })
}

// awaitClientPort waits until a node is ready and listens. A node that joins slowly closes its port meanwhile.
func awaitClientPort(t *testing.T, n *nodetest.Node) {
	t.Helper()
	nodetest.Eventually(t, "the client port is open", func() bool {
		if n.Status().Unready() != "" {
			return false
		}
		conn, err := net.Dial("tcp", n.TDS().String())
		return err == nil && conn.Close() == nil
	})
}

func codeFleet(t *testing.T) (f *nodetest.Fleet, direct *sql.Conn) {
	t.Helper()
	f = nodetest.NewFleet(t, 16)
	direct = serverWithP(t, f.SQL)
	for _, name := range nodetest.Names(2) {
		c := withoutChecks(f.Config(name))
		f.Start(c)
	}
	f.AwaitGrants()
	for _, n := range f.Nodes {
		awaitClientPort(t, n)
		awaitAnalysisOfP(t, n, "")
	}
	return f, direct
}

func TestDDLReachesOtherNodes(t *testing.T) {
	t.Parallel()
	f, direct := codeFleet(t)
	a, b := f.Nodes[0], f.Nodes[1]
	for _, app := range []string{"pooled", "migrate"} {
		c := a.Conn(t, "app1", "app name", app)
		executeAll(t, c, "ALTER"+pinningBody)
		awaitAnalysisOfP(t, b, "open_key")
		executeAll(t, c, "BEGIN TRAN", "ALTER"+harmlessBody, "COMMIT")
		awaitAnalysisOfP(t, b, "")
	}

	executeAll(t, direct, "ALTER"+pinningBody)
	if rows := retryCommand(t, a.Console(t, configs.RoleOperator), "FLEET REREAD DATABASE app1"); len(rows) != 2 {
		t.Errorf("FLEET REREAD: %v", rows)
	}
	for _, n := range f.Nodes {
		if got := analysisOfP(t, n); got != "open_key" {
			t.Errorf("pins %q after FLEET REREAD", got)
		}
	}

	c := withoutChecks(f.Config("node-1"))
	c.Pool.CodeChecksPerSecond = 5
	a.ReloadWith(t, c)
	if got := libraryOf(a).Budget(); got != 2.5 {
		t.Errorf("one of two nodes has a budget of %v", got)
	}
}

// changesSeen returns a function that reports whether a node's stored code library has been notified of a
// change since the last call.
func changesSeen(n *nodetest.Node) func() bool {
	var k storedcode.Client
	return func() bool {
		before := k.Event()
		k.Begin(libraryOf(n), storedcode.Place{Database: "app1"}, nil)
		return k.Event() != before
	}
}

func TestDDLInSessionPoolingIsNoticed(t *testing.T) {
	t.Parallel()
	for _, app := range []string{"migrate", "observed"} {
		t.Run(app, func(t *testing.T) {
			t.Parallel()
			s := nodetest.Server(t, sandbox.Options{Databases: []string{"app1", "app2"}})
			serverWithP(t, s)
			n := nodetest.Start(t, withoutChecks(nodetest.Config(nodetest.Bucket("bucket-001", s, 6, "app1", "app2"))))
			awaitAnalysisOfP(t, n, "")
			db := n.Open(t, "app2", "app name", app)
			c, err := db.Conn(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			executeAll(t, c, "USE app1 EXEC('ALTER"+pinningBody+"') USE app2")
			if got := analysisOfP(t, n); got != "open_key" {
				t.Errorf("pins %q after DDL in another database than the login's", got)
			}

			seen := changesSeen(n)
			seen()
			for _, step := range []struct {
				text string
				want bool
			}{
				{"USE app1 CREATE TABLE #t (a int) SELECT 'create', 'view'", false},
				{"BEGIN TRAN", false},
				{strings.Repeat(" ", 5000) + "ALTER" + harmlessBody, true},
				{"SELECT 1", false},
				{"ROLLBACK", true},
				{"BEGIN TRAN COMMIT", false},
				{"BEGIN TRAN DROP PROCEDURE p", true},
			} {
				executeAll(t, c, step.text)
				if seen() != step.want {
					t.Errorf("%s: change noticed: %t", strings.TrimSpace(step.text), !step.want)
				}
			}
			nodetest.MustClose(t, c)
			nodetest.MustClose(t, db)
			nodetest.Eventually(t, "the abandoned transaction is noticed", seen)
		})
	}
}

func TestSessionPooledBucketIgnoresDDL(t *testing.T) {
	t.Parallel()
	s := nodetest.Server(t, sandbox.Options{})
	c := nodetest.Config(nodetest.Bucket("bucket-001", s, 2, "app1"))
	c.Proxy.Pooling = configs.PoolingSession
	n := nodetest.Start(t, c)
	client, seen := n.Conn(t, "app1"), changesSeen(n)
	seen()
	executeAll(t, client, "CREATE"+harmlessBody)
	if seen() {
		t.Error("the request was scanned")
	}
	n.ReloadWith(t, withoutChecks(nodetest.Config(nodetest.Bucket("bucket-001", s, 2, "app1"))))
	seen()
	executeAll(t, client, "ALTER"+pinningBody)
	if !seen() {
		t.Error("DDL of a client from before the reload was missed")
	}
}

func poolingShows(t *testing.T, console *sql.Conn, text string) bool {
	t.Helper()
	return slices.ContainsFunc(nodetest.Rows(t, console, "SHOW POOLING"), func(r map[string]string) bool { return strings.Contains(r["why"], text) })
}

func TestRereadAndRoutineChecks(t *testing.T) {
	t.Parallel()
	s := nodetest.Server(t, sandbox.Options{})
	direct := serverWithP(t, s)
	config := func() *configs.Config {
		return withoutChecks(nodetest.Config(nodetest.Bucket("bucket-001", s, 4, "app1")))
	}
	n := nodetest.Start(t, config())
	console := n.Console(t, configs.RoleOperator)
	awaitAnalysisOfP(t, n, "")
	if !poolingShows(t, console, "routine checks are off") {
		t.Error("SHOW POOLING does not show that checks are off")
	}

	for i, command := range []string{"REREAD", "REREAD bucket-001", "REREAD BUCKET-001 APP1", "REREAD DATABASE app1"} {
		executeAll(t, direct, "ALTER"+[]string{pinningBody, harmlessBody}[i%2])
		if rows := nodetest.Rows(t, console, command); len(rows) != 1 || rows[0]["catalogs"] != "1" {
			t.Errorf("%s: %v", command, rows)
		}
		if got := analysisOfP(t, n); got != []string{"open_key", ""}[i%2] {
			t.Errorf("pins %q after %s", got, command)
		}
	}
	if rows := nodetest.Rows(t, console, "REREAD DATABASE other"); rows[0]["catalogs"] != "0" {
		t.Errorf("another database: %v", rows)
	}
	if !strings.Contains(n.Log.String(), "REREAD DATABASE app1") {
		t.Error("the command was not logged")
	}
	if _, err := nodetest.QueryRows(t.Context(), console, "REREAD no-such"); nodetest.SQLError(err) != int32(refusal.BadCommand) {
		t.Errorf("an unknown bucket: %v", err)
	}
	if _, err := nodetest.QueryRows(t.Context(), n.Console(t, configs.RoleStats), "REREAD"); nodetest.SQLError(err) != int32(refusal.NotAllowed) {
		t.Errorf("the role stats: %v", err)
	}

	c := config()
	c.Pool.CodeChecksPerSecond = configs.Defaults().Pool.CodeChecksPerSecond
	n.ReloadWith(t, c)
	executeAll(t, direct, "ALTER"+pinningBody)
	awaitAnalysisOfP(t, n, "open_key")
	executeAll(t, n.Conn(t, "app1"), "BEGIN TRAN COMMIT")
	nodetest.Eventually(t, "the delay is shown", func() bool {
		delay, _ := n.Metric(t, `proxy_code_check_delay_seconds{bucket_id="bucket-001"}`)
		return delay >= 1 && poolingShows(t, console, "are noticed within")
	})
}

func TestCodeDefaults(t *testing.T) {
	t.Parallel()
	if p := configs.Defaults().Pool; p.CodeChecksPerSecond != storedcode.DefaultBudget || p.CodeCacheMemory<<20 != storedcode.DefaultCacheBytes {
		t.Errorf("%d checks, %d MiB", p.CodeChecksPerSecond, p.CodeCacheMemory)
	}
}

func TestRoutineChecksStayOut(t *testing.T) {
	t.Parallel()
	first, second := nodetest.Server(t, sandbox.Options{}), nodetest.Server(t, sandbox.Options{})
	n := nodetest.Start(t, nodetest.ConsoleConfig(nodetest.Bucket("bucket-001", first, 2, "app1", "app2"), nodetest.Bucket("bucket-002", second, 2, "app3")))
	console, paused := n.Console(t, configs.RoleOperator), libraryOf(n).Paused
	want := func(after string, app1, app2 bool) {
		t.Helper()
		nodetest.Eventually(t, "the checks follow "+after, func() bool { return paused("app1") == app1 && paused("app2") == app2 })
	}
	for _, step := range []struct {
		command    string
		app1, app2 bool
	}{
		{"PAUSE DATABASE APP1", true, false},
		{"RESUME DATABASE app1", false, false},
		{"PAUSE bucket-001", true, true},
		{"RESUME bucket-001", false, false},
		{"DISABLE bucket-001", true, true},
		{"ENABLE bucket-001", false, false},
	} {
		nodetest.Rows(t, console, step.command)
		want(step.command, step.app1, step.app2)
	}
	moved := func() *configs.Config {
		return nodetest.ConsoleConfig(nodetest.Bucket("bucket-001", first, 2, "app1"), nodetest.Bucket("bucket-002", second, 2, "app2", "app3"))
	}
	n.ReloadWith(t, moved())
	want("a move", false, true)
	c := moved()
	c.CombineRoutes = new(true)
	c.Routes = []configs.Route{{AppName: "reports", Bucket: "bucket-001"}}
	n.ReloadWith(t, c)
	want("a route that still reaches the database", false, false)
}

func TestFailedQueriesAreVisible(t *testing.T) {
	t.Parallel()
	s := nodetest.Server(t, sandbox.Options{Databases: []string{"app1", "app2"}})
	direct := serverWithP(t, s)
	n := nodetest.Start(t, withoutChecks(nodetest.Config(nodetest.Bucket("bucket-001", s, 4, "app1"))))
	console := n.Console(t, configs.RoleOperator)
	failures := func(purpose string) float64 {
		v, _ := n.Metric(t, `proxy_node_query_failures_total{bucket_id="bucket-001",purpose="`+purpose+`"}`)
		return v
	}

	lock := s.SetCatalogFault(sandbox.CatalogFault{Database: "app1", LockTimeout: true})
	executeAll(t, n.Conn(t, "app1"), "EXEC p")
	nodetest.Eventually(t, "the failures are counted and shown", func() bool {
		problems, _ := n.Metric(t, `proxy_code_problems{bucket_id="bucket-001"}`)
		holds, _ := n.Metric(t, `proxy_code_holds{bucket_id="bucket-001"}`)
		return failures("catalog") >= 3 && problems == 1 && holds == 1 && poolingShows(t, console, `(lock): database "app1", login "`+nodetest.User+`": SQL Server error 1222`)
	})
	if log := n.Log.String(); !strings.Contains(log, "SQL Server error 1222") || strings.Count(log, "internal query failed") >= int(failures("catalog")) {
		t.Errorf("the failures are not logged, or without a limit:\n%s", log)
	}
	lock.Release()
	nodetest.Eventually(t, "the problem is gone", func() bool { return !poolingShows(t, console, "cannot be read") })

	// The client's database is dropped while it has no connection, so setting up its next backend fails.
	c := n.Conn(t, "app1")
	executeAll(t, c, "USE app2")
	nodetest.Rows(t, console, "RECONNECT")
	nodetest.Eventually(t, "the database is dropped", func() bool { return execute(t, direct, "DROP DATABASE app2") == nil })
	if err := execute(t, c, "SELECT 1"); err == nil {
		t.Error("the request ran without its database")
	}
	if log := n.Log.String(); failures("setup") == 0 || !strings.Contains(log, "purpose=setup database=app2") {
		t.Errorf("%v failed setups, log:\n%s", failures("setup"), log)
	}
}

func TestBucketLoginWithoutPermissionIsLoggedOnce(t *testing.T) {
	nodetest.InVirtualTime(t, testBucketLoginWithoutPermissionIsLoggedOnce)
}

func testBucketLoginWithoutPermissionIsLoggedOnce(t *testing.T) {
	s := executeOnlyServer(t)
	c := withoutChecks(readerConfig(s, 4, nodetest.Password))
	c.Buckets[0].Username = nodetest.User
	n := nodetest.Start(t, c)
	console := n.Console(t, configs.RoleOperator)
	for range 2 {
		nodetest.Rows(t, console, "REREAD")
		nodetest.Eventually(t, "the permission is named", func() bool {
			return pinsAfter(t, n, "EXEC usp_1") == "unseen_code" && poolingShows(t, console, `(permission): database "app1"`)
		})
	}
	if log := n.Log.String(); strings.Count(log, "the bucket's login cannot read definitions") != 1 || strings.Contains(log, "internal query failed") {
		t.Errorf("log:\n%s", log)
	}
}

func TestNodeWithOnlySessionPoolingAnnouncesChanges(t *testing.T) {
	t.Parallel()
	f := nodetest.NewFleet(t, 16)
	direct := serverWithP(t, f.SQL)
	names := nodetest.Names(2)
	config := f.Config(names[0])
	config.Proxy.Pooling = configs.PoolingSession
	f.Start(config)
	f.Start(withoutChecks(f.Config(names[1])))
	for _, n := range f.Nodes {
		nodetest.Eventually(t, "the nodes see each other", func() bool { return n.Fleet().Members() == 2 && n.Fleet().Serving() })
		awaitClientPort(t, n)
	}
	c, caching := f.Nodes[0].Conn(t, "app1"), f.Nodes[1]
	awaitAnalysisOfP(t, caching, "")
	executeAll(t, c, "ALTER"+pinningBody)
	awaitAnalysisOfP(t, caching, "open_key")

	// Before a database restore, older nodes announce no code change. They only ask to close the database's
	// idle connections.
	executeAll(t, direct, "ALTER"+harmlessBody)
	if err := f.Nodes[0].Vacate("bucket-001", "app1"); err != nil {
		t.Fatal(err)
	}
	awaitAnalysisOfP(t, caching, "")
}
