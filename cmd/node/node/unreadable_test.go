package node_test

import (
	"database/sql"
	"fmt"
	"strings"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
)

const (
	// recordHost stores the host name that the server has for the session.
	recordHost   = "INSERT app1.dbo.audit VALUES (HOST_NAME())"
	ownHost      = "(SELECT host_name FROM sys.dm_exec_sessions WHERE session_id = @@SPID)"
	deskFunction = "CREATE FUNCTION dbo.desk() RETURNS nvarchar(128) %s AS BEGIN RETURN HOST_NAME() END"
	firstWrite   = "BEGIN TRAN INSERT plain VALUES (1)"
)

// auditedNode starts a node for a server with the tables audit, orders and plain, and the given objects.
func auditedNode(t *testing.T, stateless configs.NameList, objects ...string) (n *nodetest.Node, direct *sql.Conn) {
	t.Helper()
	s := nodetest.Server(t, sandbox.Options{Databases: []string{"app1", "app2"}})
	direct = nodetest.Conn(t, nodetest.DSN(s.Addr(), "app1"))
	executeAll(t, direct, "CREATE TABLE audit (desk nvarchar(128))", "CREATE TABLE orders (a int)", "CREATE TABLE plain (a int)")
	executeAll(t, direct, objects...)
	cfg := withoutChecks(readerConfig(s, 4, ""))
	cfg.Pool.StatelessProcedures = stateless
	return nodetest.Start(t, cfg), direct
}

func TestCodeGetsTheClientsHostName(t *testing.T) {
	t.Parallel()
	readable, encrypted := fmt.Sprintf(deskFunction, ""), fmt.Sprintf(deskFunction, "WITH ENCRYPTION")
	for name, c := range map[string]struct {
		objects, requests []string
		stateless         configs.NameList
		pins              string
	}{
		"encrypted trigger": {
			objects:  []string{"CREATE TRIGGER g ON orders WITH ENCRYPTION AFTER INSERT AS " + recordHost},
			requests: []string{firstWrite, "INSERT orders VALUES (1)", "COMMIT"}, pins: "unseen_code",
		},
		"trusted trigger": {
			objects:  []string{"CREATE TRIGGER g ON orders WITH ENCRYPTION AFTER INSERT AS " + recordHost},
			requests: []string{firstWrite, "INSERT orders VALUES (1)", "COMMIT"}, stateless: "dbo.g",
		},
		"encrypted procedure": {
			objects:  []string{"CREATE PROC p WITH ENCRYPTION AS " + recordHost},
			requests: []string{"BEGIN TRAN", "EXEC p", "COMMIT"}, pins: "unseen_code",
		},
		"encrypted function in a view": {
			objects:  []string{encrypted, "CREATE VIEW v AS SELECT dbo.desk() AS desk"},
			requests: []string{"INSERT audit SELECT desk FROM v"}, pins: "unseen_code",
		},
		"encrypted view": {
			objects:  []string{"CREATE VIEW v WITH ENCRYPTION AS SELECT HOST_NAME() AS desk"},
			requests: []string{"INSERT audit SELECT desk FROM v"}, pins: "unseen_code",
		},
		"dynamic SQL from a table": {
			objects:  []string{"CREATE TABLE jobs (text nvarchar(99))", "INSERT jobs VALUES ('" + recordHost + "')"},
			requests: []string{"DECLARE @s nvarchar(99) = (SELECT text FROM jobs) EXEC (@s)"}, pins: "unseen_code",
		},
		"function of another database": {
			objects:  []string{"USE app2", readable, "USE app1"},
			requests: []string{"INSERT audit VALUES (app2.dbo.desk())"},
		},
		"another database behind a view": {
			objects:  []string{"USE app2", readable, "USE app1", "CREATE VIEW v AS SELECT [app2].[dbo].desk() AS desk"},
			requests: []string{"INSERT audit SELECT desk FROM v"},
		},
		"another database in a procedure": {
			objects:  []string{"USE app2", "CREATE VIEW v AS SELECT HOST_NAME() AS desk", "USE app1", "CREATE PROC p AS INSERT audit SELECT desk FROM app2..v"},
			requests: []string{"EXEC p"},
		},
		"check constraint": {
			objects:  []string{"ALTER TABLE audit ADD CHECK (desk = HOST_NAME())"},
			requests: []string{"INSERT audit VALUES ('DESK-1')"},
		},
		"trigger that reads a system view": {
			objects:  []string{"CREATE TRIGGER g ON orders AFTER INSERT AS INSERT audit SELECT " + ownHost},
			requests: []string{firstWrite, "INSERT orders VALUES (1)", "COMMIT"},
		},
		"trigger whose procedure reads a system view": {
			objects:  []string{"CREATE PROC note AS INSERT audit SELECT " + ownHost, "CREATE TRIGGER g ON orders AFTER INSERT AS EXEC note"},
			requests: []string{firstWrite, "INSERT orders VALUES (1)", "COMMIT"},
		},
		"DDL trigger": {
			objects:  []string{"CREATE TRIGGER g ON DATABASE FOR CREATE_TABLE AS " + recordHost},
			requests: []string{firstWrite, "CREATE TABLE scratch (a int)", "COMMIT"},
		},
		"encrypted server trigger": {
			objects:  []string{"CREATE TRIGGER g ON ALL SERVER WITH ENCRYPTION FOR CREATE_TABLE AS " + recordHost},
			requests: []string{"CREATE TABLE scratch (a int)"}, pins: "unseen_code",
		},
	} {
		t.Run(name, nodetest.Virtual(func(t *testing.T) {
			n, direct := auditedNode(t, c.stateless, c.objects...)
			executeAll(t, n.Conn(t, "app1", "workstation id", "DESK-0"), "INSERT plain VALUES (0)") // leaves a shared backend
			executeAll(t, n.Conn(t, "app1", "workstation id", "DESK-1"), c.requests...)
			if got := nodetest.One[string](t, direct, "SELECT desk FROM audit"); got != "DESK-1" {
				t.Errorf("stored %q", got)
			}
			nodetest.Eventually(t, "the pins are "+c.pins, func() bool { return pinsOf(t, n) == c.pins })
		}))
	}
}

