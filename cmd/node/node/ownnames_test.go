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
	"sluice.internal/sluice.git/tds/tdstest"
)

const (
	encryptedRecorder = "CREATE PROC secret WITH ENCRYPTION AS " + recordHost
	auditTrigger      = "CREATE TRIGGER g ON orders AFTER INSERT AS " + recordHost
	encryptedTrigger  = "CREATE TRIGGER g ON orders WITH ENCRYPTION AFTER INSERT AS " + recordHost
)

// describeRow returns the columns and values of a query's first row.
func describeRow(t *testing.T, rows *sql.Rows, err error) string {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
	defer nodetest.MustClose(t, rows)
	columns, err := rows.ColumnTypes()
	if err != nil || !rows.Next() {
		t.Fatal(err, rows.Err())
	}
	values, text := make([]any, len(columns)), ""
	for i := range values {
		values[i] = new(any)
	}
	if err := rows.Scan(values...); err != nil {
		t.Fatal(err)
	}
	for i, c := range columns {
		length, _ := c.Length()
		nullable, _ := c.Nullable()
		text += fmt.Sprintf("%q %s(%d) nullable %v = %q; ", c.Name(), c.DatabaseTypeName(), length, nullable, *values[i].(*any))
	}
	return text
}

func TestNamesInTheTextAreThoseOfADirectConnection(t *testing.T) {
	nodetest.InVirtualTime(t, func(t *testing.T) {
		s := nodetest.Server(t, sandbox.Options{})
		mustExec(t, nodetest.Conn(t, nodetest.DSN(s.Addr(), "app1")), "CREATE TABLE plain (a int)")
		n := nodetest.Start(t, readerConfig(s, 1, ""))
		for _, name := range []string{"DESK-1", "O'Brien'; DROP TABLE plain --", "a\\\r\nb", "Größe 😀", strings.Repeat("'", 128)} {
			options := []string{"workstation id", name, "app name", "for " + name[:min(len(name), 100)]}
			c, direct := n.Conn(t, "app1", options...), nodetest.Conn(t, nodetest.DSN(s.Addr(), "app1", options...))
			mustExec(t, c, firstWrite) // the client cannot move any more
			for _, query := range []string{
				"SELECT HOST_NAME(), APP_NAME() AS app, PROGRAM_NAME()+N'!'", "SELECT 1 WHERE 1 = 0 OR''<HOST_NAME()ORDER BY HOST_NAME()",
				"EXEC ('SELECT HOST_NAME()')", "EXEC sp_executesql N'SELECT APP_NAME(), @a', N'@a int', 1",
			} {
				for _, args := range [][]any{nil, {1}} { // a batch and an RPC
					row := func(c *sql.Conn) string {
						rows, err := c.QueryContext(t.Context(), query, args...)
						return describeRow(t, rows, err)
					}
					if got, want := row(c), row(direct); got != want {
						t.Errorf("%s\n got: %s\nwant: %s", query, got, want)
					}
				}
			}
			mustExec(t, c, "COMMIT")
		}
	})
}

func TestDefinitionKeepsItsCallOfHostName(t *testing.T) {
	nodetest.InVirtualTime(t, func(t *testing.T) {
		n, direct := auditedNode(t, "")
		executeAll(t, n.Conn(t, "app1", "workstation id", "DESK-1"), "CREATE VIEW here AS SELECT HOST_NAME() AS desk",
			"CREATE TABLE seen (a int, desk sysname DEFAULT HOST_NAME()) INSERT audit VALUES (HOST_NAME())")
		c := n.Conn(t, "app1", "workstation id", "DESK-2")
		executeAll(t, c, "INSERT seen (a) VALUES (1)", "INSERT audit SELECT desk + HOST_NAME() FROM here")
		if got := nodetest.One[string](t, direct, "SELECT CONCAT(MIN(desk), ' ', MAX(desk), ' ', (SELECT desk FROM seen)) FROM audit"); got != "DESK-1 DESK-2DESK-2 DESK-2" {
			t.Errorf("stored %q", got)
		}
	})
}

// desk logs a program in that has autocommit off.
func desk(t *testing.T, n *nodetest.Node, host string, version tds.Version) *tdstest.Client {
	t.Helper()
	l := login("app1")
	l.HostName, l.Version = host, version
	c := loginTo(t, n, l)
	run(t, c, "SET IMPLICIT_TRANSACTIONS ON")
	return c
}

