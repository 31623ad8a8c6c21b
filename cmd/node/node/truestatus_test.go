package node_test

import (
	"database/sql"
	"slices"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/sandbox"
)

// startWithReservedConn starts a node with one connection for its three clients, and an idle one for inspection.
func startWithReservedConn(t *testing.T, s *sandbox.Server, adjust func(*configs.Config)) (n *nodetest.Node, clients []*sql.Conn) {
	t.Helper()
	c := inspectingConfig(s, 2, true)
	c.Proxy.QueueTimeout, c.Proxy.HealthCheckInterval = 3*time.Minute, time.Hour
	adjust(c)
	n = nodetest.Start(t, c)
	for range 3 {
		clients = append(clients, n.Conn(t, "app1"))
		mustExec(t, clients[len(clients)-1], "SELECT 1")
	}
	mustExec(t, clients[0], "CREATE TABLE orders (a int)")
	spid := nodetest.One[uint16](t, clients[0], "BEGIN TRAN INSERT orders VALUES (1) SELECT SESSION_ID()")
	question := n.Status().Buckets()[0].Inspector.Ask(spid, false, time.Hour, nil)
	defer question.Withdraw()
	awaitHolders(t, n, "reserved for inspection")
	mustExec(t, clients[0], "COMMIT")
	return n, clients
}

// awaitHolders waits until SHOW HOLDERS lists both connections, and one of them has one of the reasons.
func awaitHolders(t *testing.T, n *nodetest.Node, reasons ...string) {
	t.Helper()
	console := n.Console(t, configs.RoleStats)
	nodetest.Eventually(t, "a connection is "+reasons[0], func() bool {
		rows := nodetest.Rows(t, console, "SHOW HOLDERS")
		return len(rows) == 2 && slices.ContainsFunc(rows, func(r map[string]string) bool { return slices.Contains(reasons, r["reason"]) })
	})
}

// This test needs real sockets, as TestServerThatHangsUnderRequests does.
func TestServerThatHangsUnderOneRequest(t *testing.T) {
	t.Parallel()
	standby := nodetest.Server(t, sandbox.Options{})
	for name, adjust := range map[string]func(*configs.Config){
		"one host":          func(*configs.Config) {},
		"failover hosts":    func(c *configs.Config) { c.Buckets[0].FailoverHosts = []string{standby.Addr().String()} },
		"health checks off": func(c *configs.Config) { c.Proxy.HealthCheckInterval = 0 },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := nodetest.Server(t, sandbox.Options{Link: &sandbox.Link{}})
			n, clients := startWithReservedConn(t, s, adjust)
			waitForFirst := runAll(t, "WAITFOR DELAY '00:00:02'", clients[0])
			awaitHolders(t, n, "running a request")
			wake, err := s.Hang()
			if err != nil {
				t.Fatal(err)
			}
			defer wake()
			wait := runAll(t, "SELECT 1", clients[1:]...)
			awaitBucketStatus(t, n, "stalled")
			awaitHolders(t, n, "being reset or checked", "being closed", "used by Sluice")
			wake()
			waitForFirst()
			wait()
			awaitBucketStatus(t, n, "ok")
			if peak := s.Stats().PeakConnections; peak > 2 {
				t.Errorf("the server has had %d connections", peak)
			}
		})
	}
}

// Without a free slot or an idle connection, a long query cannot be told from a hung server.
func TestPoolThatCannotBeCheckedStallsAtTheCommandTimeout(t *testing.T) {
	nodetest.InVirtualTime(t, func(t *testing.T) {
		s := nodetest.Server(t, sandbox.Options{})
		c := inspectingConfig(s, 1, false)
		c.Proxy.QueueTimeout = 3 * time.Minute
		n := nodetest.Start(t, c)
		first, second := n.Conn(t, "app1"), n.Conn(t, "app1")
		defer runAll(t, "WAITFOR DELAY '00:00:45'", first)()
		testwait.Pause(t.Context(), time.Second)
		wait := runAll(t, "SELECT 1", second)
		for _, step := range []struct {
			after time.Duration
			want  string
		}{{28 * time.Second, "ok"}, {10 * time.Second, "stalled"}, {10 * time.Second, "ok"}} {
			testwait.Pause(t.Context(), step.after)
			if h := n.Status().Buckets()[0].Health(); h.Status != step.want {
				t.Errorf("%+v: %+v", step, h)
			}
		}
		wait()
		if peak := s.Stats().PeakConnections; peak > 1 {
			t.Errorf("the server has had %d connections", peak)
		}
	})
}

