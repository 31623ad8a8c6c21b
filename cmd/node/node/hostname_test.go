package node_test

import (
	"crypto/rand"
	"database/sql"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	mssql "github.com/microsoft/go-mssqldb"

	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/analysis/storedcode"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/internal/testing/testdriver"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
)

// backendHost is a query for the backend's host name in a form that the node takes for a query about load.
const backendHost = "SELECT RTRIM(hostname) FROM sys.sysprocesses WHERE spid - @@SPID = 0 AND cpu >= 0"

// Without pool.match_host_name, a backend's host name is the address of the client that it was opened for.
func TestAddressAsHost(t *testing.T) {
	nodetest.InVirtualTime(t, testAddressAsHost)
}

func testAddressAsHost(t *testing.T) {
	for _, pooling := range []configs.PoolingMode{configs.PoolingSession, configs.PoolingTransaction} {
		c := nodetest.Config(nodetest.Bucket("bucket-001", nodetest.Server(t, sandbox.Options{}), 3, "app1"))
		c.Proxy.Pooling, c.Proxy.ProxyProtocolFrom, c.Proxy.AddressAsHost = pooling, []string{"127.0.0.1"}, true
		n := nodetest.Start(t, c)
		for _, address := range []string{"192.0.2.7", "192.0.2.8"} {
			connector, err := mssql.NewConnector(nodetest.DSN(n.TDS(), "app1"))
			if err != nil {
				t.Fatal(err)
			}
			connector.Dialer = &balancer{t: t, header: "PROXY TCP4 " + address + " 192.0.2.1 5000 1433\r\n"}
			db := testdriver.OpenDB(connector)
			t.Cleanup(func() { nodetest.MustClose(t, db) })
			tx := nodetest.BeginHolding(t, db) // occupies the backend, so that the next client needs a new one
			if got := nodetest.One[string](t, tx, backendHost); got != address {
				t.Errorf("%s pooling: the server sees %q, want %s", pooling, got, address)
			}
		}
	}
}

// hostNode starts a node in transaction pooling, and returns a function that connects from a host.
func hostNode(t *testing.T, limit int, schema ...string) (*nodetest.Node, func(host string) *sql.Conn) {
	s := nodetest.Server(t, sandbox.Options{})
	mustExec(t, nodetest.Conn(t, nodetest.DSN(s.Addr(), "app1")), schema...)
	c := nodetest.Config(nodetest.Bucket("bucket-001", s, limit, "app1"))
	c.Proxy.Pooling = configs.PoolingTransaction
	n := nodetest.Start(t, c)
	return n, func(host string) *sql.Conn { return n.Conn(t, "app1", "workstation id", host) }
}

// awaitSearch waits until a node knows which login properties, such as the host name, a database's stored code
// reads. Until then, a request that has waited for storedcode.MaxWait gets a backend with its client's host name,
// to be safe.
func awaitSearch(t *testing.T, n *nodetest.Node, database string) {
	t.Helper()
	c := n.Conn(t, database, "workstation id", n.Config.Proxy.InstanceID) // leaves no backend with another name
	nodetest.Eventually(t, "no object is so new that the search would be repeated", func() bool {
		return nodetest.One[int](t, c, "SELECT COUNT(*) FROM sys.objects WHERE DATEADD(millisecond, 200, modify_date) > GETDATE()") == 0
	})
	var search storedcode.Client
	nodetest.Eventually(t, database+" is searched", func() bool {
		mustExec(t, c, "BEGIN TRAN COMMIT")
		search.Begin(libraryOf(n), storedcode.Place{Database: database}, nil)
		return !search.Doubt(new(statement.Verdict), true).Unsearched
	})
}

var hostNameObjects = []string{
	"CREATE FUNCTION dbo.till() RETURNS nvarchar(128) AS BEGIN RETURN Host_Name () END",
	"CREATE VIEW here AS SELECT dbo.till() AS host",
	"CREATE VIEW [over here] AS SELECT host FROM here",
	"CREATE TABLE seen (a int, host nvarchar(128) DEFAULT dbo.till())",
}

