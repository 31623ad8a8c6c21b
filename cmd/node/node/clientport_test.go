package node_test

import (
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/sandbox"
)

// A node that cannot serve closes its port, so that load balancers do not prefer it for having few
// connections. It reopens the port when it recovers.
func TestPortOfANodeThatCannotServe(t *testing.T) {
	t.Parallel()
	r := nodetest.NewFleet(t, 8)
	r.Redis.Stop(true)
	n := r.Start(r.Config("node-1"))
	reachable := func() bool {
		c, err := net.Dial("tcp", n.TDS().String())
		if err == nil {
			c.Close()
		}
		return err == nil
	}
	if !reachable() {
		t.Error("the port is closed at once, to clients who could wait")
	}
	nodetest.Eventually(t, "the port is closed", func() bool { return !reachable() })
	if accepted, _ := n.Metric(t, "proxy_clients_accepted_total"); accepted != 0 {
		t.Errorf("%v clients were let in to a node that was never ready", accepted)
	}
	if _, h := n.Health(t); h.Status != "outside" || !strings.Contains(h.Why, "the ledger is unreachable") {
		t.Errorf("/health: %s, because %q", h.Status, h.Why)
	} else if h.Fleet.ValidMS != 0 {
		t.Errorf("a node without slots may use them for %d ms", h.Fleet.ValidMS)
	}
	if err := r.Redis.Restart(true); err != nil {
		t.Fatal(err)
	}
	nodetest.Eventually(t, "the node is ready", func() bool { return n.Status().Unready() == "" })
	if !reachable() {
		t.Error("the node says that it is ready, and its port is closed")
	}
	nodetest.One[int](t, n.Conn(t, "app1"), "SELECT 1")
}

func TestKeepPortOpen(t *testing.T) {
	t.Parallel()
	r := nodetest.NewFleet(t, 8)
	r.Redis.Stop(true)
	c := r.Config("node-1")
	c.Proxy.KeepPortOpen, c.Admin.Users = true, nodetest.ConsoleConfig().Admin.Users
	n := r.Start(c)
	nodetest.Eventually(t, "the node refuses logins", func() bool { return strings.Contains(n.Log.String(), "refusing client logins") })
	err := n.Open(t, "app1").PingContext(t.Context())
	if nodetest.SQLError(err) != 50039 || !strings.Contains(err.Error(), "ledger") {
		t.Errorf("a client gets %v", err)
	}
	if rows := nodetest.Rows(t, n.Console(t, "admin"), "SHOW BUCKETS"); len(rows) != 1 {
		t.Errorf("the console shows %v", rows)
	}
	if code, _ := n.Get(t, "health", "/health/ready"); code != http.StatusServiceUnavailable {
		t.Errorf("/health/ready returns %d", code)
	}
	if err := r.Redis.Restart(true); err != nil {
		t.Fatal(err)
	}
	nodetest.Eventually(t, "the node is ready", func() bool { return n.Status().Unready() == "" })
	nodetest.One[int](t, n.Conn(t, "app1"), "SELECT 1")
}

// A node that joins an idle fleet does not reject waiting clients. The test does not run in
// parallel: others would delay the embedded Redis beyond the port's grace period.
func TestPortOfANodeThatJoins(t *testing.T) {
	r := nodetest.NewFleet(t, 8)
	r.Heartbeat = 3 * time.Second // the default
	r.Start(r.Config("node-1"))
	nodetest.Eventually(t, "the first is ready", func() bool { return r.Nodes[0].Status().Unready() == "" })
	n := r.Start(r.Config("node-2"))
	nodetest.One[int](t, n.Conn(t, "app1"), "SELECT 1")
	if strings.Contains(n.Log.String(), "client port closed") {
		t.Error("the port was closed meanwhile")
	}
}

// The readiness check fails before the port closes, so that load balancers can react.
func TestNodeIsNotReadyBeforeItsPortCloses(t *testing.T) {
	t.Parallel()
	c := nodetest.Config(nodetest.Bucket("bucket-001", nodetest.Server(t, sandbox.Options{}), 5, "app1"))
	c.ShutdownDelay = 5 * time.Second
	n := nodetest.Start(t, c)
	ended := make(chan struct{})
	go func() { n.Drain(); close(ended) }()
	nodetest.Eventually(t, "the node is not ready", func() bool { return n.Status().Unready() != "" })
	if code, _ := n.Get(t, "health", "/health/ready"); code != http.StatusServiceUnavailable {
		t.Errorf("ready says %d", code)
	}
	// Still served, like a client whose load balancer has not noticed the drain yet.
	nodetest.One[int](t, n.Conn(t, "app1"), "SELECT 1")
	<-ended
	if c, err := net.Dial("tcp", n.TDS().String()); err == nil {
		c.Close()
		t.Error("the port is open after the drain")
	}
}