func TestStateOfADDLTriggerIsKept(t *testing.T) {
	t.Parallel()
	for _, scope := range []string{"DATABASE", "ALL SERVER"} {
		t.Run(scope, nodetest.Virtual(func(t *testing.T) {
			n, _ := auditedNode(t, "", "CREATE TRIGGER g ON "+scope+" FOR CREATE_TABLE AS EXEC sp_getapplock 'deploy', 'Shared', 'Session'")
			c := n.Conn(t, "app1")
			executeAll(t, c, "CREATE TABLE #t (a int, b int) ALTER TABLE #t DROP COLUMN b DROP TABLE #t")
			nodetest.Eventually(t, "a #table fires no trigger", func() bool { return pinsOf(t, n) == "" })
			executeAll(t, c, "CREATE TABLE scratch (a int)")
			nodetest.Eventually(t, "the trigger's lock pins", func() bool { return pinsOf(t, n) == "app_lock" })
		}))
	}
}

// serverHost returns the host name of the backend that runs a batch, without a call that Sluice would detect.
func serverHost(t *testing.T, c, direct *sql.Conn, batch string) string {
	t.Helper()
	id := nodetest.One[int](t, c, batch+" SELECT SESSION_ID()")
	return nodetest.One[string](t, direct, fmt.Sprint("SELECT host_name FROM sys.dm_exec_sessions WHERE session_id = ", id))
}

func TestOrdinaryRequestsKeepSharing(t *testing.T) {
	nodetest.InVirtualTime(t, func(t *testing.T) {
		n, direct := auditedNode(t, "dbo.trusted",
			"USE app2", "CREATE TABLE far (a int)", "USE app1", "CREATE VIEW v AS SELECT dbo.plain.a FROM dbo.plain, app2.dbo.far",
			"CREATE PROC trusted WITH ENCRYPTION AS RETURN", "CREATE PROC monitor AS SELECT host_name FROM sys.dm_exec_sessions WHERE session_id <> @@SPID",
			"CREATE TRIGGER rds_audit ON ALL SERVER WITH ENCRYPTION FOR CREATE_TABLE AS RETURN",
			"CREATE TABLE checked (a int CHECK (a > 0), b AS a + 1)", "CREATE TRIGGER rds_copy ON DATABASE WITH ENCRYPTION FOR CREATE_TABLE AS RETURN")
		if got := serverHost(t, n.Conn(t, "app1", "workstation id", "DESK-0"), direct, "CREATE TABLE scratch (a int)"); got == "DESK-0" || pinsOf(t, n) != "" {
			t.Errorf("DDL: host name %q, pins %q", got, pinsOf(t, n))
		}
		c := n.Conn(t, "app1", "workstation id", "DESK-1")
		for _, batch := range []string{
			"DECLARE @a int = (SELECT MAX(a) FROM v)", "INSERT checked (a) VALUES (1)", "EXEC trusted", "IF EXISTS (SELECT 1 FROM tempdb.sys.objects) PRINT 1",
			"BEGIN TRAN INSERT app2.dbo.far VALUES (1) COMMIT", "CREATE TABLE #t (a int) DROP TABLE #t",
		} {
			if got := serverHost(t, c, direct, batch); got == "DESK-1" || pinsOf(t, n) != "" {
				t.Errorf("%s: host name %q, pins %q", batch, got, pinsOf(t, n))
			}
		}
	})
}

// A transaction that has written cannot move. Its application gets its own names from then on.
func TestUnknownSQLInATransactionTeachesTheNode(t *testing.T) {
	nodetest.InVirtualTime(t, func(t *testing.T) {
		n, direct := auditedNode(t, "", "CREATE TABLE jobs (text nvarchar(99))", "INSERT jobs VALUES ('PRINT 1')")
		executeAll(t, n.Conn(t, "app1", "workstation id", "DESK-0"), firstWrite, "DECLARE @s nvarchar(99) = (SELECT text FROM jobs) EXEC (@s)", "COMMIT")
		if got := serverHost(t, n.Conn(t, "app1", "workstation id", "DESK-1"), direct, firstWrite); got != "DESK-1" {
			t.Errorf("the next transaction ran as %q", got)
		}
	})
}

func TestUnreadableCodeIsListedBeforeItRuns(t *testing.T) {
	nodetest.InVirtualTime(t, func(t *testing.T) {
		n, _ := auditedNode(t, "dbo.trusted", "CREATE PROC secret WITH ENCRYPTION AS RETURN", "CREATE PROC trusted WITH ENCRYPTION AS RETURN")
		executeAll(t, n.Conn(t, "app1"), "INSERT plain VALUES (1)")
		if got := fmt.Sprint(nodetest.Rows(t, n.Console(t, "admin"), "SHOW POOLING")); !strings.Contains(got, `names: "app1.dbo.secret"`) || strings.Contains(got, "trusted") {
			t.Errorf("SHOW POOLING: %s", got)
		}
	})
}