// A node detects HOST_NAME() in functions and views, even if its clients have sent only queries.
func TestHostNameInFunctionsAndViews(t *testing.T) {
	t.Parallel()
	for _, query := range []string{"SELECT dbo.till()", "SELECT host FROM here", "EXEC ('SELECT host FROM dbo.[Over Here]')"} {
		_, from := hostNode(t, 1, hostNameObjects...)
		for _, host := range []string{"till-1", "till-2", "till-3"} {
			if got := nodetest.One[string](t, from(host), query); got != host {
				t.Errorf("%s: %s got %q", query, host, got)
			}
		}
	}
}

func TestHostNameInSessionPooling(t *testing.T) {
	t.Parallel()
	n := nodetest.Start(t, nodetest.Config(nodetest.Bucket("bucket-001", nodetest.Server(t, sandbox.Options{}), 2, "app1")))
	for _, host := range []string{"till-1", "till-2"} {
		if got := nodetest.One[string](t, n.Conn(t, "app1", "workstation id", host), "SELECT HOST_NAME()"); got != host {
			t.Errorf("%s got %q", host, got)
		}
	}
}

// computedHostName calls HOST_NAME() where the node cannot put the client's name.
const computedHostName = "DECLARE @s varchar(99) = 'SELECT HOST_NAME()' EXEC (@s)"

func wantWrongHostName(t *testing.T, c *sql.Conn, query string, args ...any) {
	t.Helper()
	_, err := c.ExecContext(t.Context(), query, args...)
	if e := (mssql.Error{}); !errors.As(err, &e) || e.Number != int32(refusal.WrongHostName) {
		t.Errorf("got %v, want error %d", err, refusal.WrongHostName)
	}
}

// A HOST_NAME() call late in a long request gets the client's name. If the request is analyzed in parts, it is
// refused, and succeeds after a rollback.
func TestHostNameLateInALongRequest(t *testing.T) {
	t.Parallel()
	for characters, inParts := range map[int]bool{40_000: false, 2_100_000: true} {
		query := "/*" + strings.Repeat(" ", characters) + "*/ INSERT seen VALUES (HOST_NAME())"
		for _, args := range [][]any{nil, {1}} { // a batch and an RPC
			n, from := hostNode(t, 1, "CREATE TABLE seen (host nvarchar(128))")
			awaitSearch(t, n, "app1")
			c := from("till-1")
			if inParts {
				wantWrongHostName(t, c, query, args...)
				mustExec(t, c, "IF @@TRANCOUNT > 0 ROLLBACK") // the request is too large for an exact retry
			}
			if _, err := c.ExecContext(t.Context(), query, args...); err != nil {
				t.Fatal(err)
			}
			if got := nodetest.One[string](t, c, "SELECT CONCAT(COUNT(*), MIN(host)) FROM seen"); got != "1till-1" {
				t.Errorf("stored %q", got)
			}
		}
	}
}

func TestHostNameIsTheClients(t *testing.T) {
	t.Parallel()
	schema := []string{
		"CREATE TABLE seen (host nvarchar(128)) CREATE TABLE plain (a int) CREATE TABLE audited (a int)",
		"CREATE PROC note AS INSERT seen VALUES (HOST_NAME())",
		"CREATE TRIGGER audit ON audited AFTER INSERT AS EXEC note",
	}
	byDefault := []string{"CREATE TABLE seen (a int, host nvarchar(128) DEFAULT Host_Name())"}
	for name, tc := range map[string]struct{ schema, requests []string }{
		"request":                  {schema, []string{"INSERT seen VALUES (HOST_NAME())"}},
		"procedure":                {schema, []string{"EXEC note"}},
		"trigger":                  {schema, []string{"INSERT audited VALUES (1)"}},
		"after an insert":          {schema, []string{"SET DATEFIRST 3", "INSERT plain VALUES (1)", "INSERT seen SELECT HOST_NAME() WHERE @@DATEFIRST = 3"}},
		"procedure in transaction": {schema, []string{"BEGIN TRAN", "SELECT 1", "EXEC note", "COMMIT"}},
		"procedure while pinned":   {schema, []string{"SELECT a INTO #t FROM plain", "EXEC note", "DROP TABLE #t"}},
		"function in a default":    {hostNameObjects, []string{"INSERT seen (a) VALUES (1)"}},
		"default":                  {byDefault, []string{"INSERT seen (a) VALUES (1)"}},
		"default in transaction":   {byDefault, []string{"BEGIN TRAN", "SELECT 1", "INSERT seen (a) VALUES (1)", "COMMIT"}},
	} {
		t.Run(name, func(t *testing.T) {
			_, from := hostNode(t, 1, tc.schema...)
			clients := map[string]*sql.Conn{"till-1": from("till-1"), "till-2": from("till-2")}
			for range 2 {
				for host, c := range clients {
					mustExec(t, c, tc.requests...)
					if got := nodetest.One[string](t, c, "SELECT host FROM seen DELETE seen"); got != host {
						t.Errorf("%s stored %q", host, got)
					}
				}
			}
		})
	}
}

