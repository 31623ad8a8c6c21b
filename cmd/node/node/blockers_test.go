package node_test

import (
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"sluice.internal/sluice.git/admin/fleetsummary"
	"sluice.internal/sluice.git/analysis/inspect/blocking"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/sandbox"
)

// editRecord locks a record. The emulator has no row locks, so an application lock stands for one.
func editRecord(id int) string {
	return fmt.Sprintf("BEGIN TRAN EXEC sp_getapplock 'record %d', 'Exclusive', 'Transaction' ", id)
}

// stallRig is a node with five connections for clients, one of which has an open edit that blocks nobody.
type stallRig struct {
	*nodetest.Node
	server            *sandbox.Server
	innocent, culprit *sql.Conn
	others            []*sql.Conn
}

func startStallRig(t *testing.T, timeout time.Duration) *stallRig {
	r := &stallRig{server: nodetest.Server(t, sandbox.Options{SchemaLocks: true})}
	c := inspectingConfig(r.server, 6, true)
	c.Proxy.QueueTimeout = time.Hour
	c.Proxy.IdleBlockerTimeout = timeout
	r.Node = nodetest.Start(t, c)
	r.innocent, r.culprit = r.Conn(t, "app1", "workstation id", "innocent"), r.Conn(t, "app1", "workstation id", "culprit")
	for range 6 {
		r.others = append(r.others, r.Conn(t, "app1"))
	}
	executeAll(t, r.innocent, "CREATE TABLE t (n int)", "CREATE PROCEDURE p AS SELECT 1", editRecord(2))
	return r
}

// startAll sends a batch on each connection. It must succeed, unless the test ends first.
func startAll(t *testing.T, conns []*sql.Conn, batch string) (wait func()) {
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	for _, c := range conns {
		running.Go(func() {
			if _, err := c.ExecContext(t.Context(), batch); err != nil && t.Context().Err() == nil {
				t.Errorf("%s: %v", batch, err)
			}
		})
	}
	return func() { testwait.Returns(t, "the stall ends", running.Wait) }
}

// awaitHolder returns the first holder in the status of a fleet, once it satisfies a condition.
func awaitHolder(t *testing.T, n *nodetest.Node, ok func(fleetsummary.Holder) bool) fleetsummary.Holder {
	t.Helper()
	var s fleetsummary.Snapshot
	nodetest.Eventually(t, "status has the expected holder", func() bool {
		testwait.Pause(t.Context(), 200*time.Millisecond)
		_, body := n.Get(t, "health", "/debug/status")
		lines := strings.Split(strings.TrimSpace(body), "\n")
		s = fleetsummary.Snapshot{}
		return json.Unmarshal([]byte(lines[len(lines)-1]), &s) == nil && len(s.Holders) > 0 && ok(s.Holders[0])
	})
	return s.Holders[0]
}

func hasKillCommand(h fleetsummary.Holder) bool { return h.KillCommand != "" }

func (r *stallRig) kill(t *testing.T, h fleetsummary.Holder) (clients string) {
	return nodetest.Rows(t, r.Console(t, configs.RoleOperator), h.KillCommand)[0]["clients"]
}

