package rig

import (
	"context"
	"net"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"
)

// onIPv6 is a Network whose nodes listen on ::1.
type onIPv6 struct{ Loopback }

func (onIPv6) Node(int) string { return "::1" }

// newTestFleet returns a fleet that is not started yet.
func newTestFleet(t *testing.T, program string, nodes int, change func(*Options)) *Cluster {
	t.Helper()
	knows, err := AskCapabilities(program)
	if err != nil {
		t.Fatal(err)
	}
	o := Options{
		Dir: t.TempDir(), Sluice: program, Knows: knows, Network: NewLoopback(), Name: "operated", Nodes: nodes, Limit: 12, Buckets: 2,
		Persistence: PersistNone, Bootstrap: true, Hold: 6 * time.Second, Loan: 2 * time.Second, Heartbeat: 500 * time.Millisecond,
		QueueTimeout: 5 * time.Second, LogLevel: "info",
	}
	if change != nil {
		change(&o)
	}
	c, err := NewCluster(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	})
	return c
}

// killWithGuard kills a node that cannot reach the ledger, and its guard, which would keep retrying.
func killWithGuard(t *testing.T, n *Node) {
	t.Helper()
	if err := n.End(syscall.SIGKILL, true); err != nil {
		t.Error(err)
	}
}

// startAllNodes runs the fleet's nodes, whether they become ready or not.
func startAllNodes(t *testing.T, c *Cluster) {
	t.Helper()
	for i, n := range c.Nodes {
		var extra []string
		if i == 0 && c.opts.Knows["limits.bootstrap"] {
			extra = []string{"--limits.bootstrap=true"}
		}
		if err := n.Start(extra...); err != nil {
			t.Fatal(err)
		}
	}
}

func awaitCondition(t *testing.T, what string, within time.Duration, holds func(ctx context.Context) bool) {
	t.Helper()
	if !Eventually(t.Context(), within, func() bool { return holds(t.Context()) }) {
		t.Errorf("not within %v: %s", within, what)
	}
}

// awaitMetric waits until a node's metric has the wanted value.
func awaitMetric(t *testing.T, c *Cluster, node int, name, bucket string, want float64) {
	t.Helper()
	awaitCondition(t, name+" of "+c.Nodes[node].Name+" "+bucket, 30*time.Second, func(ctx context.Context) bool {
		m, err := c.Probe.Metrics(ctx, c.Nodes[node])
		if bucket == "" {
			return err == nil && m[name] == want
		}
		return err == nil && m.Bucket(name, bucket) == want
	})
}

// reloadLimits rewrites a node's max_connections and reloads it.
func reloadLimits(t *testing.T, n *Node, limits map[string]int) {
	t.Helper()
	text, err := os.ReadFile(n.bucketsFile())
	if err != nil {
		t.Fatal(err)
	}
	var file struct{ Buckets []map[string]any }
	if err := yaml.Unmarshal(text, &file); err != nil {
		t.Fatal(err)
	}
	for _, b := range file.Buckets {
		if most, ok := limits[b["id"].(string)]; ok {
			b["max_connections"] = most
		}
	}
	text, err = yaml.Marshal(file)
	if err == nil {
		err = os.WriteFile(n.bucketsFile(), text, 0o600)
	}
	if err == nil {
		err = n.Signal(syscall.SIGHUP)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// awaitHealthText waits until a node's /health has one of the words.
func awaitHealthText(t *testing.T, c *Cluster, node int, words ...string) {
	t.Helper()
	var last []byte
	awaitCondition(t, "/health says "+strings.Join(words, " or "), time.Minute, func(ctx context.Context) bool {
		last, _, _ = c.Probe.Get(ctx, c.Nodes[node], "/health")
		for _, w := range words {
			if strings.Contains(strings.ToLower(string(last)), w) {
				return true
			}
		}
		return false
	})
	if t.Failed() {
		t.Logf("%s", last)
	}
}

// Routine operations are tested as a black box, so that they can run against any release. SLUICE
// selects another binary.
func TestProgramInAnOrdinaryWeek(t *testing.T) {
	if _, err := exec.LookPath("redis-server"); err != nil {
		t.Skip("redis-server is not installed: ", err)
	}
	program := os.Getenv("SLUICE")
	if program == "" {
		var err error
		if program, err = Build(t.Context(), t.TempDir(), false); err != nil {
			t.Fatal(err)
		}
	}
	for name, what := range map[string]func(*testing.T, string){
		"a change of the limit counts for its bucket alone": changedLimits,
		"nodes with IPv6 addresses have links":              linksOfIPv6,
		"the cause of an outage of Redis is told":           causeOfAnOutage,
		"a node without slots takes no clients":             portWithoutSlots,
		"two fleets with one name are told":                 fleetsWithOneName,
		"nodes with different settings are told":            differentSettings,
		"a machine that is paused keeps its connections":    pausedMachine,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			what(t, program)
		})
	}
}

