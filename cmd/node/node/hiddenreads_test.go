package node_test

import (
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"sluice.internal/sluice.git/analysis/readonly"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
)

// hiddenReadsServer fails the test if a node releases a transaction that has a write or a lock. It also
// returns a direct connection.
func hiddenReadsServer(t *testing.T, executeOnly bool) (*sandbox.Server, *sql.Conn) {
	t.Helper()
	s := nodetest.Server(t, new(nodetest.Releases).Watch(t, sandbox.Options{Logins: map[string]sandbox.Login{
		nodetest.User: {Password: nodetest.Password, ExecuteOnly: executeOnly}, "reader": {Password: nodetest.Password},
	}}))
	direct := nodetest.Conn(t, nodetest.DSN(s.Addr(), "app1", "user", "reader"))
	executeAll(t, direct, "CREATE TABLE stock (n int) INSERT stock VALUES (1), (2)",
		"CREATE TABLE lines (n int, total AS n * 2) INSERT lines (n) VALUES (1), (2)",
		"CREATE VIEW plain AS SELECT n FROM stock", "CREATE VIEW locking AS SELECT n FROM stock WITH (UPDLOCK)",
		"CREATE SYNONYM alias FOR dbo.locking", "CREATE FUNCTION highest() RETURNS int AS BEGIN RETURN (SELECT MAX(n) FROM alias) END",
		"CREATE PROCEDURE locks AS SELECT n FROM locking", "CREATE PROCEDURE list AS SELECT n FROM plain",
		"CREATE PROCEDURE report AS SELECT n INTO #work FROM stock SELECT n FROM #work")
	s.BackdateProcedures(time.Hour)
	awaitSettledCatalog(t, direct)
	return s, direct
}

// awaitSettledCatalog waits until no object is so new that a node would read the catalog again.
func awaitSettledCatalog(t *testing.T, direct *sql.Conn) {
	t.Helper()
	nodetest.Eventually(t, "the catalog has settled", func() bool {
		return nodetest.One[int](t, direct, "SELECT DATEDIFF(millisecond, MAX(modify_date), GETDATE()) FROM sys.objects") > 200
	})
}

func TestIdleReadersFillAColdPool(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		first, then       string
		restricted, trust bool
	}{
		"table":                {first: "SELECT n FROM stock"},
		"view":                 {first: "SELECT n FROM plain"},
		"procedure":            {first: "EXEC list"},
		"report":               {first: "EXEC report"},
		"unread procedure":     {first: "SELECT n FROM stock", then: "EXEC list"},
		"restricted table":     {first: "SELECT n FROM stock", restricted: true},
		"restricted view":      {first: "SELECT n FROM plain", restricted: true},
		"restricted procedure": {first: "EXEC list", restricted: true},
		"restricted computed":  {first: "SELECT total FROM lines", restricted: true},
		"trust":                {first: "SELECT n FROM stock", trust: true},
	} {
		for _, pool := range []int{1, 3} {
			t.Run(fmt.Sprint(name, " ", pool), nodetest.Virtual(func(t *testing.T) {
				s, _ := hiddenReadsServer(t, c.restricted)
				config := readerConfig(s, pool, map[bool]string{true: nodetest.Password}[c.restricted])
				if c.trust {
					config.Pool.Procedures = "trust"
				}
				texts := []string{"SET IMPLICIT_TRANSACTIONS ON", c.first}
				if c.then != "" {
					texts = append(texts, c.then)
				}
				n := nodetest.Start(t, config)
				if c.restricted && pool == 1 {
					readUntilReleased(t, n, c.first)
				}
				fillWithReaders(t, n, pool, texts)
			}))
		}
	}
}

// fillWithReaders runs the texts on two clients per connection, and checks that all have an open transaction.
func fillWithReaders(t *testing.T, n *nodetest.Node, pool int, texts []string) {
	t.Helper()
	var clients []*sql.Conn
	for range 2 * pool {
		clients = append(clients, n.Conn(t, "app1"))
	}
	var all sync.WaitGroup
	for _, client := range clients {
		all.Go(func() { executeAll(t, client, texts...) })
	}
	all.Wait()
	for _, client := range clients {
		if got := nodetest.One[string](t, client, "SELECT CONCAT(@@ROWCOUNT, ' ', @@TRANCOUNT)"); got != "2 1" {
			t.Errorf("row count and transaction count: %s", got)
		}
	}
}