func TestHeadBlockerIsNamed(t *testing.T) {
	nodetest.InVirtualTime(t, func(t *testing.T) {
		r := startStallRig(t, 0)
		executeAll(t, r.culprit, "BEGIN TRAN INSERT t VALUES (100)")
		wait := startAll(t, r.others, "INSERT t VALUES (1)")
		testwait.Pause(t.Context(), 20*time.Second)
		h := awaitHolder(t, r.Node, hasKillCommand)
		if h.Host != "culprit" || !h.Confirmed || !h.LikelyBlocker || h.BlockedRequests != 3 || h.InactiveMS < 18_000 || !strings.Contains(h.Remedy, "idle_blocker_timeout could") {
			t.Errorf("%+v", h)
		}
		if v, _ := r.Metric(t, `proxy_blocked_connections{bucket_id="bucket-001"}`); v != 3 {
			t.Errorf("proxy_blocked_connections is %v", v)
		}
		if lines := strings.Count(r.Log.String(), "clients wait behind a head blocker"); lines != 1 {
			t.Errorf("the log has %d lines about the blocker", lines)
		}
		if rows := fmt.Sprint(nodetest.Rows(t, r.Console(t, configs.RoleStats), "SHOW POOLING")); strings.Contains(rows, "pool_deadlock") {
			t.Errorf("a shared login is taken for a pool deadlock: %s", rows)
		}
		if first, second := r.kill(t, h), r.kill(t, h); first != "1" || second != "0" {
			t.Errorf("killed %s, and then %s", first, second)
		}
		wait()
		if err := execute(t, r.culprit, "COMMIT"); nodetest.SQLError(err) != int32(refusal.Killed) {
			t.Errorf("the blocker's commit: %v", err)
		}
		if sum := nodetest.One[int](t, r.innocent, "COMMIT SELECT SUM(n) FROM t"); sum != len(r.others) {
			t.Errorf("stored %d", sum)
		}
	})
}

func TestLateKillMissesTheNextTransaction(t *testing.T) {
	nodetest.InVirtualTime(t, func(t *testing.T) {
		r := startStallRig(t, 0)
		executeAll(t, r.culprit, editRecord(1))
		wait := startAll(t, r.others, editRecord(1)+"COMMIT")
		h := awaitHolder(t, r.Node, hasKillCommand)
		executeAll(t, r.culprit, "COMMIT "+editRecord(3))
		wait()
		missed := nodetest.Rows(t, r.Console(t, configs.RoleOperator), h.KillCommand)[0]
		if missed["clients"] != "0" || !strings.Contains(missed["result"], "keeps sending requests") {
			t.Errorf("the late command returns %v", missed)
		}
		for _, bad := range []string{"KILL BLOCKER", "KILL BLOCKER 51", "KILL BLOCKER '1-0'", "KILL BLOCKER '1-2' WHERE user = 'sa'", "FLEET KILL BLOCKER '1-2'"} {
			if _, err := nodetest.QueryRows(t.Context(), r.Console(t, configs.RoleOperator), bad); !strings.Contains(fmt.Sprint(err), "copy the whole command") {
				t.Errorf("%s: %v", bad, err)
			}
		}
		executeAll(t, r.culprit, "COMMIT")
	})
}

func TestKillEndsABlockerThatDoesNotRead(t *testing.T) {
	t.Parallel()
	r := startStallRig(t, 0)
	executeAll(t, r.culprit, editRecord(1))
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	if _, err := r.culprit.QueryContext(ctx, "DECLARE @i int = 0 WHILE @i < 100000 BEGIN SELECT REPLICATE('x', 8000) SET @i += 1 END"); err != nil {
		t.Fatal(err)
	}
	wait := startAll(t, r.others, editRecord(1)+"COMMIT")
	awaitHolder(t, r.Node, func(h fleetsummary.Holder) bool { return h.UnreadMS > 0 && hasKillCommand(h) && r.kill(t, h) == "1" })
	wait()
}

func TestIdleBlockerTimeout(t *testing.T) {
	nodetest.InVirtualTime(t, func(t *testing.T) {
		const timeout = 10 * time.Second
		r := startStallRig(t, timeout)
		executeAll(t, r.culprit, editRecord(1))
		startAll(t, r.others[:3], editRecord(1)+"COMMIT")
		testwait.Pause(t.Context(), 3*timeout) // the pool is full, but nobody waits for a connection
		began := time.Now()
		startAll(t, r.others[3:], "SELECT COUNT(*) FROM t")()
		if took := time.Since(began); took < timeout || took > timeout+blocking.MaxAge {
			t.Errorf("the stall lasted %v of virtual time", took)
		}
		testwait.Pause(t.Context(), 3*timeout)
		if err := execute(t, r.culprit, "COMMIT"); nodetest.SQLError(err) != int32(refusal.IdleBlockerTimeout) {
			t.Errorf("the blocker's commit: %v", err)
		}
		executeAll(t, r.innocent, "COMMIT")
		if v, _ := r.Metric(t, `proxy_idle_blocker_timeouts_total{bucket_id="bucket-001"}`); v != 1 || !strings.Contains(r.Log.String(), "after idle_blocker_timeout") {
			t.Errorf("the timeout was counted %v times, or not logged", v)
		}
	})
}