func changedLimits(t *testing.T, program string) {
	c := newTestFleet(t, program, 2, nil)
	if err := c.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	const limit = "proxy_fleet_limit"
	awaitMetric(t, c, 1, limit, BucketName(1), 12)
	reloadLimits(t, c.Nodes[0], map[string]int{BucketName(1): 5})
	awaitMetric(t, c, 1, limit, BucketName(1), 5)
	reloadLimits(t, c.Nodes[1], map[string]int{BucketName(0): 11})
	awaitMetric(t, c, 0, limit, BucketName(0), 11)
	awaitMetric(t, c, 0, limit, BucketName(1), 5)
}

func linksOfIPv6(t *testing.T, program string) {
	if l, err := net.Listen("tcp", "[::1]:0"); err != nil {
		t.Skip("this machine has no ::1: ", err)
	} else {
		l.Close()
	}
	c := newTestFleet(t, program, 2, func(o *Options) { o.Network, o.Witnesses = onIPv6{NewLoopback()}, 1 })
	if err := c.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	for i := range c.Nodes {
		awaitMetric(t, c, i, "proxy_peers_connected", "", 1)
	}
}

func causeOfAnOutage(t *testing.T, program string) {
	c := newTestFleet(t, program, 1, nil)
	if err := c.Redis.Command("CONFIG SET requirepass secret"); err != nil {
		t.Fatal(err)
	}
	startAllNodes(t, c)
	awaitHealthText(t, c, 0, "noauth", "password")
	killWithGuard(t, c.Nodes[0])
}

func portWithoutSlots(t *testing.T, program string) {
	c := newTestFleet(t, program, 1, nil)
	if err := c.Redis.Kill(); err != nil {
		t.Fatal(err)
	}
	startAllNodes(t, c)
	n := c.Nodes[0]
	awaitCondition(t, "the node answers health checks", 30*time.Second, func(ctx context.Context) bool {
		_, _, err := c.Probe.Get(ctx, n, "/health")
		return err == nil
	})
	awaitCondition(t, "its port for clients is closed", 30*time.Second, func(context.Context) bool {
		conn, err := net.Dial("tcp", n.Addr(n.Ports.TDS))
		if err == nil {
			conn.Close()
		}
		return err != nil
	})
	killWithGuard(t, n)
}

func fleetsWithOneName(t *testing.T, program string) {
	c := newTestFleet(t, program, 1, nil)
	if err := c.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	other := newTestFleet(t, program, 1, func(o *Options) {
		o.Set = []string{"redis.addr=" + c.Redis.Address(), "proxy.instance_id=stranger"}
	})
	startAllNodes(t, other)
	awaitHealthText(t, c, 0, "cluster_name")
}

func differentSettings(t *testing.T, program string) {
	c := newTestFleet(t, program, 2, nil)
	if err := c.Nodes[0].Start("--limits.failover_lag=2s"); err != nil {
		t.Fatal(err)
	}
	if err := c.Nodes[1].Start("--limits.failover_lag=4s"); err != nil {
		t.Fatal(err)
	}
	awaitHealthText(t, c, 0, "failover_lag")
}