func TestIdentitySurvivesMoveToOwnHost(t *testing.T) {
	t.Parallel()
	_, from := hostNode(t, 1, "CREATE TABLE orders (id int IDENTITY(41, 1), a int)")
	c := from("till-1")
	mustExec(t, c, "INSERT orders (a) VALUES (1)")
	if got := nodetest.One[string](t, c, "SELECT CONCAT("+ownHost+", ' ', @@IDENTITY)"); got != "till-1 41" {
		t.Errorf("got %q", got)
	}
}

// A client that cannot switch backends gets an error. Later clients get a backend with their own
// host name in advance.
func TestHostNameInTransactionIsLearned(t *testing.T) {
	t.Parallel()
	n, from := hostNode(t, 2)
	awaitSearch(t, n, "app1")
	first := from("till-1")
	if got := nodetest.One[string](t, first, backendHost); got != n.Config.Proxy.InstanceID {
		t.Errorf("a client that does not call HOST_NAME() has a backend of %q", got)
	}
	mustExec(t, first, beginOnServer)
	wantWrongHostName(t, first, computedHostName)
	mustExec(t, first, "ROLLBACK")
	if !strings.Contains(n.Log.String(), "HOST_NAME() was called on a shared connection") {
		t.Error("no warning was logged")
	}
	for host, c := range map[string]*sql.Conn{"till-1": first, "till-2": from("till-2")} {
		mustExec(t, c, beginOnServer)
		if got := nodetest.One[string](t, c, computedHostName); got != host {
			t.Errorf("%s got %q", host, got)
		}
		mustExec(t, c, "COMMIT")
	}
}

// A savepoint makes the transaction acquire a backend before any text has been analyzed.
func TestHostNameAfterASavepoint(t *testing.T) {
	t.Parallel()
	n, from := hostNode(t, 2, "CREATE TABLE seen (host nvarchar(128))", "CREATE PROC note AS INSERT seen VALUES (HOST_NAME())")
	other := from("till-2")
	mustExec(t, other, "BEGIN TRAN", "EXEC note", "ROLLBACK") // the node has now analyzed the database's code
	l := login("app1")
	l.HostName = "till-1"
	c := loginTo(t, n, l)
	for _, m := range []tds.TransMgr{{Type: tds.TMBegin}, {Type: tds.TMSave, Name: "point"}} {
		if err := c.TransMgr(m); err != nil {
			t.Fatal(err)
		}
		if _, err := c.Read(); err != nil {
			t.Fatal(err)
		}
	}
	run(t, c, "EXEC note")
	run(t, c, "COMMIT")
	if got := nodetest.One[string](t, other, "SELECT host FROM seen"); got != "till-1" {
		t.Errorf("stored %q", got)
	}
}

// If the node detects a use of HOST_NAME() while a transaction's first request is queued, that transaction
// already gets its client's host name.
func TestHostNameIsLearnedWhileQueued(t *testing.T) {
	t.Parallel()
	n, from := hostNode(t, 1)
	awaitSearch(t, n, "app1")
	first, queued := from("till-1"), from("till-2")
	mustExec(t, first, beginOnServer)
	begun := make(chan error, 1)
	go func() { begun <- execute(t, queued, "BEGIN TRAN SELECT 1") }()
	nodetest.Eventually(t, "the request is queued", func() bool { return n.Metrics(t)[`proxy_queue_length{bucket_id="bucket-001"}`] == 1 })
	wantWrongHostName(t, first, computedHostName)
	mustExec(t, first, "ROLLBACK")
	if err := <-begun; err != nil {
		t.Fatal(err)
	}
	if got := nodetest.One[string](t, queued, computedHostName); got != "till-2" {
		t.Errorf("got %q", got)
	}
}

