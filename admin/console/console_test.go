package console_test

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	mssql "github.com/microsoft/go-mssqldb"

	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
)

func TestConsoleSaysWhoWaitsAndWhoHolds(t *testing.T) {
	s := nodetest.Server(t, sandbox.Options{})
	n := nodetest.Start(t, nodetest.ConsoleConfig(nodetest.Bucket("bucket-001", s, 1, "app1")))
	op := n.Console(t, configs.RoleStats)
	holder := n.Conn(t, "app1", "app name", "holder")
	nodetest.One[int](t, holder, "SELECT 1")
	nodetest.Eventually(t, "the node has finished the request", func() bool { // the client has the response first
		return nodetest.Rows(t, op, "SHOW BACKENDS")[0]["phase"] == "idle"
	})
	waits := make(chan error, 1)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	go func() { waits <- n.Open(t, "app1", "app name", "waiter").PingContext(ctx) }()
	var queue []map[string]string
	nodetest.Eventually(t, "one waits", func() bool {
		queue = nodetest.Rows(t, op, "SHOW QUEUE")
		return len(queue) == 1
	})
	if q := queue[0]; q["bucket"] != "bucket-001" || q["position"] != "1" || q["of"] != "1" || q["app"] != "waiter" || q["user"] != nodetest.User || q["why"] != "all 1 connections are in use" {
		t.Errorf("queue: %v", q)
	}
	backends := nodetest.Rows(t, op, "show backends [BUCKET-001];")
	if len(backends) != 1 || backends[0]["app"] != "holder" || backends[0]["state"] != "in use" || backends[0]["spid"] == "" || backends[0]["phase"] != "idle" {
		t.Errorf("backends: %v", backends)
	}
	clients := nodetest.Rows(t, op, "SHOW CLIENTS")
	if len(clients) != 3 || clients[0]["app"] != "waiter" || clients[0]["waits_for"] != "backend" || clients[0]["position"] != "1" || clients[0]["why"] != queue[0]["why"] {
		t.Errorf("clients: %v", clients)
	}
	b := nodetest.Rows(t, op, "SHOW BUCKETS")[0]
	for name, want := range map[string]string{"bucket": "bucket-001", "status": "ok", "held": "1", "in_use": "1", "idle": "0", "open": "1", "waiting": "1", "limit": "1", "fleet_open": "1"} {
		if b[name] != want {
			t.Errorf("%s of the bucket is %s, want %s", name, b[name], want)
		}
	}
	if nodes := nodetest.Rows(t, op, "SHOW NODES"); len(nodes) != 1 || nodes[0]["node"] != "node-1" || nodes[0]["state"] != "alone" {
		t.Errorf("nodes: %v", nodes)
	}
	cancel()
	if err := <-waits; err == nil {
		t.Error("who was cancelled was served")
	}
	nodetest.Eventually(t, "nobody waits", func() bool { return len(nodetest.Rows(t, op, "SHOW QUEUE bucket-001")) == 0 })
	if s.Stats().TotalLogins != 1 {
		t.Errorf("%d logins at the server", s.Stats().TotalLogins)
	}
	if n.Clients() > 2 {
		t.Errorf("the console counts as a client: %d", n.Clients())
	}
}

// The console and HTTP return the same rows.
func TestConsoleAndHTTPAgree(t *testing.T) {
	s := nodetest.Server(t, sandbox.Options{})
	n := nodetest.Start(t, nodetest.ConsoleConfig(nodetest.Bucket("bucket-001", s, 2, "app1")))
	db := n.Open(t, "app1")
	nodetest.One[int](t, db, "SELECT 1")
	_ = db.Close() // leaves an idle backend for SHOW POOLS
	nodetest.Eventually(t, "one is idle", func() bool {
		v, _ := n.Metric(t, `proxy_connections_idle{bucket_id="bucket-001"}`)
		return v == 1
	})
	op := n.Console(t, configs.RoleStats)
	for name := range n.Status().Tables {
		got := nodetest.Rows(t, op, "SHOW "+name)
		_, body := n.Get(t, "health", "/debug/actors?show="+name)
		var want []map[string]any
		if err := json.Unmarshal([]byte(body), &want); err != nil {
			t.Fatalf("%s: %v in %s", name, err, body)
		}
		if len(got) != len(want) || len(got) == 0 && (name == "buckets" || name == "pools") {
			t.Errorf("%s: %d rows by TDS, %d by HTTP", name, len(got), len(want))
			continue
		}
		for i := range got {
			for k, v := range want[i] {
				if strings.HasSuffix(k, "_ms") || k == "items" || k == "uptime_s" || k == "heard_ms_ago" || k == "requests" || k == "phase" || k == "requests_s" || k == "waits_for" {
					continue // these rows change between the two requests
				}
				if fmt.Sprint(status.Text(v)) != got[i][k] {
					t.Errorf("%s: row %d has %s=%q by TDS, %v by HTTP", name, i, k, got[i][k], v)
				}
			}
		}
	}
}