// In each case, the last request reads the host name when the client can no longer move, or must be released first.
func TestNamesAreTakenInTime(t *testing.T) {
	t.Parallel()
	const read, write, fails = "SELECT COUNT(*) FROM plain", "INSERT plain VALUES (1)", "SELECT 1 / 0 FROM (SELECT COUNT(*) AS n FROM plain) x"
	for name, c := range map[string]struct{ objects, requests []string }{
		"read, then write":         {[]string{auditTrigger}, []string{read, write, "INSERT orders VALUES (1)"}},
		"failed read, then write":  {[]string{auditTrigger}, []string{read, fails, "INSERT orders VALUES (1)"}},
		"locking read":             {[]string{encryptedTrigger}, []string{read, read + " WITH (UPDLOCK)", "INSERT orders VALUES (1)"}},
		"lock in a view":           {[]string{auditTrigger, "CREATE VIEW v AS SELECT a FROM plain WITH (UPDLOCK)"}, []string{read, "SELECT a FROM v", "INSERT orders VALUES (1)"}},
		"lock in a procedure":      {[]string{auditTrigger, "CREATE PROC p AS SELECT a FROM plain WITH (UPDLOCK)"}, []string{"EXEC p", "INSERT orders VALUES (1)"}},
		"isolation level":          {[]string{auditTrigger}, []string{"SET TRANSACTION ISOLATION LEVEL REPEATABLE READ", read, "INSERT orders VALUES (1)"}},
		"savepoint":                {[]string{auditTrigger}, []string{read, "SAVE TRAN s", "INSERT orders VALUES (1)"}},
		"own row in a procedure":   {[]string{"CREATE PROC p AS INSERT audit SELECT " + ownHost}, []string{write, "EXEC p"}},
		"own row in a view":        {[]string{"CREATE VIEW v AS SELECT " + ownHost + " AS desk"}, []string{write, "INSERT audit SELECT desk FROM v"}},
		"encrypted, after a read":  {[]string{encryptedRecorder}, []string{read, "EXEC secret"}},
		"encrypted, with a #table": {[]string{encryptedRecorder}, []string{read, "CREATE TABLE #t (a int)", write, "EXEC secret"}},
		"encrypted, with a pin":    {[]string{encryptedRecorder}, []string{"SELECT login_time" + ownProcessRow, "IF @@TRANCOUNT > 0 COMMIT", write, "EXEC secret"}},
	} {
		for _, version := range []tds.Version{tds.V71, tds.V74} {
			t.Run(fmt.Sprint(name, " ", version), nodetest.Virtual(func(t *testing.T) {
				n, direct := auditedNode(t, "", c.objects...)
				awaitSearch(t, n, "app1")
				program := desk(t, n, "DESK-1", version)
				for _, request := range c.requests {
					if request != fails {
						run(t, program, request)
					} else if r, err := program.Query(request); err != nil || r.Err() == nil {
						t.Fatal("the read has not failed", err)
					}
				}
				run(t, program, "COMMIT")
				if got := nodetest.One[string](t, direct, "SELECT desk FROM audit"); got != "DESK-1" {
					t.Errorf("stored %q", got)
				}
			}))
		}
	}
}

// The node has not yet found the procedure, so the write runs on a connection with other names.
func TestNamesAreTakenAfterAnErrorHasEndedTheTransaction(t *testing.T) {
	t.Parallel()
	for _, version := range []tds.Version{tds.V71, tds.V74} {
		t.Run(fmt.Sprint(version), nodetest.Virtual(func(t *testing.T) {
			s := nodetest.Server(t, sandbox.Options{})
			direct := nodetest.Conn(t, nodetest.DSN(s.Addr(), "app1"))
			executeAll(t, direct, "CREATE TABLE audit (desk nvarchar(128))", "CREATE TABLE keyed (a int PRIMARY KEY)")
			cfg := withoutChecks(readerConfig(s, 4, ""))
			cfg.Pool.IdentityHold = 10 * time.Millisecond // without a hold, the node asks for @@TRANCOUNT right after the error
			n := nodetest.Start(t, cfg)
			awaitSearch(t, n, "app1")
			program := desk(t, n, "DESK-1", version)
			run(t, program, "SET XACT_ABORT ON")
			run(t, program, "INSERT keyed VALUES (0) COMMIT") // so that the next write needs no lookup
			mustExec(t, direct, encryptedRecorder)
			run(t, program, "INSERT keyed VALUES (1)")
			if r, err := program.Query("INSERT keyed VALUES (1)"); err != nil || r.Err() == nil {
				t.Fatal("the write has not failed", err)
			}
			run(t, program, "EXEC secret")
			run(t, program, "COMMIT")
			if got := nodetest.One[string](t, direct, "SELECT desk FROM audit"); got != "DESK-1" {
				t.Errorf("stored %q", got)
			}
		}))
	}
}

