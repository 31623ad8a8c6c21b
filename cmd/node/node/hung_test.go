package node_test

import (
	"context"
	"database/sql"
	"fmt"
	"net"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/sandbox"
)

const hungLimit = 3

// newHangingReplicas returns replicas whose primary can hang, configured with short timeouts to detect the
// hang.
func newHangingReplicas(t *testing.T) replicas {
	t.Helper()
	if runtime.GOOS != "linux" {
		t.Skip("only Linux shows that a host has acknowledged a close")
	}
	one := nodetest.Server(t, sandbox.Options{ServerName: "one", Link: &sandbox.Link{}})
	two := nodetest.Server(t, sandbox.Options{ServerName: "two", ReplicaOf: one})
	two.SetRole(sandbox.RoleSecondary)
	r := replicas{one, two, nodetest.Config(nodetest.Bucket("b", one, hungLimit, "app1"))}
	r.tune(r.config)
	return r
}

func (r replicas) tune(c *configs.Config) {
	c.Buckets[0].FailoverHosts = []string{r.two.Addr().String()}
	c.Proxy.Pooling, c.Proxy.QueueTimeout = configs.PoolingTransaction, testwait.Timeout
	c.Pool.DeadServerTimeout, c.Pool.ServerKeepAlive = 3*time.Second, time.Second
}

// hang freezes the primary until wake is called or the test ends.
func (r replicas) hang(t *testing.T) (wake func()) {
	t.Helper()
	wake, err := r.one.Hang()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(wake)
	return wake
}

func (r replicas) promoteTwo() {
	r.one.SetRole(sandbox.RoleSecondary)
	r.two.SetRole(sandbox.RolePrimary)
}

func (r replicas) withinLimit(t *testing.T) {
	t.Helper()
	for _, s := range []*sandbox.Server{r.one, r.two} {
		if peak := s.Stats().PeakConnections; peak > hungLimit {
			t.Errorf("%s had %d connections, and the limit is %d", s.Addr(), peak, hungLimit)
		}
	}
}

// fillPool opens all of the pool's connections to one server by overlapping transactions, and returns
// idle clients that hold no connection.
func fillPool(t *testing.T, n *nodetest.Node, server string) (clients []*sql.Conn) {
	t.Helper()
	awaitSearch(t, n, "app1") // a lookup that is still running at the hang would keep one of the connections
	for range hungLimit {
		clients = append(clients, n.Conn(t, "app1"))
	}
	var open []*sql.Tx
	for _, c := range clients {
		tx := nodetest.BeginHolding(t, c)
		if got := nodetest.One[string](t, tx, "SELECT @@SERVERNAME"); got != server {
			t.Fatalf("served by %s, want %s", got, server)
		}
		open = append(open, tx)
	}
	for _, tx := range open {
		if err := tx.Commit(); err != nil {
			t.Fatal(err)
		}
	}
	return clients
}

// occupy sends a request on each client, and never cancels it. The returned function waits until all
// requests have ended.
func occupy(t *testing.T, n *nodetest.Node, clients []*sql.Conn) (wait func()) {
	t.Helper()
	var running sync.WaitGroup
	for _, c := range clients {
		running.Go(func() { _, _ = c.ExecContext(context.Background(), "SELECT 1") })
	}
	nodetest.Eventually(t, "a busy pool", func() bool { return n.InUse() == len(clients) })
	return running.Wait
}

func TestHungPrimaryWithABusyPoolDoesNotBlockTheNewOne(t *testing.T) {
	t.Parallel()
	r := newHangingReplicas(t)
	n := nodetest.Start(t, r.config)
	clients := fillPool(t, n, "one")
	wake := r.hang(t)
	ended := occupy(t, n, clients)
	r.promoteTwo()
	fillPool(t, n, "two")
	awaitLimitPerServer(t, n)
	wake()
	ended()
	nodetest.Eventually(t, "the old primary's connections to close", func() bool { return r.one.Stats().Connections == 0 })
	r.withinLimit(t)
}