func TestConsoleLogins(t *testing.T) {
	s := nodetest.Server(t, sandbox.Options{})
	n := nodetest.Start(t, nodetest.ConsoleConfig(nodetest.Bucket("bucket-001", s, 2, "app1")))
	for _, l := range [][2]string{{configs.RoleAdmin, "wrong"}, {"nobody", nodetest.Password}, {nodetest.User, nodetest.Password}, {configs.RoleAdmin, ""}} {
		err := n.Open(t, "sluice", "user", l[0], "password", l[1]).PingContext(t.Context())
		var e mssql.Error
		if !errors.As(err, &e) || e.All[0].Number != 18456 {
			t.Errorf("login of %s: %v", l[0], err)
		}
	}
	// Console logins are not valid on the servers.
	if err := n.Open(t, "app1", "user", configs.RoleAdmin).PingContext(t.Context()); err == nil {
		t.Error("a login of the console was taken for a bucket")
	}
	now := nodetest.Config(n.Config.Buckets...)
	op := n.Console(t, configs.RoleStats)
	n.ReloadWith(t, now)
	if err := n.Open(t, "sluice", "user", configs.RoleStats).PingContext(t.Context()); nodetest.SQLError(err) != 18456 || strings.Contains(err.Error(), "Sluice") {
		t.Errorf("without users the login goes to the only bucket, not: %v", err)
	}
	nodetest.Rows(t, op, "SHOW VERSION") // existing console sessions stay connected
}

func TestConsoleRoles(t *testing.T) {
	roles := []string{configs.RoleStats, configs.RoleOperator, configs.RoleAdmin}
	s := nodetest.Server(t, sandbox.Options{})
	n := nodetest.Start(t, nodetest.ConsoleConfig(nodetest.Bucket("bucket-001", s, 2, "app1")))
	allowed := map[string]string{"SHOW HELP": configs.RoleStats, "RESUME bucket-001": configs.RoleOperator, "KILL 0": configs.RoleOperator, "RELOAD": configs.RoleAdmin}
	for rank, role := range roles {
		op := n.Console(t, role)
		for command, needed := range allowed {
			_, err := nodetest.QueryRows(t.Context(), op, command)
			if denied := nodetest.SQLError(err) == 50019; denied != (rank < slices.Index(roles, needed)) {
				t.Errorf("%s by %s: %v", command, role, err)
			}
		}
	}
	op := n.Console(t, configs.RoleStats)
	for command, want := range map[string]string{
		"FLY":            "unknown command FLY",
		"SHOW":           "SHOW requires",
		"SHOW ME":        "unknown command SHOW ME",
		"SHOW QUEUE b9":  "unknown bucket b9",
		"SHOW LISTS a b": "SHOW requires",
	} {
		if _, err := nodetest.QueryRows(t.Context(), op, command); nodetest.SQLError(err) != 50020 || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), "node-1") {
			t.Errorf("%s: %v", command, err)
		}
	}
	op = n.Console(t, configs.RoleAdmin)
	for command, want := range map[string]string{
		"PAUSE b9": "unknown bucket b9", "PAUSE bucket-001 x": "not a number of seconds", "PAUSE 700": "not a number of seconds", "PAUSE 5 6": "unknown bucket 5", "RESUME 5": "unknown bucket 5",
		"DISABLE": "requires a bucket", "ENABLE b9": "unknown bucket b9", "WAIT_CLOSE b9": "unknown bucket b9", "SHUTDOWN WITH NOWAIT": "unexpected text", "SHUTDOWN NOW": "always waits for clients",
		"SET queue_timeout = 5": "proxy.queue_timeout is", "SET proxy.listen_port TO 1": "run sluice upgrade", "SET default_pool_size = 20": "default_pool_size is not a known setting",
		"KILL": "requires a client id", "KILL bob": "unknown client bob", "KILL 99998 99999": "unknown client 99998, 99999", "RELOAD": "no configuration files", "DRAIN now": "unexpected text",
	} {
		if _, err := nodetest.QueryRows(t.Context(), op, command); nodetest.SQLError(err) != 50020 || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", command, err)
		}
	}
}

