package node_test

import (
	"bytes"
	"database/sql"
	"fmt"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

const countDesks = "SELECT COUNT(*) FROM master..sysprocesses WHERE hostname LIKE 'desk%'"

// viewsRig is a node with a server on which the login executeOnly lacks VIEW SERVER STATE and VIEW DEFINITION.
type viewsRig struct {
	t      *testing.T
	server *sandbox.Server
	node   *nodetest.Node
	direct *sql.Conn
}

func newViewsRig(t *testing.T, mode configs.PoolingMode, schema ...string) viewsRig {
	s := nodetest.Server(t, sandbox.Options{Logins: map[string]sandbox.Login{
		nodetest.User: {Password: nodetest.Password}, executeOnly: {Password: nodetest.Password, ExecuteOnly: true},
	}})
	direct := nodetest.Conn(t, nodetest.DSN(s.Addr(), "app1"))
	mustExec(t, direct, schema...)
	awaitSettledCatalog(t, direct)
	c := nodetest.Config(nodetest.Bucket("bucket-001", s, 8, "app1"))
	c.Proxy.Pooling = mode
	c.Routes = []configs.Route{{AppName: "monitor", Bucket: "bucket-001", Pins: &configs.Pins{Silence: []string{"session_list"}}}, {Bucket: "bucket-001"}}
	return viewsRig{t, s, nodetest.Start(t, c), direct}
}

// connect logs in as a process of the application "shop" on the host "desk", unless change says otherwise.
func (r viewsRig) connect(process uint32, change ...func(*tds.Login7)) *tdstest.Client {
	l := login("app1")
	l.AppName, l.HostName, l.ClientPID = "shop", "desk", process
	for _, f := range change {
		f(&l)
	}
	return loginTo(r.t, r.node, l)
}

func asApp(name string) func(*tds.Login7) { return func(l *tds.Login7) { l.AppName = name } }

func asExecuteOnly(l *tds.Login7) { l.UserName = executeOnly }

// refused requires a request to get an error of Sluice, after which the client is still connected.
func (r viewsRig) refused(c *tdstest.Client, text string, want refusal.Cause) {
	r.t.Helper()
	response, err := c.Query(text)
	if err != nil || len(response.Errors()) != 1 || response.Errors()[0].Number != int32(want) {
		r.t.Fatalf("%.100s: got %v and %v, want error %d", strings.TrimSpace(text), response.Err(), err, want)
	}
	run(r.t, c, "SELECT 1")
}

// leave disconnects the only client, and waits until its backend is idle or closed.
func (r viewsRig) leave(c *tdstest.Client) {
	nodetest.MustClose(r.t, c)
	nodetest.Eventually(r.t, "the backend is released", func() bool { return r.node.Clients() == 0 && r.node.InUse() == 0 })
	testwait.Pause(r.t.Context(), time.Second) // the reset and the survey take no virtual time
}

func TestCountOfUsersIsRefused(t *testing.T) { nodetest.InVirtualTime(t, testCountOfUsersIsRefused) }

func testCountOfUsersIsRefused(t *testing.T) {
	r := newViewsRig(t, configs.PoolingTransaction, "CREATE TABLE locks (owner int)", "CREATE PROC users AS "+countDesks,
		"CREATE VIEW desks AS SELECT hostname FROM master..sysprocesses", "CREATE PROC as_owner WITH EXECUTE AS OWNER AS "+countDesks)
	counts := []string{countDesks, "EXEC sp_who", "EXEC users", "SELECT * FROM desks"}
	for i := range 3 { // each leaves a backend with its host name
		alone := r.connect(1, func(l *tds.Login7) { l.HostName = fmt.Sprint("desk-", i) })
		if got := queryInt(t, alone, countDesks); got != "1" {
			t.Errorf("the only client counts %s desks", got)
		}
		run(t, alone, "SELECT HOST_NAME()")
		r.leave(alone)
	}
	r.connect(1)
	for _, version := range []tds.Version{tds.V71, tds.V74} {
		c := r.connect(1, func(l *tds.Login7) { l.Version = version })
		for _, text := range counts {
			r.refused(c, text, refusal.SessionList)
		}
		r.refused(c, "DELETE locks", refusal.IncompleteTransaction)
		run(t, c, "IF @@TRANCOUNT > 0 ROLLBACK")
		run(t, c, "BEGIN TRAN DELETE locks")
		r.refused(c, countDesks, refusal.SessionList)
		run(t, c, "ROLLBACK")
		run(t, c, "SELECT spid, hostname FROM master..sysprocesses WHERE blocked <> 0")
		r.refused(c, strings.Repeat(" ", 100_000)+countDesks, refusal.SessionList)
	}
	for _, exempt := range []func(*tds.Login7){asApp("monitor"), asApp("Microsoft SQL Server Management Studio"), asExecuteOnly} {
		c := r.connect(2, exempt)
		for _, text := range counts {
			run(t, c, text)
		}
	}
	limited := r.connect(3, asExecuteOnly)
	if got := queryInt(t, limited, countDesks); got != "1" {
		t.Errorf("a login without VIEW SERVER STATE counts %s sessions of its host, want its own", got)
	}
	r.refused(r.connect(3), "EXEC as_owner", refusal.SessionList)

	const purge = "DELETE locks WHERE owner NOT IN (SELECT spid FROM master..sysprocesses WHERE dbid = DB_ID())"
	r.refused(r.connect(4), purge, refusal.SessionList)
	owner := r.connect(5)
	run(t, owner, "INSERT locks VALUES (@@SPID)")
	run(t, owner, purge)
	r.refused(owner, countDesks, refusal.SessionList)
}

func TestOwnRowIsRightOrRefused(t *testing.T) { nodetest.InVirtualTime(t, testOwnRowIsRightOrRefused) }

func testOwnRowIsRightOrRefused(t *testing.T) {
	r := newViewsRig(t, configs.PoolingTransaction, "CREATE TABLE t (a int)")
	awaitSearch(t, r.node, "app1")
	const ownHost = "SELECT COUNT(*)" + ownProcessRow + " AND hostname = 'desk'"
	all, err := r.connect(1).Query("SELECT *" + ownProcessRow)
	if err != nil || !bytes.Contains(all.Message.Payload, tds.AppendUTF16(nil, "desk")) {
		t.Errorf("SELECT * lacks the client's host name: %v", err)
	}

	tool := r.connect(2, asApp("DBeaver 24"))
	run(t, tool, "BEGIN TRAN DELETE t")
	run(t, tool, "SELECT *"+ownProcessRow)
	run(t, tool, "COMMIT")

	c := r.connect(3)
	run(t, c, "BEGIN TRAN DELETE t")
	r.refused(c, ownHost, refusal.WrongHostName)
	run(t, c, "ROLLBACK")
	next := r.connect(4)
	run(t, next, "BEGIN TRAN DELETE t")
	if queryInt(t, next, ownHost) != "1" {
		t.Error("the application's next client does not get its own host name in advance")
	}
}

func TestSessionPoolingReusesAcrossProcesses(t *testing.T) {
	nodetest.InVirtualTime(t, testSessionPoolingReusesAcrossProcesses)
}

func testSessionPoolingReusesAcrossProcesses(t *testing.T) {
	r := newViewsRig(t, configs.PoolingSession, "CREATE TABLE t (host_id int)", "CREATE PROC p AS SELECT host_id FROM t -- not HOST_ID() or sysprocesses")
	before := r.server.Stats().TotalLogins
	for process := range uint32(4) {
		c := r.connect(100 + process)
		run(t, c, "EXEC p")
		r.leave(c)
	}
	if got := r.server.Stats().TotalLogins - before; got != 1 {
		t.Errorf("four processes needed %d logins", got)
	}

	c := r.connect(200)
	r.refused(c, "SELECT HOST_ID()", refusal.WrongHostName)
	r.leave(c)
	for _, process := range []uint32{200, 201} {
		c := r.connect(process)
		if got := queryInt(t, c, "SELECT CAST(HOST_ID() AS int)"); got != fmt.Sprint(process) {
			t.Errorf("HOST_ID() is %s in process %d", got, process)
		}
		r.leave(c)
	}
}

func TestHostIDInStoredCodeInSessionPooling(t *testing.T) {
	t.Parallel()
	const store = "CREATE PROC p AS INSERT seen VALUES (HOST_ID())"
	for name, tc := range map[string]struct {
		schema []string
		login  []func(*tds.Login7)
	}{
		"procedure": {schema: []string{"CREATE TABLE seen (id int)", store}},
		"default":   {schema: []string{"CREATE TABLE seen (id int DEFAULT HOST_ID(), a int)", "CREATE PROC p AS INSERT seen (a) VALUES (1)"}},
		"encrypted": {schema: []string{"CREATE TABLE seen (id int)", strings.Replace(store, " AS", " WITH ENCRYPTION AS", 1)}},
		"hidden":    {schema: []string{"CREATE TABLE seen (id int)", store}, login: []func(*tds.Login7){asExecuteOnly}},
	} {
		t.Run(name, nodetest.Virtual(func(t *testing.T) {
			r := newViewsRig(t, configs.PoolingSession, tc.schema...)
			before := r.server.Stats().TotalLogins
			for _, process := range []uint32{7, 8, 9, 9} {
				c := r.connect(process, tc.login...)
				run(t, c, "EXEC p")
				r.leave(c)
				if got := nodetest.One[uint32](t, r.direct, "SELECT id FROM seen DELETE seen"); got != process {
					t.Errorf("process %d stored %d", process, got)
				}
			}
			if got := r.server.Stats().TotalLogins - before; got != 3 {
				t.Errorf("three processes needed %d logins", got)
			}
		}))
	}
}

func TestClosedProgramIsGoneInSessionPooling(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		schema []string
		count  string
		from   string // the database of the programs that count
	}{
		"request":   {[]string{"CREATE TABLE t (a int)"}, countDesks, "app1"},
		"master":    {[]string{"CREATE TABLE t (a int)"}, countDesks, "master"},
		"procedure": {[]string{"CREATE PROC users AS " + countDesks}, "EXEC users", "app1"},
	} {
		t.Run(name, nodetest.Virtual(func(t *testing.T) {
			r := newViewsRig(t, configs.PoolingSession, tc.schema...)
			for i := range 4 {
				c := r.connect(1, func(l *tds.Login7) {
					l.HostName = fmt.Sprint("desk-", i)
					if i%2 == 1 {
						l.Database = tc.from
					}
				})
				if i%2 == 1 { // the others send nothing
					if got := queryInt(t, c, tc.count); got != "1" {
						t.Errorf("program %d counts %s programs", i, got)
					}
				}
				r.leave(c)
			}
		}))
	}
}