// readUntilReleased repeats a read in new transactions until one is released. Each has a new client,
// because a call of unread code pins its client beyond the transaction.
func readUntilReleased(t *testing.T, n *nodetest.Node, read string) {
	t.Helper()
	nodetest.Eventually(t, "a transaction is released", func() (released bool) {
		db := n.Open(t, "app1")
		c, err := db.Conn(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		executeAll(t, c, "SET IMPLICIT_TRANSACTIONS ON", read)
		nodetest.Eventually(t, "the transaction is released, or waits for a lookup", func() bool {
			why := explanations(t, n)
			released = strings.Contains(why, "was released")
			return released || strings.Contains(why, readonly.CodeNotYetRead.String())
		})
		executeAll(t, c, "COMMIT")
		if err := errors.Join(c.Close(), db.Close()); err != nil {
			t.Fatal(err)
		}
		nodetest.Eventually(t, "the client is gone", func() bool { return n.Clients() == 0 })
		return released
	})
}

// explanations returns the console's column "why" for all clients.
func explanations(t *testing.T, n *nodetest.Node) string {
	t.Helper()
	var all []string
	for _, s := range n.Sessions(t, "bucket-001") {
		all = append(all, s.Wait.Why)
	}
	return strings.Join(all, "\n")
}

func oneConnectionWithConsole(s *sandbox.Server) *configs.Config {
	c := nodetest.ConsoleConfig(nodetest.Bucket("bucket-001", s, 1, "app1"))
	c.Proxy.Pooling = configs.PoolingTransaction
	return c
}

func awaitObstacle(t *testing.T, n *nodetest.Node, o readonly.Obstacle) {
	t.Helper()
	console := n.Console(t, "admin")
	nodetest.Eventually(t, o.String(), func() bool {
		return strings.Contains(fmt.Sprint(nodetest.Rows(t, console, "SHOW CLIENTS")), o.String())
	})
}

func TestHiddenHintsKeepTheirTransaction(t *testing.T) {
	t.Parallel()
	s, _ := hiddenReadsServer(t, false)
	for _, text := range []string{"SELECT n FROM locking", "SELECT n FROM alias", "SELECT dbo.highest()", "EXEC locks"} {
		t.Run(text, func(t *testing.T) {
			n := nodetest.Start(t, oneConnectionWithConsole(s))
			c := n.Conn(t, "app1")
			executeAll(t, c, "SET IMPLICIT_TRANSACTIONS ON", "SELECT n FROM stock", text)
			awaitObstacle(t, n, readonly.LockHint)
			executeAll(t, c, "COMMIT")
		})
	}
}

// The node never sees the version of the procedure that writes.
func TestWriteOfAnAlteredProcedureIsKept(t *testing.T) {
	t.Parallel()
	s, direct := hiddenReadsServer(t, false)
	config := oneConnectionWithConsole(s)
	config.Pool.CodeChecksPerSecond = 0
	n := nodetest.Start(t, config)
	c, other := n.Conn(t, "app1"), n.Conn(t, "app1")
	for range 2 { // the second lookup runs in the background, and so is cached
		executeAll(t, c, "SET IMPLICIT_TRANSACTIONS ON", "EXEC list")
		executeAll(t, other, "SELECT 1")
	}
	executeAll(t, direct, "ALTER PROCEDURE list AS SET NOCOUNT ON INSERT stock VALUES (3)")
	executeAll(t, c, "EXEC list")
	awaitObstacle(t, n, readonly.Writes)
	executeAll(t, c, "COMMIT")
	if got := nodetest.One[int](t, direct, "SELECT COUNT(*) FROM stock"); got != 3 {
		t.Errorf("%d rows, want 3", got)
	}
}

func TestReadersOfAnAlteredProcedureAreReleased(t *testing.T) {
	t.Parallel()
	s, direct := hiddenReadsServer(t, false)
	config := oneConnectionWithConsole(s)
	config.Pool.CodeChecksPerSecond = 0
	n := nodetest.Start(t, config)
	c, other := n.Conn(t, "app1"), n.Conn(t, "app1")
	for range 2 { // the second lookup runs in the background, and so is cached
		executeAll(t, c, "SET IMPLICIT_TRANSACTIONS ON", "EXEC list")
		executeAll(t, other, "SELECT 1")
	}
	executeAll(t, direct, "ALTER PROCEDURE list AS SELECT n FROM stock WHERE n = 1")
	s.BackdateProcedures(time.Minute)
	executeAll(t, c, "EXEC list")
	executeAll(t, other, "SELECT 1")
	if got := nodetest.One[string](t, c, "SELECT CONCAT(@@ROWCOUNT, ' ', @@TRANCOUNT)"); got != "1 1" {
		t.Errorf("row count and transaction count: %s", got)
	}
}
