package console_test

import (
	"database/sql"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
)

func fails(t *testing.T, op *sql.Conn, command, want string) {
	t.Helper()
	if _, err := nodetest.QueryRows(t.Context(), op, command); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("%s: %v, want an error with %q", command, err, want)
	}
}

func TestFleetCommands(t *testing.T) {
	t.Parallel()
	f := nodetest.NewFleet(t, 8)
	for _, name := range nodetest.Names(2) {
		c := f.Config(name)
		c.Admin.Users = nodetest.ConsoleConfig().Admin.Users
		f.Start(c)
	}
	f.AwaitGrants()
	first, second := f.Nodes[0], f.Nodes[1]
	op := first.Console(t, configs.RoleAdmin)
	bystander, blocker := second.Conn(t, "app1", "app name", "bystander"), second.Conn(t, "app1", "app name", "blocker")
	spid := nodetest.One[string](t, blocker, "SELECT SESSION_ID()")

	if got := nodetest.Rows(t, op, "SHOW CLIENTS WHERE spid = "+spid); len(got) != 0 {
		t.Errorf("without FLEET: %v", got)
	}
	if got := nodetest.Rows(t, op, "FLEET SHOW CLIENTS WHERE spid = "+spid); len(got) != 1 || got[0]["node"] != "node-2" || got[0]["app"] != "blocker" {
		t.Errorf("with FLEET: %v", got)
	}
	fails(t, first.Console(t, configs.RoleStats), "FLEET KILL WHERE spid = "+spid, "requires the role operator")
	id := nodetest.Rows(t, op, "FLEET SHOW CLIENTS WHERE app = 'blocker'")[0]["client"]
	fails(t, op, "KILL "+id, "use FLEET KILL WHERE node = '...' AND client = "+id)
	fails(t, op, "FLEET KILL 100001", "its own client ids")
	fails(t, op, "FLEET SHOW NOTHING", "unknown command SHOW NOTHING")
	fails(t, op, "FLEET RELOAD WHERE node = 'node-9'", "unknown node node-9")
	if got := nodetest.Rows(t, op, "FLEET KILL WHERE database = 'APP1' AND spid = "+spid); len(got) != 2 || got[0]["clients"] != "0" || got[1]["clients"] != "1" {
		t.Errorf("FLEET KILL: %v", got)
	}
	nodetest.Eventually(t, "the blocker is gone", func() bool { return len(nodetest.Rows(t, op, "FLEET SHOW CLIENTS WHERE app = 'blocker'")) == 0 })
	nodetest.One[int](t, bystander, "SELECT 1")
	if log := second.Log.String(); !strings.Contains(log, `via=node-1 command="KILL WHERE database = 'APP1' AND spid = '`+spid+`'" user=admin`) {
		t.Errorf("the audit log of node-2:\n%s", log)
	}

	paused := func(want string) {
		t.Helper()
		nodetest.Eventually(t, "the buckets are "+want, func() bool {
			got := nodetest.Rows(t, op, "FLEET SHOW BUCKETS")
			return len(got) == 2 && got[0]["status"]+" "+got[1]["status"] == want
		})
	}
	nodetest.Rows(t, op, "FLEET PAUSE bucket-001 0")
	paused("paused paused")
	nodetest.Rows(t, op, "FLEET RESUME WHERE node = 'node-2'")
	paused("paused ok")
	nodetest.Rows(t, op, "FLEET RESUME bucket-001")
	paused("ok ok")

	// Only node-2 has a configuration to reload.
	next := *second.Config
	next.Buckets = []configs.Bucket{next.Buckets[0]}
	next.Buckets[0].MaxConnections = 9
	second.Next = &next
	fails(t, op, "FLEET RELOAD", "Not confirmed by node-1: RELOAD failed, keeping the current configuration: this node has no configuration files. Done on node-2: reloaded")
	nodetest.Eventually(t, "node-1 shows the limit in force", func() bool {
		_, h := first.Health(t)
		return h.Buckets[0].Limit == 8 && h.Buckets[0].LimitInForce == 9
	})
}

