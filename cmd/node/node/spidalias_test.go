package node_test

import (
	"database/sql"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/session/spidalias"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/sandbox"
)

const (
	fetchOwnSPID = "SELECT @@SPID"
	sqlrddFetch  = "select cast( @@spid as numeric )"
)

// codeWithSPID is stored code that uses the server's number.
var codeWithSPID = []string{
	"CREATE TRIGGER audit ON orders AFTER INSERT AS DELETE who WHERE spid = @@SPID",
	"CREATE PROC my_id AS SELECT @@SPID",
}

// aliasNode starts a node in transaction pooling, and its server.
func aliasNode(t *testing.T, limit int, pins configs.Pins, objects ...string) (*nodetest.Node, *sandbox.Server) {
	t.Helper()
	s := nodetest.Server(t, sandbox.Options{})
	direct := nodetest.Conn(t, nodetest.DSN(s.Addr(), "app1"))
	mustExec(t, direct,
		"CREATE TABLE who (spid int) CREATE TABLE orders (a int) CREATE TABLE failures (spid int)",
		"CREATE PROC browse_orders AS BEGIN TRY SELECT COUNT(*) FROM orders END TRY BEGIN CATCH INSERT failures VALUES (@@SPID) END CATCH")
	mustExec(t, direct, objects...)
	b := nodetest.Bucket("bucket-001", s, limit, "app1")
	b.Pooling, b.Pins = configs.PoolingTransaction, &pins
	return nodetest.Start(t, nodetest.ConsoleConfig(b)), s
}

func fetchAlias(t *testing.T, c *sql.Conn, text string, args ...any) int {
	t.Helper()
	n := nodetest.One[int](t, c, text, args...)
	if n < spidalias.First || n > spidalias.Last {
		t.Fatalf("%s returned %d, which is no alias", text, n)
	}
	return n
}

func wantAliasError(t *testing.T, c *sql.Conn, text string, args ...any) {
	t.Helper()
	if _, err := c.ExecContext(t.Context(), text, args...); nodetest.SQLError(err) != int32(refusal.SPIDAlias) {
		t.Errorf("%.60s: got %v", strings.TrimSpace(text), err)
	}
}

func pinnedForSPID(t *testing.T, n *nodetest.Node) (count int) {
	for _, s := range n.Sessions(t, "bucket-001") {
		if len(s.Pins) == 1 && s.Pins[0].Reason == "spid" {
			count++
		}
	}
	return count
}

func TestClientsThatFetchSPIDShareOneConnection(t *testing.T) {
	nodetest.InVirtualTime(t, func(t *testing.T) {
		programs := 2500
		if testing.Short() {
			programs = 100
		}
		n, s := aliasNode(t, 1, configs.Pins{})
		mustExec(t, n.Conn(t, "app1"), "EXEC browse_orders")
		before, began := s.Stats().TotalLogins, time.Now()
		clients := map[int]*sql.Conn{}
		for i := range programs {
			c := n.Conn(t, "app1")
			clients[fetchAlias(t, c, []string{sqlrddFetch, fetchOwnSPID}[i%2])] = c
			mustExec(t, c, "EXEC browse_orders")
		}
		for alias, c := range clients {
			if got := nodetest.One[int](t, c, "SELECT @@SPID + @p1", 0); got != alias {
				t.Fatalf("the number changed from %d to %d", alias, got)
			}
		}
		passwordChecks := int(time.Since(began)/passwordTrust) + 1
		if logins := s.Stats().TotalLogins - before; len(clients) != programs || logins > passwordChecks {
			t.Errorf("%d programs got %d numbers, with %d further logins", programs, len(clients), logins)
		}
	})
}