func TestConsolePause(t *testing.T) {
	t.Parallel()
	for _, pooling := range []configs.PoolingMode{configs.PoolingSession, configs.PoolingTransaction} {
		t.Run(string(pooling), func(t *testing.T) {
			t.Parallel()
			s := nodetest.Server(t, sandbox.Options{})
			c := nodetest.ConsoleConfig(nodetest.Bucket("bucket-001", s, 3, "app1"))
			c.Proxy.Pooling, c.Pool.IdentityHold, c.Proxy.QueueTimeout = pooling, 0, time.Hour
			n := nodetest.Start(t, c)
			op := n.Console(t, configs.RoleOperator)
			db := n.Open(t, "app1")
			tx := nodetest.BeginHolding(t, db)
			got := nodetest.Rows(t, op, "PAUSE bucket-001 0")[0]
			if got["paused"] != "true" || got["open"] != "1" || !strings.Contains(got["result"], "1 backends are still in use") {
				t.Errorf("with a transaction open: %v", got)
			}
			_, body := n.Get(t, "health", "/health")
			if v, _ := n.Metric(t, `proxy_bucket_paused{bucket_id="bucket-001"}`); v != 1 || !strings.Contains(body, `"status": "paused"`) {
				t.Errorf("metric %v, health %s", v, body)
			}
			// The open transaction continues. Another client waits, and then gets an error.
			nodetest.One[int](t, tx, "SELECT 2")
			impatient := *c
			impatient.Proxy.QueueTimeout = time.Second
			n.ReloadWith(t, &impatient)
			err := n.Open(t, "app1", "app name", "other").PingContext(t.Context())
			n.ReloadWith(t, c)
			if nodetest.SQLError(err) != 50018 || !strings.Contains(err.Error(), "bucket-001") || !strings.Contains(err.Error(), "node-1") || !strings.Contains(err.Error(), "waited 1") {
				t.Errorf("another client: %v", err)
			}
			if err := tx.Commit(); err != nil {
				t.Error(err)
			}
			if pooling == configs.PoolingSession {
				_ = db.Close()
			}
			if got := nodetest.Rows(t, op, "PAUSE bucket-001")[0]; got["open"] != "0" || got["result"] != "paused: no backend is open" {
				t.Errorf("after the transaction: %v", got)
			}
			nodetest.Eventually(t, "the server has no session", func() bool { return s.Sessions() == 0 })
			served, again := make(chan error, 1), n.Open(t, "app1")
			go func() { served <- again.PingContext(t.Context()) }()
			nodetest.Eventually(t, "one waits", func() bool { return nodetest.Rows(t, op, "SHOW BUCKETS")[0]["waiting"] == "1" })
			if q := nodetest.Rows(t, op, "SHOW QUEUE"); len(q) != 1 || q[0]["why"] != "the bucket is paused" {
				t.Errorf("queue: %v", q)
			}
			if p := nodetest.Rows(t, op, "SHOW POOLING"); len(p) != 1 || !strings.HasSuffix(p[0]["why"], "the bucket is paused") || p[0]["what_helps"] != "RESUME 'bucket-001'" {
				t.Errorf("SHOW POOLING: %v", p)
			}
			if got := nodetest.Rows(t, op, "RESUME bucket-001")[0]; got["paused"] != "false" {
				t.Errorf("resumed: %v", got)
			}
			if err := <-served; err != nil {
				t.Error("after RESUME:", err)
			}
		})
	}
}