// A refused count is a skipped read: the transaction's earlier writes can be committed, but no further write runs.
func TestRefusedCountIsASkippedRead(t *testing.T) {
	nodetest.InVirtualTime(t, testRefusedCountIsASkippedRead)
}

func testRefusedCountIsASkippedRead(t *testing.T) {
	r := newViewsRig(t, configs.PoolingTransaction, "CREATE TABLE t (a int)", "CREATE PROC users AS "+countDesks)
	r.connect(1)
	for _, count := range []string{countDesks, "EXEC sp_who", "EXEC users"} {
		c := r.connect(2)
		r.refused(c, count, refusal.SessionList)
		testwait.Pause(t.Context(), 2*time.Second) // until then, it refuses writes in autocommit mode too
		run(t, c, "BEGIN TRAN INSERT t VALUES (1)")
		r.refused(c, count, refusal.SessionList)
		run(t, c, "COMMIT")
		run(t, c, "BEGIN TRAN")
		r.refused(c, count, refusal.SessionList)
		r.refused(c, "INSERT t VALUES (2)", refusal.IncompleteTransaction)
		run(t, c, "ROLLBACK")
		if got := nodetest.One[int](t, r.direct, "SELECT SUM(a) FROM t DELETE t"); got != 1 {
			t.Errorf("%s: the sum is %d, want 1", count, got)
		}
	}
}