func TestAliasKeepsTheColumns(t *testing.T) {
	nodetest.InVirtualTime(t, func(t *testing.T) {
		n, s := aliasNode(t, 1, configs.Pins{})
		const text = "SELECT @@SPID, @@SPID AS id, CAST(@@SPID AS numeric)"
		columns := func(c *sql.Conn) []*sql.ColumnType {
			rows, err := c.QueryContext(t.Context(), text)
			if err != nil {
				t.Fatal(err)
			}
			defer nodetest.MustClose(t, rows)
			types, err := rows.ColumnTypes()
			for rows.Next() {
			}
			if err != nil || rows.Err() != nil {
				t.Fatal(err, rows.Err())
			}
			return types
		}
		c := n.Conn(t, "app1")
		if got, want := columns(c), columns(nodetest.Conn(t, nodetest.DSN(s.Addr(), "app1"))); !reflect.DeepEqual(got, want) {
			t.Errorf("the first column is %+v, and directly %+v", *got[0], *want[0])
		}
		alias := fetchAlias(t, c, fetchOwnSPID)
		_, _ = c.ExecContext(t.Context(), "SELECT 1/0") // a saved @@ERROR is substituted too
		mustExec(t, n.Conn(t, "app1"), "SELECT 1")
		if got := nodetest.One[int](t, c, "SELECT @@SPID + @@ERROR"); got != alias+8134 {
			t.Errorf("the sum is %d for the alias %d", got, alias)
		}
	})
}

func TestFetchWithoutAnAlias(t *testing.T) {
	for name, tc := range map[string]struct {
		app, before, fetch string
		pins               configs.Pins
		pinned             int
	}{
		"after a table":   {before: "SELECT a FROM orders", fetch: fetchOwnSPID, pinned: 1},
		"with a table":    {fetch: "SELECT @@SPID FROM (SELECT COUNT(*) AS n FROM who) t", pinned: 1},
		"by a procedure":  {fetch: "EXEC my_id", pinned: 1},
		"by dynamic SQL":  {fetch: "EXEC ('SELECT @@SPID')", pinned: 1},
		"from a view":     {fetch: "SELECT spid" + ownProcessRow, pinned: 1},
		"in a long batch": {fetch: strings.Repeat(" ", 100_000) + "EXEC my_id", pinned: 1},
		"raised":          {fetch: fetchOwnSPID, pins: configs.Pins{Raise: []string{"spid"}}, pinned: 1},
		"tool":            {app: "SSMS", fetch: "EXEC my_id", pinned: 1},
	} {
		t.Run(name, nodetest.Virtual(func(t *testing.T) {
			n, _ := aliasNode(t, 3, tc.pins)
			if strings.Contains(tc.fetch, "my_id") {
				mustExec(t, n.Conn(t, "app1"), codeWithSPID...)
			}
			c := n.Conn(t, "app1", "app name", tc.app)
			mustExec(t, c, "SELECT 1 "+tc.before)
			got := nodetest.One[int](t, c, tc.fetch)
			if got >= spidalias.First || tc.pinned > 0 && got != nodetest.One[int](t, c, "SELECT SESSION_ID()") {
				t.Errorf("the client got %d", got)
			}
			nodetest.Eventually(t, "the pins are as expected", func() bool { return pinnedForSPID(t, n) == tc.pinned && n.InUse() == tc.pinned })
		}))
	}
}