// The node cannot distinguish slow queries from a hang, and must not switch to a secondary because of them.
func TestStalledPrimaryKeepsItsRequests(t *testing.T) {
	t.Parallel()
	r := newHangingReplicas(t)
	n := nodetest.Start(t, r.config)
	clients, late := fillPool(t, n, "one"), n.Conn(t, "app1")
	wake := r.hang(t)
	ended := occupy(t, n, clients)
	before, served := r.two.TotalLogins(), make(chan string, 1)
	go func() {
		var server string
		err := late.QueryRowContext(t.Context(), "SELECT @@SERVERNAME").Scan(&server)
		served <- fmt.Sprint(server, " ", err)
	}()
	nodetest.Eventually(t, "searches at the secondary", func() bool { return r.two.TotalLogins() > before+2 })
	wake()
	ended()
	if got := <-served; got != "one <nil>" {
		t.Errorf("the waiting request got %s", got)
	}
	r.withinLimit(t)
}

// The failover host is the hung server under another name.
func TestSecondNameOfAHungServerGetsNoConnection(t *testing.T) {
	t.Parallel()
	r := newHangingReplicas(t)
	r.config.Buckets[0].FailoverHosts = []string{fmt.Sprintf("localhost:%d", r.one.Addr().(*net.TCPAddr).Port)}
	r.config.Proxy.HealthCheckInterval, r.config.Pool.CleanTimeout = time.Second, time.Second
	n := nodetest.Start(t, r.config)
	clients := fillPool(t, n, "one")
	wake := r.hang(t)
	nodetest.Eventually(t, "unanswered closes", func() bool { return n.Gauges().Unanswered.Load() == hungLimit })
	served := make(chan error, 1)
	go func() { served <- clients[0].QueryRowContext(t.Context(), "SELECT 1").Scan(new(int)) }()
	nodetest.Eventually(t, "the hang to be noticed", func() bool { return strings.Contains(n.Log.String(), "server is not responding") })
	wake()
	if err := <-served; err != nil {
		t.Error(err)
	}
	r.withinLimit(t)
}

// A node uses its slots at the new primary, and gives none to a node that still dials the old one.
func TestSlotsOfAHungServerStayWithTheirNode(t *testing.T) {
	t.Parallel()
	r := newHangingReplicas(t)
	f := nodetest.NewFleet(t, hungLimit)
	f.SQL = r.one
	start := func(name string) *nodetest.Node {
		c := f.Config(name)
		r.tune(c)
		c.Proxy.HealthCheckInterval, c.Pool.CleanTimeout = time.Second, time.Second
		return f.Start(c)
	}
	first := start("n1")
	fillPool(t, first, "one")
	wake := r.hang(t)
	r.promoteTwo()
	nodetest.Eventually(t, "unanswered closes", func() bool { return first.Gauges().Unanswered.Load() == hungLimit })
	fillPool(t, first, "two")

	second := start("n2")
	served := make(chan error, 1)
	db := second.Open(t, "app1")
	go func() { served <- db.PingContext(t.Context()) }()
	nodetest.Eventually(t, "the first node to make room at the new primary", func() bool { return r.two.Sessions() < hungLimit })
	if got := nodetest.One[string](t, first.Conn(t, "app1"), "SELECT @@SERVERNAME"); got != "two" {
		t.Errorf("served by %s", got)
	}
	if kept, given := first.Slots().Owned, second.Slots().Owned; kept != hungLimit || given != 0 {
		t.Errorf("the nodes own %d and %d slots", kept, given)
	}
	wake()
	if err := <-served; err != nil {
		t.Error(err)
	}
	r.withinLimit(t)
}