func TestPlainRequestsCauseNoLogin(t *testing.T) {
	t.Parallel()
	reads := []string{"SET IMPLICIT_TRANSACTIONS ON", "SELECT a FROM plain", "SELECT a FROM orders", "IF @@TRANCOUNT > 0 COMMIT", "SET IMPLICIT_TRANSACTIONS OFF", "SELECT a FROM plain"}
	for name, c := range map[string]struct {
		objects, first, requests []string
		executeOnly              bool
	}{
		"name in the text":      {requests: []string{"SELECT HOST_NAME()", "BEGIN TRAN INSERT audit VALUES (HOST_NAME())", "COMMIT"}},
		"work table":            {requests: []string{"SELECT a INTO work FROM plain", "SELECT a FROM work", "DROP TABLE work", "IF OBJECT_ID('plain') IS NULL CREATE TABLE plain (a int)"}},
		"after an audit":        {objects: []string{auditTrigger}, first: []string{"INSERT orders VALUES (1)"}, requests: reads},
		"encrypted trigger":     {objects: []string{encryptedTrigger}, requests: reads},
		"trigger with own row":  {objects: []string{"CREATE TRIGGER g ON orders AFTER INSERT AS INSERT audit SELECT " + ownHost}, requests: reads},
		"reading procedure":     {objects: []string{auditTrigger, "CREATE PROC p AS SELECT a FROM plain"}, requests: []string{"EXEC p"}},
		"encrypted procedure":   {objects: []string{encryptedRecorder}, requests: []string{firstWrite, "COMMIT"}},
		"monitoring procedure":  {objects: []string{"CREATE PROC p AS SELECT hostname FROM sys.sysprocesses WHERE spid <> @@SPID AND blocked > 0"}, requests: []string{firstWrite, "COMMIT"}},
		"no VIEW DEFINITION":    {objects: []string{auditTrigger}, requests: reads, executeOnly: true},
		"column like an object": {objects: []string{"CREATE FUNCTION dbo.a() RETURNS int WITH ENCRYPTION AS BEGIN RETURN 1 END"}, requests: reads},
	} {
		t.Run(name, nodetest.Virtual(func(t *testing.T) {
			s := nodetest.Server(t, sandbox.Options{Logins: map[string]sandbox.Login{
				nodetest.User: {Password: nodetest.Password, ExecuteOnly: c.executeOnly}, "owner": {Password: nodetest.Password},
			}})
			direct := nodetest.Conn(t, nodetest.DSN(s.Addr(), "app1", "user", "owner"))
			executeAll(t, direct, "CREATE TABLE audit (desk nvarchar(128))", "CREATE TABLE orders (a int)", "CREATE TABLE plain (a int)")
			executeAll(t, direct, c.objects...)
			awaitSettledCatalog(t, direct)
			n := nodetest.Start(t, readerConfig(s, 3, ""))
			var clients []*sql.Conn
			for i := range 10 {
				clients = append(clients, n.Conn(t, "app1", "workstation id", fmt.Sprint("DESK-", i)))
				executeAll(t, clients[i], c.first...)
			}
			executeAll(t, clients[0], c.requests...)
			before := s.TotalLogins()
			for range 3 {
				for _, client := range clients {
					executeAll(t, client, c.requests...)
				}
			}
			if logins := s.TotalLogins() - before; logins > 3 {
				t.Errorf("30 rounds have caused %d logins", logins)
			}
		}))
	}
}