func TestAliasIsNoSessionID(t *testing.T) {
	nodetest.InVirtualTime(t, func(t *testing.T) {
		n, _ := aliasNode(t, 2, configs.Pins{})
		owner := n.Conn(t, "app1")
		alias := fetchAlias(t, owner, fetchOwnSPID)
		for _, form := range []string{"KILL %d", "DBCC INPUTBUFFER(%d)", "SELECT status FROM master..sysprocesses WHERE spid = %d"} {
			wantAliasError(t, owner, fmt.Sprintf(form, alias))
			mustExec(t, owner, "IF @@TRANCOUNT > 0 ROLLBACK") // a refused KILL or DBCC is a skipped write
			wantAliasError(t, n.Conn(t, "app1"), fmt.Sprintf(form, alias))
		}
		wantAliasError(t, owner, "SELECT status FROM sys.dm_exec_requests WHERE session_id = @p1", alias)
		wantAliasError(t, owner, "SELECT w.spid FROM who w WHERE NOT EXISTS (SELECT 1 FROM master..sysprocesses p WHERE p.spid = w.spid)")
		mustExec(t, owner, "SELECT status"+ownProcessRow)
		mustExec(t, n.Conn(t, "app1", "app name", "SSMS"), fmt.Sprint("SELECT status FROM master..sysprocesses WHERE spid = ", alias))

		if rows := nodetest.Rows(t, n.Console(t, "stats"), fmt.Sprint("SHOW CLIENTS WHERE spid = ", alias)); len(rows) != 1 || rows[0]["spid_alias"] != fmt.Sprint(alias) {
			t.Errorf("the console finds %v", rows)
		}
	})
}

func TestStoredAliasIsNotTakenForDead(t *testing.T) {
	nodetest.InVirtualTime(t, func(t *testing.T) {
		const purge = "DELETE who WHERE spid NOT IN (SELECT spid FROM master..sysprocesses)"
		n, _ := aliasNode(t, 2, configs.Pins{})
		mustExec(t, n.Conn(t, "app1"), purge)
		owner := n.Conn(t, "app1")
		mustExec(t, owner, fmt.Sprintf("INSERT who VALUES (%d)", fetchAlias(t, owner, fetchOwnSPID)))
		wantAliasError(t, n.Conn(t, "app1"), purge)
		if rows := nodetest.One[int](t, owner, "SELECT COUNT(*) FROM who"); rows != 1 {
			t.Errorf("%d rows remain", rows)
		}
		mustExec(t, owner, "SELECT status FROM master..sysprocesses WHERE spid = 1")
		mustExec(t, n.Conn(t, "app1", "app name", "other"), purge)
	})
}

func TestClientWithAnAliasFetchesNoOtherNumber(t *testing.T) {
	nodetest.InVirtualTime(t, func(t *testing.T) {
		n, _ := aliasNode(t, 2, configs.Pins{})
		c := n.Conn(t, "app1")
		fetchAlias(t, c, fetchOwnSPID)
		mustExec(t, n.Conn(t, "app1"), codeWithSPID...)
		wantAliasError(t, c, "EXEC my_id")
	})
}

func TestApplicationsOwnSessionColumnIsNoSessionID(t *testing.T) {
	nodetest.InVirtualTime(t, func(t *testing.T) {
		n, _ := aliasNode(t, 2, configs.Pins{})
		mustExec(t, n.Conn(t, "app1"), "CREATE TABLE carts (session_id int, n int)",
			"CREATE TRIGGER stamp ON carts AFTER UPDATE AS DECLARE @s int = @@SPID INSERT who SELECT session_id FROM sys.dm_exec_sessions WHERE session_id = @s",
			"UPDATE carts SET n = 2 WHERE session_id = 12345")
	})
}

// The options of a refused browse are applied, on a backend that the client holds too.
func TestRefusedCountWithOptionsBlocksNoLaterWork(t *testing.T) {
	for _, before := range []string{"SELECT 1", "CREATE TABLE #pin (a int)"} {
		t.Run(before, nodetest.Virtual(func(t *testing.T) {
			n, _ := aliasNode(t, 2, configs.Pins{})
			c, other := n.Conn(t, "app1"), n.Conn(t, "app1")
			mustExec(t, other, "SELECT 1")
			mustExec(t, c, before)
			_, err := c.ExecContext(t.Context(), "SET LOCK_TIMEOUT 77; SELECT COUNT(*) FROM master..sysprocesses")
			if nodetest.SQLError(err) != int32(refusal.SessionList) {
				t.Fatalf("the count gave %v", err)
			}
			testwait.Pause(t.Context(), 3*time.Second) // a write directly after the count could depend on it
			mustExec(t, c, "INSERT who VALUES (1)")
			if got := nodetest.One[int](t, c, "SELECT @@LOCK_TIMEOUT"); got != 77 {
				t.Errorf("the lock timeout is %d", got)
			}
		}))
	}
}

