package node_test

import (
	"context"
	"database/sql"
	"strconv"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/admin/fleetsummary"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/sandbox"
)

const (
	createAccounts = "CREATE TABLE accounts (id int PRIMARY KEY, n int) INSERT accounts VALUES (1, 1), (2, 2)"
	lockAccount    = "BEGIN TRAN SELECT n FROM accounts WITH (XLOCK) WHERE id = 1"
	readLocked     = "SELECT n FROM accounts WHERE id = 1"
	readUnlocked   = "SELECT n FROM accounts WHERE id = 2"
)

func connectMany(t *testing.T, n *nodetest.Node, count int) (conns []*sql.Conn) {
	for range count {
		conns = append(conns, n.Conn(t, "app1", "connection timeout", "300")) // the driver applies it to every read
	}
	return conns
}

func TestSetAsideRequestsShowTheirBlocker(t *testing.T) {
	nodetest.InVirtualTime(t, func(t *testing.T) {
		c := inspectingConfig(nodetest.Server(t, sandbox.Options{RowLocks: true}), 8, true)
		n := nodetest.Start(t, c)
		culprit, other, waiters := n.Conn(t, "app1", "workstation id", "culprit"), n.Conn(t, "app1"), connectMany(t, n, 12)
		expectMetrics := func(want map[string]float64) {
			t.Helper()
			for name, value := range want {
				if got, _ := n.Metric(t, name+`{bucket_id="bucket-001"}`); got != value {
					t.Errorf("%s is %v, want %v", name, got, value)
				}
			}
		}
		executeAll(t, culprit, createAccounts, lockAccount)
		startAll(t, waiters[:3], readLocked)
		testwait.Pause(t.Context(), 2*time.Second)
		expectMetrics(map[string]float64{"proxy_set_aside_total": 0}) // the pool has room

		wait := startAll(t, waiters[3:], readLocked)
		testwait.Pause(t.Context(), 4*time.Second)
		executeAll(t, other, readUnlocked)
		expectMetrics(map[string]float64{"proxy_set_aside_requests": 11, "proxy_set_aside_total": 11, "proxy_blocked_connections": 12, "proxy_queue_length": 0})
		h := awaitHolder(t, n, hasKillCommand)
		if h.Host != "culprit" || h.BlockedRequests != 12 || h.BlockedConnections != 1 || h.SetAside != 11 {
			t.Errorf("%+v", h)
		}
		if _, status := n.Get(t, "health", "/debug/status"); !strings.Contains(status, "blocks 1 of 8 connections, and 11 requests set aside") {
			t.Errorf("status has no problem for the blocker: %s", status)
		}
		queue := nodetest.Rows(t, n.Console(t, configs.RoleStats), "SHOW QUEUE")
		if len(queue) != 11 || queue[0]["wait_type"] != "lock" {
			t.Errorf("SHOW QUEUE returns %v", queue)
		}

		c.Proxy.IdleBlockerTimeout = time.Second
		n.ReloadWith(t, c)
		wait()
		testwait.Pause(t.Context(), 2*time.Second)
		if err := execute(t, culprit, "COMMIT"); nodetest.SQLError(err) != int32(refusal.IdleBlockerTimeout) {
			t.Errorf("the blocker's commit: %v", err)
		}
		expectMetrics(map[string]float64{"proxy_set_aside_requests": 0, "proxy_blocked_connections": 0})
	})
}

// startLockQueue returns a node with 6 connections, which has set aside 9 of 10 blocked requests.
func startLockQueue(t *testing.T) (n *nodetest.Node, c *configs.Config, others []*sql.Conn, finish func()) {
	c = inspectingConfig(nodetest.Server(t, sandbox.Options{RowLocks: true}), 6, true)
	n = nodetest.Start(t, c)
	culprit, waiters, others := n.Conn(t, "app1"), connectMany(t, n, 10), connectMany(t, n, 2)
	executeAll(t, culprit, createAccounts, lockAccount)
	wait := startAll(t, waiters, readLocked)
	testwait.Pause(t.Context(), 5*time.Second)
	expectSetAside(t, n, 9)
	return n, c, others, func() {
		executeAll(t, culprit, "COMMIT")
		wait()
	}
}