// Seven open edits leave four of twelve connections, so neither of two blockers can reach a quarter.
func TestIdleBlockerTimeoutEndsOneOfTwoBlockers(t *testing.T) {
	nodetest.InVirtualTime(t, func(t *testing.T) {
		const timeout = 10 * time.Second
		c := inspectingConfig(nodetest.Server(t, sandbox.Options{}), 12, true)
		c.Proxy.QueueTimeout = time.Hour
		c.Proxy.IdleBlockerTimeout = timeout
		n := nodetest.Start(t, c)
		var conns []*sql.Conn
		for range 12 {
			conns = append(conns, n.Conn(t, "app1"))
		}
		edits, waiters, reader := conns[:7], conns[7:11], conns[11:]
		for i, edit := range edits {
			executeAll(t, edit, editRecord(i))
			testwait.Pause(t.Context(), time.Second)
		}
		startAll(t, waiters[:2], editRecord(2)+"COMMIT")
		startAll(t, waiters[2:], editRecord(4)+"COMMIT")
		testwait.Pause(t.Context(), time.Second)
		served := startAll(t, reader, "SELECT 1")
		awaitHolder(t, n, func(h fleetsummary.Holder) bool {
			return strings.Contains(h.Remedy, "idle_blocker_timeout does that after")
		})
		if _, status := n.Get(t, "health", "/debug/status"); !strings.Contains(status, "blocks 2 of 12 connections") {
			t.Errorf("status has no problem for the stall: %s", status)
		}
		served()
		testwait.Pause(t.Context(), 3*timeout)
		for i, edit := range edits {
			if err := execute(t, edit, "COMMIT"); (nodetest.SQLError(err) == int32(refusal.IdleBlockerTimeout)) != (i == 2) {
				t.Errorf("the commit of edit %d: %v", i, err)
			}
		}
	})
}

// The only running request is blocked, but the pool has room, and ending the blocker would not help the waiter.
func TestIdleBlockerTimeoutIgnoresWaitsForOwnLimits(t *testing.T) {
	t.Parallel()
	for name, limit := range map[string]func(*configs.Config){
		"tenant": func(c *configs.Config) {
			c.Fairness.Tenant = "user"
			c.Fairness.Tenants = []configs.TenantRule{{Tenant: "reports", Weight: 1, MaxConnections: new(1)}}
		},
		"user": func(c *configs.Config) { c.Users = []configs.UserRule{{User: "reports", MaxConnections: 1}} },
	} {
		t.Run(name, nodetest.Virtual(func(t *testing.T) {
			login := sandbox.Login{Password: nodetest.Password}
			c := inspectingConfig(nodetest.Server(t, sandbox.Options{Logins: map[string]sandbox.Login{nodetest.User: login, "reports": login}}), 50, true)
			c.Proxy.QueueTimeout = time.Hour
			c.Proxy.IdleBlockerTimeout = 3 * time.Second
			limit(c)
			n := nodetest.Start(t, c)
			editor, blocked := n.Conn(t, "app1"), n.Conn(t, "app1")
			holder, waiter := n.Conn(t, "app1", "user", "reports"), n.Conn(t, "app1", "user", "reports")
			executeAll(t, editor, editRecord(1))
			executeAll(t, holder, editRecord(2))
			wait := startAll(t, []*sql.Conn{blocked, waiter}, editRecord(1)+"COMMIT")
			testwait.Pause(t.Context(), 20*time.Second)
			if rows := fmt.Sprint(nodetest.Rows(t, n.Console(t, configs.RoleAdmin), "SHOW BLOCKERS")); !strings.Contains(rows, "only for their tenant's or user's limit") {
				t.Errorf("SHOW BLOCKERS returns %s", rows)
			}
			executeAll(t, editor, "COMMIT")
			executeAll(t, holder, "COMMIT")
			wait()
		}))
	}
}

