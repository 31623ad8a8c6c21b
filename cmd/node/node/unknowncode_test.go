package node_test

import (
	"database/sql"
	"fmt"
	"strings"
	"testing"

	"sluice.internal/sluice.git/analysis/readonly"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/sandbox"
)

var deniedDefinitions = sandbox.CatalogFault{View: "sys.sql_modules", Denied: true}

func TestServerThatAlwaysDeniesLookupsPinsItsWritersUnlessTheyAreTrusted(t *testing.T) {
	t.Parallel()
	for _, pool := range []int{1, 4} {
		t.Run(fmt.Sprint(pool), func(t *testing.T) {
			t.Parallel()
			s := nodetest.Server(t, sandbox.Options{})
			executeAll(t, nodetest.Conn(t, nodetest.DSN(s.Addr(), "app1")),
				"CREATE TABLE orders (a int)", "CREATE TRIGGER g ON orders AFTER INSERT AS SET NOCOUNT ON")
			s.SetCatalogFault(deniedDefinitions)
			cfg := withoutChecks(readerConfig(s, pool, ""))
			n := nodetest.Start(t, cfg)
			executeAll(t, n.Conn(t, "app1"), "INSERT orders VALUES (1)")
			nodetest.Eventually(t, "the writer is pinned", func() bool { return strings.Contains(pinsOf(t, n), "unseen_code") })
			cfg = withoutChecks(readerConfig(s, pool, ""))
			cfg.Pool.StatelessProcedures = "orders"
			n.ReloadWith(t, cfg)
			for range pool + 1 {
				executeAll(t, n.Conn(t, "app1"), "INSERT orders VALUES (1)")
			}
			console := n.Console(t, "admin")
			nodetest.Eventually(t, "no writer is pinned, and the console warns", func() bool {
				return pinsOf(t, n) == "" && strings.Contains(fmt.Sprint(nodetest.Rows(t, console, "SHOW POOLING")), "cannot be read (permission)")
			})
		})
	}
}

// Transactions have every connection when they first name a view, which only the bucket's login can read.
func TestOpenTransactionsLeaveAConnectionForTheirLookup(t *testing.T) {
	t.Parallel()
	s, _ := hiddenReadsServer(t, true)
	n := nodetest.Start(t, readerConfig(s, 2, nodetest.Password))
	clients := []*sql.Conn{n.Conn(t, "app1"), n.Conn(t, "app1")}
	for _, text := range []string{"SET IMPLICIT_TRANSACTIONS ON", "SELECT n FROM stock", "SELECT n FROM stock", "SELECT n FROM plain"} {
		for _, c := range clients {
			executeAll(t, c, text)
		}
	}
	nodetest.One[int](t, n.Conn(t, "app1"), "SELECT 1")
}

func TestTransactionIsReleasedAfterADeniedSourceList(t *testing.T) {
	t.Parallel()
	s, _ := hiddenReadsServer(t, false)
	denied := s.SetCatalogFault(sandbox.CatalogFault{View: "sys.computed_columns", Denied: true})
	n := nodetest.Start(t, withoutChecks(readerConfig(s, 2, "")))
	executeAll(t, n.Conn(t, "app1"), "SET IMPLICIT_TRANSACTIONS ON", "SELECT n FROM stock")
	awaitObstacle(t, n, readonly.UnreadableCode)
	denied.Release()
	n.ReloadWith(t, withoutChecks(readerConfig(s, 2, "")))
	nodetest.Eventually(t, "the transaction is released", func() bool { return strings.Contains(explanations(t, n), "was released") })
}
