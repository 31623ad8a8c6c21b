package command

import (
	"context"
	"database/sql"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/refusal"
	"sluice.internal/sluice.git/cmd/node/internal/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
)

// A procedure times out in a full pool, and the program commits. The commit fails with error 50044, and the same
// connection then stores a whole transaction. Each driver does that without and with XACT_ABORT.
func TestDriversSurviveACommitThatFails(t *testing.T) {
	needsEmbedded(t, "it runs its own node and server")
	python := driversPython(t)
	suites := driverSuites(python)
	t.Run("gomssql", func(t *testing.T) {
		t.Parallel()
		s := startStalls(t)
		c := s.node.Conn(t, "app1", "app name", "drivers")
		for _, abort := range []string{"OFF", "ON"} {
			failCommitInGo(t, s, c, abort)
		}
	})
	for _, name := range []string{"freetds", "odbc", "msodbc", "jdbc", "jtds", "dotnet"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			suites[slices.IndexFunc(suites, func(s driverSuite) bool { return s.name == name })].require(t)
			if name == "freetds" {
				driverSuite{needs: [][]string{{python, "-c", "import pytds"}}}.require(t)
			}
			s := startStalls(t)
			out, err := runControlled(t, driverCases(t, plainDSN(s.node.TDS()), name, "stall/"), "TDS_STALL", s.step)
			if err != nil || s.checked == 0 || s.checked != 2*strings.Count(out, "stayed connected") {
				t.Errorf("%d transactions were stored after a commit that failed: %v", s.checked, err)
			}
		})
	}
}

func failCommitInGo(t *testing.T, s *stalls, c *sql.Conn, abort string) {
	nodetest.One[int](t, c, "SET XACT_ABORT "+abort+" SELECT 1")
	tx := nodetest.Begin(t, c)
	s.step(t, "/begin")
	ctx, cancel := context.WithCancel(t.Context()) // at a deadline, the driver would give up its connection
	defer time.AfterFunc(3*time.Second, cancel).Stop()
	if _, err := tx.ExecContext(ctx, "EXEC dbo.list_entries 0"); !errors.Is(err, context.Canceled) {
		t.Fatalf("got %v, want a timeout", err)
	}
	s.step(t, "/end")
	if err := tx.Commit(); nodetest.SQLError(err) != int32(refusal.IncompleteTransaction) {
		t.Fatalf("the commit returns %v", err)
	}
	tx = nodetest.Begin(t, c)
	for range 2 {
		nodetest.One[int](t, tx, "INSERT entries VALUES (1) SELECT 1")
	}
	s.step(t, "/written")
	if err := tx.Commit(); err != nil {
		t.Fatal(err)
	}
	s.step(t, "/committed")
}

// stalls is a node whose only server connection is taken on request.
type stalls struct {
	node                      *nodetest.Node
	direct, neighbor, console *sql.Conn

	holder  *sql.Tx
	clients []string // the drivers' addresses when the stall began
	checked int      // whole transactions
}

func startStalls(t *testing.T) *stalls {
	server := nodetest.Server(t, sandbox.Options{})
	s := &stalls{direct: nodetest.Conn(t, nodetest.DSN(server.Addr(), "app1"))}
	for _, text := range []string{
		"CREATE TABLE entries (n int)",
		"CREATE PROCEDURE dbo.list_entries @trace int AS IF @trace = 1 INSERT entries VALUES (0) SELECT n FROM entries",
	} {
		if _, err := s.direct.ExecContext(t.Context(), text); err != nil {
			t.Fatal(err)
		}
	}
	c := nodetest.ConsoleConfig(nodetest.Bucket("bucket-001", server, 1, "app1"))
	c.Buckets[0].IgnoresErrors = true
	c.Proxy.Pooling = configs.PoolingTransaction
	c.BackendTLS.Mode = configs.BackendTLSOff
	s.node = nodetest.Start(t, c)
	s.neighbor = s.node.Conn(t, "app1")
	s.console = s.node.Console(t, configs.RoleAdmin)
	return s
}

// step begins or ends a stall, or checks the transaction that follows it.
func (s *stalls) step(t *testing.T, step string) string {
	wantRows := func(want int) {
		if got := nodetest.One[int](t, s.direct, "SELECT COUNT(*) FROM entries"); got != want {
			t.Errorf("%s: %d rows are stored, want %d", step, got, want)
		}
	}
	switch step {
	case "/begin":
		s.holder = nodetest.BeginHolding(t, s.neighbor)
		s.clients = s.driverAddresses(t)
	case "/end":
		if err := s.holder.Rollback(); err != nil {
			t.Error(err)
		}
	case "/written":
		wantRows(2 * s.checked)
	case "/committed":
		s.checked++
		wantRows(2 * s.checked)
		if now := s.driverAddresses(t); len(now) == 0 || slices.ContainsFunc(now, func(a string) bool { return !slices.Contains(s.clients, a) }) {
			t.Errorf("the driver was connected from %v, and now from %v", s.clients, now)
		}
	}
	return ""
}

func (s *stalls) driverAddresses(t *testing.T) (all []string) {
	for _, row := range nodetest.Rows(t, s.console, "SHOW CLIENTS") {
		if row["app"] == "drivers" {
			all = append(all, row["address"])
		}
	}
	return all
}
