package node_test

import (
	"fmt"
	"strings"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
)

const ownProcessRow = " FROM master..sysprocesses WHERE spid = @@SPID"

// harmlessSessionQueries imitate drivers, editors and dashboards.
var harmlessSessionQueries = []string{
	"SELECT @@SPID",
	"EXEC sp_who2 'active'",
	"SELECT transaction_isolation_level FROM sys.dm_exec_sessions WHERE session_id = @@SPID",
	"SELECT session_id, login_time, host_name, program_name FROM sys.dm_exec_sessions WHERE session_id <> @@SPID AND cpu_time > 0",
	"SELECT 1 -- DELETE locks WHERE owner = @@SPID",
	strings.Repeat(" ", 9000) + "SELECT @@SPID",
}

func TestDisconnectEndsAStoredSession(t *testing.T) {
	nodetest.InVirtualTime(t, func(t *testing.T) {
		const store = "INSERT locks VALUES (@@SPID)"
		for _, pooling := range []configs.PoolingMode{configs.PoolingSession, configs.PoolingTransaction} {
			s := nodetest.Server(t, sandbox.Options{})
			direct := nodetest.Conn(t, nodetest.DSN(s.Addr(), "app1"))
			mustExec(t, direct, "CREATE TABLE locks (owner int)")
			c := nodetest.Config(nodetest.Bucket("bucket-001", s, 1, "app1"))
			c.Proxy.Pooling = pooling
			c.Pool.Procedures = configs.ProceduresTrust // so that only clients cause logins
			n := nodetest.Start(t, c)

			before := s.Stats().TotalLogins
			for range 3 {
				client := loginTo(t, n, login("app1"))
				for _, query := range harmlessSessionQueries {
					run(t, client, query)
				}
				if pooling == configs.PoolingTransaction { // a reset ends the pin
					run(t, client, store)
					expectIn(t, client, "app1", tds.StatusReset)
				}
				nodetest.MustClose(t, client)
			}
			if got := s.Stats().TotalLogins - before; got != 1 {
				t.Errorf("%s pooling: three clients needed %d logins", pooling, got)
			}

			for _, text := range []string{store, strings.Repeat(" ", 9000) + store, "SELECT login_time" + ownProcessRow} {
				client := loginTo(t, n, login("app1"))
				run(t, client, text)
				alive := "SELECT COUNT(*) FROM sys.sysprocesses WHERE spid = " + queryInt(t, client, "SELECT CAST(@@SPID AS int)")
				nodetest.MustClose(t, client)
				nodetest.Eventually(t, "the session ends", func() bool { return nodetest.One[int](t, direct, alive) == 0 })
			}
		}
	})
}

func TestMonitoringQueriesShareOneBackend(t *testing.T) {
	t.Parallel()
	_, from := hostNode(t, 1)
	for i := range 3 {
		c := from(fmt.Sprint("desk-", i))
		mustExec(t, c, harmlessSessionQueries...)
		mustExec(t, c, "BEGIN TRAN")
		mustExec(t, c, harmlessSessionQueries...)
		mustExec(t, c, "COMMIT")
	}
}

func TestRaisedSPIDPinsAFetch(t *testing.T) {
	t.Parallel()
	b := nodetest.Bucket("bucket-001", nodetest.Server(t, sandbox.Options{}), 8, "app1")
	b.Pooling = configs.PoolingTransaction
	b.Pins = &configs.Pins{Raise: []string{"spid"}}
	n := nodetest.Start(t, nodetest.Config(b))
	mustExec(t, n.Conn(t, "app1"), "CREATE PROC my_id @a int AS SELECT @@SPID", "SELECT status"+ownProcessRow)
	mustExec(t, n.Conn(t, "app1"), "SELECT @@SPID")
	for _, rpc := range []string{"SELECT @@SPID + @p1", "my_id"} {
		if _, err := n.Conn(t, "app1").ExecContext(t.Context(), rpc, 0); err != nil {
			t.Fatal(err)
		}
	}
	nodetest.Eventually(t, "three clients are pinned", func() bool {
		pinned := 0
		for _, s := range n.Sessions(t, "bucket-001") {
			if len(s.Pins) == 1 && s.Pins[0].Reason == "spid" {
				pinned++
			}
		}
		return pinned == 3
	})
}

func TestHostColumnIsTheClients(t *testing.T) {
	nodetest.InVirtualTime(t, testHostColumnIsTheClients)
}