func TestLongQueryWithWaitersStaysOK(t *testing.T) {
	nodetest.InVirtualTime(t, func(t *testing.T) {
		n, clients := startWithReservedConn(t, nodetest.Server(t, sandbox.Options{}), func(*configs.Config) {})
		defer runAll(t, "WAITFOR DELAY '00:00:50'", clients[0])()
		testwait.Pause(t.Context(), time.Second)
		defer runAll(t, "SELECT 1", clients[1])()
		for second := range 47 {
			testwait.Pause(t.Context(), time.Second)
			if h := n.Status().Buckets()[0].Health(); h.Status != "ok" || h.Waiting == 0 {
				t.Fatalf("after %d s: %+v", second, h)
			}
		}
	})
}

func TestServerThatHangsWhileClientsWaitOnAnotherNode(t *testing.T) {
	t.Parallel()
	f := nodetest.NewFleet(t, 2)
	for _, name := range nodetest.Names(2) {
		c := f.Config(name)
		c.Proxy.Pooling, c.Proxy.QueueTimeout = configs.PoolingTransaction, 3*time.Minute
		c.Admin.Users = nodetest.ConsoleConfig().Admin.Users
		f.Start(c)
	}
	f.AwaitGrants()
	holder, waiter := f.Nodes[0], f.Nodes[1].Conn(t, "app1")
	running := []*sql.Conn{holder.Conn(t, "app1"), holder.Conn(t, "app1")}
	for _, c := range running {
		mustExec(t, c, "BEGIN TRAN SAVE TRAN held")
	}
	silent := f.SQL.SetRequestFault(sandbox.RequestFault{Match: func(text string) bool { return strings.Contains(text, "'silent'") }, Block: true})
	waitForRunning := runAll(t, "SELECT 'silent' ROLLBACK", running...)
	wait := runAll(t, "SELECT 1", waiter)
	awaitBucketStatus(t, holder, "stalled")
	silent.Release()
	waitForRunning()
	wait()
	awaitBucketStatus(t, holder, "ok")
}

func TestPausedClientsWaitInTheFleet(t *testing.T) {
	t.Parallel()
	f := nodetest.NewFleet(t, 10)
	for _, name := range nodetest.Names(2) {
		c := f.Config(name)
		c.Proxy.Pooling, c.Proxy.QueueTimeout, c.Admin.Users = configs.PoolingTransaction, 3*time.Minute, nodetest.ConsoleConfig().Admin.Users
		f.Start(c)
	}
	f.AwaitGrants()
	var clients []*sql.Conn
	for i := range 3 {
		clients = append(clients, f.Nodes[i%2].Conn(t, "app1", "app name", "shop"))
	}
	console := f.Nodes[0].Console(t, configs.RoleAdmin)
	await := func(own, all string) {
		t.Helper()
		nodetest.Eventually(t, all+" clients wait in the fleet", func() bool {
			row := nodetest.Rows(t, console, "SHOW BUCKETS")[0]
			return row["waiting"] == own && row["fleet_waiting"] == all
		})
	}
	for pause, resume := range map[string]string{"PAUSE APPLICATION shop": "RESUME APPLICATION shop", "FLEET PAUSE bucket-001": "FLEET RESUME bucket-001"} {
		nodetest.Rows(t, console, pause)
		wait := runAll(t, "SELECT 1", clients...)
		await("2", "3")
		nodetest.Rows(t, console, resume)
		wait()
		await("0", "0")
	}
}