// awaitLimitPerServer waits until the bucket applies its limit to each server separately. More than
// hungLimit connections are then open in total, but only hungLimit count against the limit.
func awaitLimitPerServer(t *testing.T, n *nodetest.Node) {
	t.Helper()
	nodetest.Eventually(t, "a full pool at both servers", func() bool {
		m := n.Metrics(t)
		return m[`proxy_connections_open{bucket_id="b"}`] > hungLimit && m[`proxy_connections_counted{bucket_id="b"}`] == hungLimit
	})
}

// The operator follows "Replace a hung server" in docs/failover.md.
func TestConfirmedStandbyUsesTheSlotsOfAHungServer(t *testing.T) {
	t.Parallel()
	for _, key := range []string{"host", "failover_hosts"} {
		t.Run(key, func(t *testing.T) {
			t.Parallel()
			r := newHangingReplicas(t)
			r.config.Buckets[0].FailoverHosts, r.config.Admin.Users = nil, nodetest.ConsoleConfig().Admin.Users
			r.config.ConfirmNewHosts = true
			n := nodetest.Start(t, r.config)
			clients, admin := fillPool(t, n, "one"), n.Console(t, configs.RoleAdmin)
			wake := r.hang(t)
			ended := occupy(t, n, clients)
			r.promoteTwo()
			command := fmt.Sprintf("CONFIRM SERVER 'b' '%s'", r.two.Addr())
			for _, refused := range []string{command, "CONFIRM SERVER b", "CONFIRM SERVER nothing 'a:1'"} {
				if _, err := nodetest.QueryRows(t.Context(), admin, refused); err == nil {
					t.Errorf("%s succeeded before the reload", refused)
				}
			}
			next := *r.config
			next.Buckets = []configs.Bucket{nodetest.Bucket("b", r.two, hungLimit, "app1")}
			if key == "failover_hosts" {
				next.Buckets[0] = r.config.Buckets[0]
				r.tune(&next)
			}
			n.Next = &next
			reload := "RELOAD"
			if key == "host" {
				reload = fmt.Sprintf("RELOAD REDIRECT 'b=%s'", r.two.Addr())
				if err := n.Reload(); err == nil || !strings.Contains(err.Error(), reload) {
					t.Fatalf("the reload must ask for %s, but got %v", reload, err)
				}
			}
			nodetest.Rows(t, admin, reload)
			if !strings.Contains(n.Log.String(), command) || r.two.TotalLogins() > 0 {
				t.Errorf("the standby had %d logins, and the reload must offer %s", r.two.TotalLogins(), command)
			}
			nodetest.Rows(t, admin, command)
			fillPool(t, n, "two")
			awaitLimitPerServer(t, n)
			wake()
			ended()
			nodetest.Eventually(t, "the old server's connections to close", func() bool { return r.one.Stats().Connections == 0 })
			r.withinLimit(t)
		})
	}
}

// Most of these requests wait for their stored code to be analyzed, before they enter the bucket's queue.
func TestAllWaitingClientsAreCounted(t *testing.T) {
	t.Parallel()
	const clients = 10
	n, from := hostNode(t, 1, "CREATE PROCEDURE unread AS SELECT 1")
	var conns []*sql.Conn
	for range clients {
		conns = append(conns, from("till"))
	}
	blocker := from("till")
	mustExec(t, blocker, beginOnServer)
	done := make(chan error, clients)
	for _, c := range conns {
		go func() { done <- execute(t, c, "EXEC unread") }()
	}
	waiting := func(want int64) func() bool {
		return func() bool {
			return n.Status().Buckets()[0].Health().Waiting == want && n.Metrics(t)[`proxy_queue_length{bucket_id="bucket-001"}`] == float64(want)
		}
	}
	nodetest.Eventually(t, "all clients wait", waiting(clients))
	mustExec(t, blocker, "COMMIT")
	for range clients {
		if err := <-done; err != nil {
			t.Error(err)
		}
	}
	nodetest.Eventually(t, "no client waits", waiting(0))
}