func TestConsoleKillsReloadsAndDrains(t *testing.T) {
	s := nodetest.Server(t, sandbox.Options{})
	n := nodetest.Start(t, nodetest.ConsoleConfig(nodetest.Bucket("bucket-001", s, 3, "app1")))
	n.Next = nodetest.ConsoleConfig(nodetest.Bucket("bucket-001", s, 7, "app1"))
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		select {
		case <-n.Stopping():
			n.End(func() { n.Drain() })
		case <-t.Context().Done():
		}
	}()
	op := n.Console(t, configs.RoleAdmin)
	victim := n.Conn(t, "app1", "app name", "victim")
	nodetest.One[int](t, victim, "SELECT 1")
	id := ""
	for _, row := range nodetest.Rows(t, op, "SHOW CLIENTS bucket-001") {
		if row["app"] == "victim" {
			id = row["client"]
		}
	}
	nodetest.Rows(t, op, "KILL "+id)
	nodetest.Eventually(t, "the client is gone", func() bool { return victim.PingContext(context.WithoutCancel(t.Context())) != nil })
	nodetest.Rows(t, op, "RELOAD")
	nodetest.Eventually(t, "the limit has changed", func() bool { return nodetest.Rows(t, op, "SHOW BUCKETS")[0]["limit"] == "7" })
	// With a transaction open the drain takes a while, and the console works.
	busy := n.Conn(t, "app1")
	tx := nodetest.Begin(t, busy)
	nodetest.One[int](t, tx, "SELECT 1")
	nodetest.Rows(t, op, "DRAIN")
	nodetest.Eventually(t, "it drains", func() bool { return nodetest.Rows(t, op, "SHOW VERSION")[0]["draining"] == "true" })
	if err := tx.Commit(); err != nil {
		t.Error(err)
	}
	<-ended
	text := n.Log.String()
	for _, want := range []string{`command="KILL ` + id + `" user=admin`, `command=RELOAD user=admin`, "command=DRAIN user=admin", "reason=killed", "app=victim"} {
		if !strings.Contains(text, want) {
			t.Errorf("%s is not in the log:\n%s", want, text)
		}
	}
}

// The console tolerates the statements that tools send automatically, and needs no server.
func TestConsoleWithoutAServer(t *testing.T) {
	s := nodetest.Server(t, sandbox.Options{})
	b := nodetest.Bucket("bucket-001", s, 1, "app1")
	b.Port = 1 // nothing listens on this port
	n := nodetest.Start(t, nodetest.ConsoleConfig(b))
	op := n.Console(t, configs.RoleStats)
	if got := nodetest.One[string](t, op, "SELECT @@VERSION"); !strings.HasPrefix(got, "Microsoft SQL Server compatible console of Sluice") {
		t.Errorf("@@VERSION is %q", got)
	}
	if got := nodetest.One[string](t, op, "SELECT CAST(SERVERPROPERTY('productversion') AS nvarchar(128))"); got != "16.0.1000.0" {
		t.Errorf("version %q", got)
	}
	for _, text := range []string{
		"set ansi_nulls on\nset ansi_padding on\n", "SET TEXTSIZE 64512", "use sluice", "select name from sys.databases where name = N'a, b'",
		"", "-- nothing\n", "/* nothing", "BEGIN TRAN", "IF @@TRANCOUNT > 0 COMMIT TRAN", "EXEC sp_who",
	} {
		if _, err := op.ExecContext(t.Context(), text); err != nil {
			t.Errorf("%q: %v", text, err)
		}
	}
	if got := nodetest.Rows(t, op, "SET NOCOUNT ON SHOW VERSION"); len(got) != 1 || got[0]["node"] != "node-1" {
		t.Errorf("behind SET: %v", got)
	}
	// Commands also work as an RPC with parameters, as a prepared statement, and in a transaction.
	rows, err := op.QueryContext(t.Context(), "SHOW BUCKETS", sql.Named("p1", 1))
	if err != nil || !rows.Next() {
		t.Errorf("with parameters: %v", err)
	} else {
		_ = rows.Close()
	}
	st, err := op.PrepareContext(t.Context(), "SHOW VERSION")
	if err != nil {
		t.Fatal(err)
	}
	for range 2 {
		rows, err := st.QueryContext(t.Context())
		if err != nil || !rows.Next() {
			t.Fatalf("prepared: %v", err)
		}
		_ = rows.Close()
	}
	tx := nodetest.Begin(t, op)
	nodetest.One[string](t, tx, "SELECT @@SERVERNAME")
	if err := tx.Commit(); err != nil {
		t.Error(err)
	}
}