func TestEmptyHostNameStaysEmpty(t *testing.T) {
	nodetest.InVirtualTime(t, func(t *testing.T) {
		n, direct := auditedNode(t, "", auditTrigger)
		run(t, desk(t, n, "DESK-1", tds.V71), "SELECT 1")
		program := desk(t, n, "", tds.V71)
		for _, request := range []string{"INSERT audit VALUES (HOST_NAME())", "INSERT orders VALUES (1)", "COMMIT"} {
			run(t, program, request)
		}
		if got := nodetest.One[int](t, direct, "SELECT COUNT(*) FROM audit WHERE DATALENGTH(desk) = 0"); got != 2 {
			t.Errorf("%d of 2 rows have the empty name", got)
		}
	})
}

// The client pins for the rest of its session after a write, so it never gets its names.
func TestClientThatCanNeverSaveIsDisconnected(t *testing.T) {
	nodetest.InVirtualTime(t, func(t *testing.T) {
		n, direct := auditedNode(t, "", encryptedRecorder)
		awaitSearch(t, n, "app1")
		pinLate := func(host string) *tdstest.Client {
			program := desk(t, n, host, tds.V71)
			for _, request := range []string{"INSERT plain VALUES (1)", "INSERT plain VALUES (@@SPID)", "COMMIT"} {
				run(t, program, request)
			}
			return program
		}
		first := pinLate("DESK-1")
		for _, wantFatal := range []bool{false, true} {
			r, _ := first.Query("EXEC secret")
			if e, ok := errors.AsType[*tds.ServerError](r.Err()); !ok || e.Number != 50038 || e.Class >= 20 != wantFatal {
				t.Fatalf("got %v, want error 50038; fatal: %t", r.Err(), wantFatal)
			}
			if !wantFatal {
				run(t, first, "IF @@TRANCOUNT > 0 ROLLBACK")
			}
		}
		restarted := pinLate("DESK-1")
		run(t, restarted, "EXEC secret")
		run(t, restarted, "COMMIT")
		if got := nodetest.One[string](t, direct, "SELECT desk FROM audit"); got != "DESK-1" {
			t.Errorf("stored %q", got)
		}
	})
}

// saveSecretly calls an encrypted procedure in a transaction that cannot move, and checks the name that it stores.
func saveSecretly(t *testing.T, n *nodetest.Node, direct *sql.Conn, host string) {
	t.Helper()
	c := n.Conn(t, "app1", "workstation id", host, "app name", "observed")
	executeAll(t, c, firstWrite, "EXEC secret", "COMMIT")
	if got := nodetest.One[string](t, direct, "SELECT desk FROM audit DELETE audit"); got != host {
		t.Errorf("%s stored %q", host, got)
	}
}

func TestObserveModeLearnsWhoNeedsNames(t *testing.T) {
	nodetest.InVirtualTime(t, func(t *testing.T) {
		s := nodetest.Server(t, sandbox.Options{Logins: map[string]sandbox.Login{nodetest.User: {Password: nodetest.Password}, "reader": {Password: nodetest.Password}}})
		direct := nodetest.Conn(t, nodetest.DSN(s.Addr(), "app1"))
		executeAll(t, direct, "CREATE TABLE audit (desk nvarchar(128))", "CREATE TABLE plain (a int)", encryptedRecorder)
		awaitSettledCatalog(t, direct)
		n := nodetest.Start(t, withoutChecks(readerConfig(s, 6, nodetest.Password)))
		saveSecretly(t, n, direct, "DESK-1")
		testwait.Pause(t.Context(), time.Second) // the observer follows behind the client

		pooled := withoutChecks(readerConfig(s, 6, nodetest.Password))
		pooled.Routes = nil
		n.ReloadWith(t, pooled)
		saveSecretly(t, n, direct, "DESK-2")
	})
}

func TestUnusedListOfUsersKeepsSessionPoolingCheap(t *testing.T) {
	t.Parallel()
	for call, isWatched := range map[string]bool{"EXEC dbo.Users": true, "EXEC sign_in": false} {
		t.Run(call, nodetest.Virtual(func(t *testing.T) {
			schema := []string{"CREATE PROC users AS " + countDesks}
			if !isWatched {
				schema = append(schema, "CREATE PROC sign_in AS EXEC ('users')")
			}
			r := newViewsRig(t, configs.PoolingSession, schema...)
			before := r.server.TotalLogins()
			for range 10 {
				c := r.connect(1, func(l *tds.Login7) { l.HostName = "desk-0" })
				run(t, c, "SELECT 1 AS users_online")
				r.leave(c)
			}
			if logins := r.server.TotalLogins() - before; isWatched != (logins <= 2) {
				t.Errorf("10 visits have caused %d logins", logins)
			}
			if got := queryInt(t, r.connect(1, func(l *tds.Login7) { l.HostName = "desk-1" }), call); got != "1" {
				t.Errorf("the first call counts %s programs", got)
			}
		}))
	}
}