func TestListsFilterAndReportTruncation(t *testing.T) {
	t.Parallel()
	const clients = 205 // more clients than fit in a governor's snapshot
	s := nodetest.Server(t, sandbox.Options{})
	other := nodetest.Bucket("bucket-002", s, 1, "app2")
	other.Port = 1
	n := nodetest.Start(t, nodetest.ConsoleConfig(nodetest.Bucket("bucket-001", s, clients, "app1"), other))
	var last *sql.Conn
	for i := range clients {
		last = n.Conn(t, "app1", "app name", fmt.Sprint("tenant\x1b", i), "encrypt", "disable")
	}
	spid := nodetest.One[string](t, last, "SELECT SESSION_ID()")
	op := n.Console(t, configs.RoleOperator)
	for _, command := range []string{
		"SHOW CLIENTS WHERE spid = " + spid, "SHOW BACKENDS WHERE spid = " + spid, "sp_who2 " + spid, `SHOW CLIENTS WHERE app = 'Tenant\x1b204' AND address = '127.0.0.0/8'`,
	} {
		if got := nodetest.Rows(t, op, command); len(got) != 1 || got[0]["app"] != `tenant\x1b204` {
			t.Errorf("%s: %v", command, got)
		}
	}
	for query, want := range map[string]string{"clients&bucket=bucket-001": "5.", "backends": "5.", "backends&n=2": "203.", "sockets&database=app1": "10.", "databases&n=1": "1."} {
		if _, text := n.Get(t, "health", "/debug/actors?format=text&show="+query); !strings.Contains(text, "Rows left out: "+want) {
			t.Errorf("%s ends with %s", query, text[max(len(text)-100, 0):])
		}
	}
	if got := nodetest.Rows(t, op, "SHOW BACKENDS LIMIT 1000"); len(got) != clients {
		t.Errorf("%d backends with LIMIT", len(got))
	}
	fails(t, op, "SHOW USERS WHERE spid = 60", "only by user")
	fails(t, op, "KILL 60", "if that is a SPID")
	fails(t, op, "KILL WHERE spid = 60", "each server has its own SPIDs")
	fails(t, op, "KILL WHERE spid = 60 AND database = 'master'", "each server has its own SPIDs")
	if got := nodetest.Rows(t, op, "KILL WHERE database = 'app2' AND spid = "+spid); got[0]["clients"] != "0" {
		t.Errorf("KILL of the same SPID on another server: %v", got)
	}
	if got := nodetest.Rows(t, op, "KILL WHERE address = '127.0.0.1'"); got[0]["clients"] != fmt.Sprint(clients) {
		t.Errorf("KILL by address: %v", got)
	}
	nodetest.Rows(t, op, "SHOW VERSION") // KILL spared the console session, although it has the same address
}

func TestKilledClientsAreToldWhy(t *testing.T) {
	t.Parallel()
	for _, pooling := range []configs.PoolingMode{configs.PoolingSession, configs.PoolingTransaction} {
		t.Run(string(pooling), func(t *testing.T) {
			s := nodetest.Server(t, sandbox.Options{})
			c := nodetest.ConsoleConfig(nodetest.Bucket("bucket-001", s, 1, "app1"))
			c.Proxy.Pooling = pooling
			n := nodetest.Start(t, c)
			op := n.Console(t, configs.RoleOperator)
			await := func(app, column, want string) {
				t.Helper()
				nodetest.Eventually(t, app+" has "+column+" "+want, func() bool {
					got := nodetest.Rows(t, op, "SHOW CLIENTS WHERE app = "+app)
					return len(got) == 1 && got[0][column] == want
				})
			}

			idle := n.Conn(t, "app1", "app name", "idle")
			nodetest.One[int](t, idle, "CREATE TABLE t (i int) SELECT 1")
			nodetest.One[int](t, idle, "BEGIN TRAN INSERT t VALUES (1) SELECT 1")
			await("idle", "phase", "idle")
			nodetest.Rows(t, op, "KILL WHERE app = 'idle'")
			busy := n.Conn(t, "app1", "app name", "busy")
			if got := nodetest.One[int](t, busy, "SELECT COUNT(*) FROM t"); got != 0 {
				t.Errorf("%d rows of the killed transaction", got)
			}
			if _, err := idle.ExecContext(t.Context(), "COMMIT"); nodetest.SQLError(err) != 50014 {
				t.Errorf("idle in a transaction: %v", err)
			}

			ended := make(chan error, 1)
			go func() {
				_, err := busy.ExecContext(t.Context(), "WAITFOR DELAY '00:10:00'")
				ended <- err
			}()
			nodetest.Eventually(t, "the server runs the request", func() bool {
				for _, row := range nodetest.Rows(t, op, "SHOW STATEMENTS") {
					if strings.HasPrefix(row["statement"], "WAITFOR") && row["running"] == "1" && row["served_ms"] != "0" {
						return true
					}
				}
				return false
			})
			nodetest.Rows(t, op, "KILL WHERE app = 'busy'")
			if err := <-ended; nodetest.SQLError(err) != 50014 {
				t.Errorf("in a request: %v", err)
			}
		})
	}
}

func TestFilterSearchesTheWholeQueue(t *testing.T) {
	t.Parallel()
	const waiters = 103 // more waiters than fit in a governor's snapshot
	c := nodetest.ConsoleConfig(nodetest.Bucket("bucket-001", nodetest.Server(t, sandbox.Options{}), 1, "app1"))
	c.Proxy.QueueTimeout = time.Hour
	n := nodetest.Start(t, c)
	op := n.Console(t, configs.RoleOperator)
	nodetest.Rows(t, op, "PAUSE 0")
	var logins sync.WaitGroup
	for range waiters {
		db := n.Open(t, "app1", "encrypt", "disable", "connection timeout", "0")
		logins.Go(func() { _ = db.PingContext(t.Context()) })
	}
	nodetest.Eventually(t, "the filter finds all, and the plain list reports the rest", func() bool {
		_, text := n.Get(t, "health", "/debug/actors?format=text&show=queue")
		return strings.Contains(text, "Rows left out: 3.") && len(nodetest.Rows(t, op, "SHOW QUEUE WHERE database = 'app1'")) == waiters
	})
	nodetest.Rows(t, op, "DISABLE bucket-001")
	nodetest.Rows(t, op, "KILL WHERE database = 'app1'")
	logins.Wait()
}