func TestAliasAndServerSPIDDoNotMix(t *testing.T) {
	const usesServers = "INSERT orders VALUES (1)"
	for name, send := range map[string]func(alias int) (string, []any){
		"literal":   func(alias int) (string, []any) { return fmt.Sprintf("INSERT who VALUES (%d)", alias), nil },
		"parameter": func(alias int) (string, []any) { return "INSERT who VALUES (@p1)", []any{alias} },
		"long": func(alias int) (string, []any) {
			return fmt.Sprintf("%sINSERT who VALUES (%d)", strings.Repeat(" ", 100_000), alias), nil
		},
	} {
		t.Run(name, nodetest.Virtual(func(t *testing.T) {
			begin := func(n *nodetest.Node, fetch string) (c *sql.Conn, text string, args []any) {
				c = n.Conn(t, "app1")
				text, args = send(fetchAlias(t, c, fetch))
				return c, text, args
			}
			mustSend := func(c *sql.Conn, text string, args []any) {
				if _, err := c.ExecContext(t.Context(), text, args...); err != nil {
					t.Fatal(err)
				}
			}
			n, _ := aliasNode(t, 5, configs.Pins{})
			c, text, args := begin(n, fetchOwnSPID)
			second, secondText, secondArgs := begin(n, fetchOwnSPID)
			mustExec(t, n.Conn(t, "app1"), codeWithSPID...)
			mustSend(c, text, args)
			wantAliasError(t, c, usesServers)

			mustExec(t, second, usesServers, usesServers)
			wantAliasError(t, second, secondText, secondArgs...)

			silenced, _ := aliasNode(t, 5, configs.Pins{Silence: []string{"spid"}}, codeWithSPID...)
			for n, fetch := range map[*nodetest.Node]string{n: sqlrddFetch, silenced: fetchOwnSPID} {
				c, text, args = begin(n, fetch)
				mustSend(c, text, args)
				mustExec(t, c, usesServers)
				mustSend(c, text, args)
			}
		}))
	}
}

func TestAliasFollowsAMove(t *testing.T) {
	t.Parallel()
	w := startTwoServers(t, configs.PoolingTransaction, sandbox.Options{}, nil)
	c := w.Conn(t, "app1")
	alias := fetchAlias(t, c, fetchOwnSPID)
	w.pause(pauseApp1)
	w.await(pauseApp1, 0, 0)
	w.move()
	w.pause()
	if got := nodetest.One[string](t, c, "SELECT CONCAT(@@SERVERNAME, @@SPID)"); got != fmt.Sprint("NEW", alias) {
		t.Errorf("after the move of alias %d: %s", alias, got)
	}
}

func TestClientWithAnAliasIsNotRecoverable(t *testing.T) {
	t.Parallel()
	a, _ := twoNodes(t, nil)
	d := newRecoveringClient(t, a, "SqlClient")
	for _, text := range []string{fetchOwnSPID, "SELECT 1"} {
		d.do(text)
		if d.Recoverable() {
			t.Errorf("the session is recoverable after %s", text)
		}
	}
}

func TestAliasesAreUniqueInAFleet(t *testing.T) {
	t.Parallel()
	f := nodetest.NewFleet(t, 9)
	seen := map[int]bool{}
	for _, name := range nodetest.Names(3) {
		f.Redis.FlushAll()
		c := f.Config(name)
		c.Proxy.Pooling = configs.PoolingTransaction
		f.Start(c)
		f.AwaitGrants()
		for _, n := range f.Nodes {
			for range 5 {
				seen[fetchAlias(t, n.Conn(t, "app1"), fetchOwnSPID)] = true
			}
		}
	}
	if len(seen) != 30 {
		t.Errorf("30 clients got %d numbers", len(seen))
	}
}