// One refusal teaches every node, for every login of the application.
func TestNamesAreLearnedOnceForTheFleet(t *testing.T) {
	t.Parallel()
	f := nodetest.NewFleet(t, 12, "node-1")
	direct := nodetest.Conn(t, nodetest.DSN(f.SQL.Addr(), "app1"))
	executeAll(t, direct, "CREATE TABLE audit (desk nvarchar(128))", "CREATE TABLE plain (a int)", encryptedRecorder)
	start := func(name string) *nodetest.Node {
		c := f.Config(name)
		c.Proxy.Pooling = configs.PoolingTransaction
		n := f.Start(c)
		f.AwaitGrants()
		awaitSearch(t, n, "app1")
		return n
	}
	first, second := start("node-1"), start("node-2")
	c := first.Conn(t, "app1", "workstation id", "DESK-0", "app name", "observed")
	mustExec(t, c, firstWrite)
	wantWrongHostName(t, c, "EXEC secret")
	mustExec(t, c, "ROLLBACK")
	for i, n := range []*nodetest.Node{first, second, start("node-3")} {
		probe := n.Conn(t, "app1", "workstation id", "probe", "app name", "observed")
		nodetest.Eventually(t, "the node has the habit", func() bool {
			defer mustExec(t, probe, "ROLLBACK")
			return nodetest.One[string](t, probe, "BEGIN TRAN "+backendHost) == "probe"
		})
		saveSecretly(t, n, direct, fmt.Sprint("DESK-", i+1))
	}
}

// A reset keeps an ambient transaction open, and may arrive with its first write.
func TestNamesAreTakenForAWriteWithAReset(t *testing.T) {
	t.Parallel()
	for _, reset := range []tds.Status{tds.StatusReset, tds.StatusResetSkipTran} {
		t.Run(fmt.Sprint(reset), nodetest.Virtual(func(t *testing.T) {
			n, direct := auditedNode(t, "", auditTrigger)
			awaitSearch(t, n, "app1")
			c := desk(t, n, "DESK-1", tds.V74)
			run(t, c, "SELECT a FROM plain")
			descriptor := c.Transaction
			if err := c.Batch("INSERT orders VALUES (1)", reset); err != nil {
				t.Fatal(err)
			}
			if r, err := c.Read(); err != nil || r.Err() != nil {
				t.Fatal(err, r.Err())
			}
			if reset == tds.StatusResetSkipTran { // the test client forgets it at any reset
				c.Transaction = descriptor
			}
			if got := queryInt(t, c, "SELECT @@TRANCOUNT"); (got == "1") != (reset == tds.StatusResetSkipTran) {
				t.Errorf("@@TRANCOUNT is %s", got)
			}
			run(t, c, "IF @@TRANCOUNT > 0 COMMIT")
			if got := nodetest.One[string](t, direct, "SELECT desk FROM audit"); got != "DESK-1" {
				t.Errorf("stored %q", got)
			}
		}))
	}
}

func TestPreparedStatementGetsEachClientsName(t *testing.T) {
	nodetest.InVirtualTime(t, func(t *testing.T) {
		n, direct := auditedNode(t, "")
		awaitSearch(t, n, "app1")
		for _, host := range []string{"DESK-1", "DESK-2"} {
			c := dialAutocommit(t, n, tds.Login7{HostName: host})
			c.run(beginOnServer)
			for _, proc := range []tds.ProcID{tds.ProcPrepare, tds.ProcPrepExec} {
				c.call(tds.ProcExecute, 0, c.call(proc, 0, nil, "", recordHost))
			}
			c.run("COMMIT")
			if got := nodetest.One[int](t, direct, "SELECT COUNT(*) FROM audit WHERE desk = @p1", host); got != 3 {
				t.Errorf("%d of 3 rows have the name of %s", got, host)
			}
		}
	})
}