func expectSetAside(t *testing.T, n *nodetest.Node, want int64) {
	t.Helper()
	if got := n.Status().Buckets()[0].Sessions.SetAside(); got != want {
		t.Errorf("%d requests are set aside, want %d", got, want)
	}
}

func TestLargerPoolStopsSettingAside(t *testing.T) {
	nodetest.InVirtualTime(t, func(t *testing.T) {
		n, c, others, finish := startLockQueue(t)
		startAll(t, others[:1], readLocked)
		testwait.Pause(t.Context(), time.Second)
		expectSetAside(t, n, 10) // the pool has room only thanks to the others

		c.Buckets[0].MaxConnections = 100
		n.ReloadWith(t, c)
		startAll(t, others[1:], readLocked)
		testwait.Pause(t.Context(), time.Second)
		expectSetAside(t, n, 10)
		testwait.Pause(t.Context(), time.Minute) // each request is repeated once
		expectSetAside(t, n, 0)
		finish()
	})
}

func TestSetAsideRequestsWaitForTheServer(t *testing.T) {
	nodetest.InVirtualTime(t, func(t *testing.T) {
		n, _, others, finish := startLockQueue(t)
		console := n.Console(t, configs.RoleStats)
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		if _, err := others[0].ExecContext(ctx, readLocked); err == nil {
			t.Error("the request has not timed out")
		}
		if row := nodetest.Rows(t, console, "SHOW TIMEOUTS")[0]; row["timed_out"] != "1" || row["timed_out_in_queue"] != "0" {
			t.Errorf("SHOW TIMEOUTS returns %v", row)
		}

		testwait.Pause(t.Context(), time.Minute) // each request is repeated once
		queue := nodetest.Rows(t, console, "SHOW QUEUE")
		if total := n.Status().Buckets()[0].Sessions.SetAsideTotal(); len(queue) != 9 || total != 19 {
			t.Errorf("%d requests are aside, and %d have been", len(queue), total)
		}
		for _, row := range queue {
			if waited, _ := strconv.Atoi(row["waited_ms"]); waited < 67_000 {
				t.Errorf("SHOW QUEUE returns %v", row)
			}
		}
		finish()
	})
}

// The first node has the blocker, the second has blocked requests that fill the pool, and the third needs connections.
func TestRequestsGoAsideForAnotherNode(t *testing.T) {
	t.Parallel()
	const limit = 10
	f := nodetest.NewFleet(t, limit)
	f.SQL = nodetest.Server(t, sandbox.Options{RowLocks: true})
	f.UseShippedLoans()
	for _, name := range nodetest.Names(3) {
		c := f.Config(name)
		c.Proxy.Pooling, c.Pool.InspectTransactions = configs.PoolingTransaction, true
		c.Buckets[0].Username, c.Buckets[0].Password = nodetest.User, nodetest.Password
		f.Start(c)
	}
	f.AwaitGrants()
	culprit, waiters, editors := f.Nodes[0].Conn(t, "app1", "workstation id", "culprit"), connectMany(t, f.Nodes[1], 7), connectMany(t, f.Nodes[2], 3)
	executeAll(t, culprit, createAccounts, lockAccount)
	wait := startAll(t, waiters, readLocked)
	nodetest.Eventually(t, "the requests are on the server, or aside", func() bool {
		return f.Nodes[1].InUse()+int(f.Nodes[1].Status().Buckets()[0].Sessions.SetAside()) >= len(waiters)
	})
	for i, editor := range editors {
		executeAll(t, editor, editRecord(i))
	}
	awaitHolder(t, f.Nodes[2], func(h fleetsummary.Holder) bool {
		return h.Host == "culprit" && h.SetAside > 0 && h.BlockedRequests == int64(len(waiters))
	})
	c := *f.Nodes[0].Config
	c.Proxy.IdleBlockerTimeout = time.Second
	f.Nodes[0].ReloadWith(t, &c)
	wait()
	if err := execute(t, culprit, "COMMIT"); nodetest.SQLError(err) != int32(refusal.IdleBlockerTimeout) {
		t.Errorf("the blocker's commit: %v", err)
	}
	for _, editor := range editors {
		executeAll(t, editor, "COMMIT")
	}
	f.CheckPeak(limit)
}