func TestStallsThatEndNobody(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		culprit, dba, others string
		want                 func(fleetsummary.Holder) bool
	}{
		"a session outside": {editRecord(3), editRecord(1), editRecord(1), func(h fleetsummary.Holder) bool {
			return h.Finding == blocking.Outside && h.Host == "dba pc" && h.InTransaction && h.InactiveMS > 0
		}},
		"slow requests": {editRecord(1), "SELECT 1", "WAITFOR DELAY '01:00:00'", func(h fleetsummary.Holder) bool {
			return !h.LikelyBlocker && strings.Contains(h.Remedy, "idle clients: 2; by running requests: 3")
		}},
		"a schema change": {editRecord(1) + "EXEC ('ALTER PROCEDURE p AS SELECT 2')", "ALTER PROCEDURE p AS SELECT 3", editRecord(1), func(h fleetsummary.Holder) bool {
			return h.Host == "culprit" && strings.Contains(h.SchemaChange, "dba pc")
		}},
	} {
		t.Run(name, nodetest.Virtual(func(t *testing.T) {
			r := startStallRig(t, time.Second)
			executeAll(t, r.culprit, tc.culprit)
			startAll(t, []*sql.Conn{nodetest.Conn(t, nodetest.DSN(r.server.Addr(), "app1", "workstation id", "dba\tpc"))}, tc.dba)
			testwait.Pause(t.Context(), time.Second)
			startAll(t, r.others, tc.others)
			testwait.Pause(t.Context(), 20*time.Second)
			if h := awaitHolder(t, r.Node, func(fleetsummary.Holder) bool { return true }); !tc.want(h) || hasKillCommand(h) {
				t.Errorf("%+v", h)
			}
			executeAll(t, r.innocent, "COMMIT")
			executeAll(t, r.culprit, "COMMIT")
		}))
	}
}

// One of 25 open edits blocks a fleet of three. Its own node has neither a queue nor a blocked request.
func TestFleetEndsOnlyTheBlocker(t *testing.T) {
	t.Parallel()
	f := nodetest.NewFleet(t, 50)
	for _, name := range nodetest.Names(3) {
		c := f.Config(name)
		c.Proxy.Pooling, c.Proxy.QueueTimeout = configs.PoolingTransaction, 3*time.Minute
		c.Pool.InspectTransactions, c.Buckets[0].IgnoresErrors = true, true
		c.Buckets[0].Username, c.Buckets[0].Password = nodetest.User, nodetest.Password
		f.Start(c)
	}
	f.AwaitGrants()
	const culprit = 12
	var editors, others []*sql.Conn
	for i := range 25 {
		editors = append(editors, f.Nodes[i%3].Conn(t, "app1", "workstation id", fmt.Sprint("pc", i)))
		executeAll(t, editors[i], editRecord(i))
	}
	for i := range 40 {
		others = append(others, f.Nodes[1+i%2].Conn(t, "app1"))
	}
	wait := startAll(t, others, editRecord(culprit)+"COMMIT")
	if h := awaitHolder(t, f.Nodes[1], hasKillCommand); h.Host != fmt.Sprint("pc", culprit) || h.Node != nodetest.Names(3)[0] {
		t.Errorf("%+v", h)
	}
	for _, n := range f.Nodes {
		c := *n.Config
		c.Proxy.IdleBlockerTimeout = time.Second
		n.ReloadWith(t, &c)
	}
	wait()
	for i, editor := range editors {
		if err := execute(t, editor, "COMMIT"); (err != nil) != (i == culprit) {
			t.Errorf("the commit of editor %d: %v", i, err)
		}
	}
	f.CheckPeak(f.Limit)
}