func TestSPIDInColumnDefault(t *testing.T) {
	t.Parallel()
	_, from := hostNode(t, 2, "CREATE TABLE work (item varchar(9), spid int DEFAULT @@SPID)")
	clients := map[string]*sql.Conn{"tea": from("pc"), "rum": from("pc")}
	for item, c := range clients {
		mustExec(t, c, "INSERT work (item) VALUES ('"+item+"')")
	}
	if got := nodetest.One[int](t, clients["tea"], "SELECT COUNT(DISTINCT spid) FROM work"); got != 2 {
		t.Errorf("two clients stored %d session ids", got)
	}
}

func TestSPIDInFunctionsAndViews(t *testing.T) {
	t.Parallel()
	_, from := hostNode(t, 3,
		"CREATE TABLE work (item varchar(9), spid int)",
		"CREATE FUNCTION dbo.me() RETURNS int AS BEGIN RETURN @@SPID END",
		"CREATE VIEW mine AS SELECT item FROM work WHERE spid = dbo.me()",
		"CREATE VIEW my_login AS SELECT loginame FROM sys.sysprocesses WHERE spid = @@SPID",
		"CREATE PROC add_work @item varchar(9) AS INSERT work VALUES (@item, dbo.me())")
	tea, rum := from("pc"), from("pc")
	mustExec(t, tea, "INSERT work VALUES ('tea', dbo.me())")
	mustExec(t, rum, "EXEC add_work 'rum'")
	for range 3 { // these clients share the last backend
		mustExec(t, from("pc"), "SELECT loginame FROM my_login")
	}
	for c, want := range map[*sql.Conn]string{tea: "1tea", rum: "1rum", from("pc"): "0"} {
		if got := nodetest.One[string](t, c, "SELECT CONCAT(COUNT(*), MIN(item)) FROM mine"); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// Transactions occupy all connections, and then use another database's code before it has been
// analyzed, either directly or through a procedure of their own database.
func TestHostNameInUnreadCodeOfAFullPool(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		pool    int
		request string
		audited bool
	}{
		"audited":               {1, "INSERT app2.dbo.audited (a) VALUES (1)", true},
		"audited, indirectly":   {1, "EXEC dbo.audit", true},
		"audited, by three":     {3, "INSERT app2.dbo.audited (a) VALUES (1)", true},
		"not audited":           {1, "INSERT app2.dbo.plain VALUES (1)", false},
		"not audited, by three": {3, "EXEC app2.dbo.harmless", false},
		"missing database":      {1, "IF 1 = 0 EXEC nowhere.dbo.p", false},
	} {
		t.Run(name, nodetest.Virtual(func(t *testing.T) {
			s := nodetest.Server(t, sandbox.Options{Databases: []string{"app1", "app2"}})
			direct := nodetest.Conn(t, nodetest.DSN(s.Addr(), "app2"))
			mustExec(t, direct, "CREATE TABLE audited (a int, host sysname DEFAULT HOST_NAME())", "CREATE TABLE plain (a int)",
				"CREATE PROCEDURE harmless AS RETURN", "USE app1", "CREATE PROCEDURE audit AS INSERT app2.dbo.audited (a) VALUES (1)")
			c := nodetest.Config(nodetest.Bucket("bucket-001", s, tt.pool, "app1"))
			c.Proxy.Pooling, c.Proxy.QueueTimeout = configs.PoolingTransaction, time.Hour
			n := nodetest.Start(t, c)
			var clients []*sql.Conn
			for range tt.pool {
				clients = append(clients, beginOnSharedBackend(t, n))
			}
			var requests sync.WaitGroup
			for _, client := range clients {
				requests.Go(func() {
					if tt.audited {
						wantWrongHostName(t, client, tt.request)
						var refused mssql.Error
						if err := execute(t, client, "COMMIT"); !errors.As(err, &refused) || refused.Number != int32(refusal.IncompleteTransaction) {
							t.Errorf("the commit after a refused write returned %v", err)
						}
						return
					}
					mustRun(t, client, tt.request)
					mustRun(t, client, "IF @@OPTIONS & 16384 = 0 RAISERROR ('XACT_ABORT was lost', 16, 1) COMMIT")
				})
			}
			requests.Wait()
			if got := nodetest.One[int](t, direct, "SELECT COUNT(*) FROM app2.dbo.audited"); got != 0 {
				t.Errorf("%d rows have the node's host name", got)
			}
		}))
	}
}

// HOST_NAME() in another database's stored code is detected even after DDL in the transaction, or in a
// long request.
func TestHostNameInUnreadCodeOfAnotherDatabase(t *testing.T) {
	t.Parallel()
	const call = "EXEC app2.dbo.audit"
	for name, requests := range map[string][2]string{
		"after a new table":     {"CREATE TABLE added (a int)", call},
		"after a new procedure": {"CREATE PROCEDURE added AS RETURN", call},
		"in a long request":     {"SELECT 1", "--" + strings.Repeat("x", 40_000) + "\n" + call},
	} {
		t.Run(name, nodetest.Virtual(func(t *testing.T) {
			s := nodetest.Server(t, sandbox.Options{Databases: []string{"app1", "app2"}})
			mustExec(t, nodetest.Conn(t, nodetest.DSN(s.Addr(), "app2")), "CREATE PROCEDURE audit AS SELECT HOST_NAME()")
			c := nodetest.Config(nodetest.Bucket("bucket-001", s, 4, "app1", "app2"))
			c.Proxy.Pooling, c.Proxy.QueueTimeout = configs.PoolingTransaction, time.Hour
			c.Proxy.MARSMemory = 0 // the long request is streamed
			n := nodetest.Start(t, c)
			// Wait until app2 has been searched, so that the result does not depend on the lookup's speed.
			var search storedcode.Client
			mustRun(t, n.Conn(t, "app2"), "BEGIN TRAN COMMIT")
			nodetest.Eventually(t, "app2 is searched", func() bool {
				search.Begin(libraryOf(n), storedcode.Place{Database: "app2"}, nil)
				return search.Names().LoginValues() != 0
			})
			client := beginOnSharedBackend(t, n)
			mustRun(t, client, requests[0])
			wantWrongHostName(t, client, requests[1])
		}))
	}
}

// If no connection is available to read stored code, the code runs unanalyzed, as in earlier releases.
func TestTransactionRunsIfNoLookupIsPossible(t *testing.T) {
	nodetest.InVirtualTime(t, testTransactionRunsIfNoLookupIsPossible)
}

func testTransactionRunsIfNoLookupIsPossible(t *testing.T) {
	s := executeOnlyServer(t)
	executeAll(t, nodetest.Conn(t, nodetest.DSN(s.Addr(), "master")), "CREATE DATABASE archive", "USE archive",
		"CREATE PROCEDURE harmless AS RETURN", "DENY VIEW DEFINITION TO "+nodetest.User)
	c := readerConfig(s, 1, nodetest.Password)
	c.Proxy.QueueTimeout = testwait.Timeout
	executeAll(t, beginOnSharedBackend(t, nodetest.Start(t, c)), "EXEC archive.dbo.harmless", "COMMIT")
}

// beginOnSharedBackend returns a client with a transaction, on a backend that lacks its host name.
// It needs virtual time, in which the search for HOST_NAME() ends before the request stops waiting for it.
func beginOnSharedBackend(t *testing.T, n *nodetest.Node) *sql.Conn {
	t.Helper()
	host := "till-" + rand.Text()
	client := n.Conn(t, "app1", "workstation id", host)
	if nodetest.One[string](t, client, "SET XACT_ABORT ON BEGIN TRAN "+backendHost) == host {
		t.Fatal("the transaction has a backend with its own host name")
	}
	return client
}