func testHostColumnIsTheClients(t *testing.T) {
	_, from := hostNode(t, 1,
		"CREATE TABLE seen (host nvarchar(128)) CREATE TABLE audited (a int)",
		"CREATE VIEW me AS SELECT hostname"+ownProcessRow,
		"CREATE TRIGGER audit ON audited AFTER INSERT AS INSERT seen SELECT hostname"+ownProcessRow)
	for i, request := range []string{
		"INSERT audited VALUES (1)",
		"BEGIN TRAN INSERT audited VALUES (1) COMMIT",
		"INSERT seen SELECT * FROM me",
		"INSERT seen SELECT host_name FROM sys.dm_exec_sessions WHERE session_id = @@SPID",
	} {
		for _, args := range [][]any{nil, {1}} { // a batch and an RPC
			host := fmt.Sprint("till-", i, args)
			c := from(host)
			mustExec(t, c, "SELECT 1")
			if _, err := c.ExecContext(t.Context(), request, args...); err != nil {
				t.Fatal(err)
			}
			if got := nodetest.One[string](t, from("office"), "SELECT RTRIM(host) FROM seen DELETE seen"); got != host {
				t.Errorf("%s: %s stored %q", request, host, got)
			}
			if nodetest.One[string](t, c, backendHost) == host {
				t.Errorf("%s: a later read has the client's host name", request)
			}
		}
	}
}

func TestShowPoolingNamesTheCallerOfHostName(t *testing.T) {
	nodetest.InVirtualTime(t, testShowPoolingNamesTheCallerOfHostName)
}

func testShowPoolingNamesTheCallerOfHostName(t *testing.T) {
	n := nodetest.Start(t, withoutChecks(nodetest.Config(nodetest.Bucket("bucket-001", nodetest.Server(t, sandbox.Options{}), 2, "app1"))))
	mustExec(t, n.Conn(t, "app1"), "CREATE PROC quiet AS -- HOST_NAME()\nRETURN")
	mustExec(t, beginOnSharedBackend(t, n), "COMMIT", "CREATE PROC unused AS SELECT HOST_NAME()")
	c, console := n.Conn(t, "app1"), n.Console(t, configs.RoleOperator)
	nodetest.Eventually(t, "the module is named", func() bool {
		mustExec(t, c, "EXEC quiet")
		return poolingShows(t, console, `"unused" in database "app1" calls HOST_NAME()`)
	})
}

// With autocommit off, a write usually follows a read in the same transaction.
func TestHostColumnAfterARead(t *testing.T) {
	nodetest.InVirtualTime(t, testHostColumnAfterARead)
}

func testHostColumnAfterARead(t *testing.T) {
	s := nodetest.Server(t, sandbox.Options{})
	direct := nodetest.Conn(t, nodetest.DSN(s.Addr(), "app1"))
	mustExec(t, direct, "CREATE TABLE seen (host nvarchar(128)) CREATE TABLE audited (a int)",
		"CREATE TRIGGER audit ON audited AFTER INSERT AS INSERT seen SELECT hostname"+ownProcessRow)
	awaitSettledCatalog(t, direct)
	n := nodetest.Start(t, readerConfig(s, 20, ""))
	office := n.Conn(t, "app1", "workstation id", "office")
	mustExec(t, office, "INSERT audited VALUES (1) DELETE seen")
	nodetest.Eventually(t, "the trigger has been read", func() bool { return pinsOf(t, n) == "" })
	for host, version := range map[string]tds.Version{"implicit-71": tds.V71, "implicit-74": tds.V74, "manager": tds.V74} {
		for end, want := range map[string]string{"COMMIT": host, "ROLLBACK": ""} {
			l := login("app1")
			l.HostName = host
			l.Version = version
			c := loginTo(t, n, l)
			if host != "manager" {
				run(t, c, "SET IMPLICIT_TRANSACTIONS ON")
			} else if err := c.TransMgr(tds.TransMgr{Type: tds.TMBegin}); err != nil {
				t.Fatal(err)
			} else if _, err := c.Read(); err != nil {
				t.Fatal(err)
			}
			run(t, c, "SELECT a FROM audited")
			run(t, c, "INSERT audited VALUES (1)")
			run(t, c, end)
			if got := nodetest.One[string](t, office, "SELECT ISNULL(MIN(RTRIM(host)), '') FROM seen DELETE seen"); got != want {
				t.Errorf("%s, %s: stored %q", host, end, got)
			}
		}
	}
}
