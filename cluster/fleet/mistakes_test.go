package fleet_test

import (
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"sluice.internal/sluice.git/admin/telemetry"
	"sluice.internal/sluice.git/cluster/fleet"
	"sluice.internal/sluice.git/cmd/node/node"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/limits/redisledger"
)

const (
	someKey  configs.Secret = "MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY="
	otherKey configs.Secret = "ZmVkY2JhOTg3NjU0MzIxMGZlZGNiYTk4NzY1NDMyMTA="
)

// A new node's misconfiguration is reported on it and on the other nodes, and does not harm the
// running ones.
func TestMistakesOfANewNode(t *testing.T) {
	t.Parallel()
	r := nodetest.NewFleet(t, 8, "node-1")
	r.Key = someKey
	r.StartAll("node-1", "node-2")
	old := r.Nodes[0]
	client := old.Conn(t, "app1")
	nodetest.One[int](t, client, "SELECT 1")
	session := old.Fleet().View().Session

	newcomer := func(name string, change func(*configs.Config)) *nodetest.Node {
		c := r.Config(name)
		change(c)
		return nodetest.New(t, c)
	}
	started := func(t *testing.T, n *nodetest.Node) *nodetest.Node {
		t.Helper()
		if err := n.Start(); err != nil {
			t.Fatal(err)
		}
		return n
	}
	cases := []struct {
		name string
		run  func(t *testing.T) *nodetest.Node
	}{
		{"other secret key", func(t *testing.T) *nodetest.Node {
			n := started(t, newcomer("other-key", func(c *configs.Config) { c.Gossip.SecretKey = otherKey }))
			n.AwaitProblem(t, "key")
			old.AwaitProblem(t, "key")
			return n
		}},
		{"no secret key", func(t *testing.T) *nodetest.Node {
			n := started(t, newcomer("no-key", func(c *configs.Config) { c.Gossip.SecretKey = "" }))
			n.AwaitProblem(t, "no secret key")
			old.AwaitProblem(t, "key")
			return n
		}},
		{"other cluster name", func(t *testing.T) *nodetest.Node {
			n := started(t, newcomer("other-cluster", func(c *configs.Config) { c.Gossip.ClusterName = "elsewhere" }))
			n.AwaitProblem(t, "cluster")
			old.AwaitProblem(t, "cluster")
			if code, h := n.Health(t); code != http.StatusServiceUnavailable {
				t.Errorf("a node that found no fleet serves: %+v", h.Fleet)
			}
			return n
		}},
		{"other protocol version", func(t *testing.T) *nodetest.Node {
			n := newcomer("other-protocol", func(*configs.Config) {})
			n.Fleet().Protocol++
			started(t, n)
			n.AwaitProblem(t, "protocol version")
			old.AwaitProblem(t, "protocol version", "other-protocol")
			return n
		}},
		{"name taken on this machine", func(t *testing.T) *nodetest.Node {
			_, err := node.New(r.Config("node-1"), node.Options{Log: telemetry.NewLogger(nodetest.NewLog(t), configs.Log{})})
			if !errors.Is(err, fleet.ErrNameTaken) || !strings.Contains(err.Error(), "proxy.instance_id node-1") {
				t.Errorf("got %v", err)
			}
			return nil
		}},
		{"name taken elsewhere", func(t *testing.T) *nodetest.Node {
			n := started(t, newcomer("node-1", func(c *configs.Config) { c.Limits.StateDir = t.TempDir() }))
			n.AwaitProblem(t, "another running process", "node-1")
			old.AwaitProblem(t, "another running process", "node-1")
			nodetest.Eventually(t, "the second of the name is not a witness", func() bool { return n.Fleet().View().NameTaken })
			return n
		}},
		{"bucket with another limit", func(t *testing.T) *nodetest.Node {
			n := started(t, newcomer("other-limit", func(c *configs.Config) { c.Buckets[0].MaxConnections = 80 }))
			n.AwaitProblem(t, "bucket-001", "different max_connections", "8 is in effect", "80")
			old.AwaitProblem(t, "bucket-001", "different max_connections", "8 is in effect")
			return n
		}},
		{"other slot timeout", func(t *testing.T) *nodetest.Node {
			n := started(t, newcomer("other-hold", func(c *configs.Config) { c.Limits.HoldTime = 2 * r.Hold }))
			n.AwaitProblem(t, "hold=45s", "hold=1m30s")
			if _, why := n.Get(t, "health", "/health/ready"); !strings.Contains(why, "hold=45s") {
				t.Errorf("it is not ready because: %s", why)
			}
			old.AwaitProblem(t, "other-hold", "different configuration")
			if code, h := n.Health(t); code != http.StatusServiceUnavailable {
				t.Errorf("it serves: %+v", h.Fleet)
			}
			return n
		}},
		{"other failover lag", func(t *testing.T) *nodetest.Node {
			n := started(t, newcomer("other-lag", func(c *configs.Config) { c.Limits.FailoverLag = 7 * time.Second }))
			n.AwaitProblem(t, "this node with limits.failover_lag=7s")
			old.AwaitProblem(t, "other-lag", "limits.failover_lag=7s", "this node with limits.failover_lag=0s")
			return n
		}},
		{"other witnesses", func(t *testing.T) *nodetest.Node {
			n := started(t, newcomer("other-witnesses", func(c *configs.Config) { c.Limits.Witnesses = nil }))
			n.AwaitProblem(t, "witnesses=node-1")
			old.AwaitProblem(t, "other-witnesses", "different witnesses")
			if conflicts, _ := old.Metric(t, "proxy_fleet_conflicts"); conflicts == 0 {
				t.Error("proxy_fleet_conflicts is 0")
			}
			if code, h := n.Health(t); code != http.StatusServiceUnavailable {
				t.Errorf("it serves: %+v", h.Fleet)
			}
			return n
		}},
	}
	for _, tc := range cases {
		t.Run(tc.name, func(t *testing.T) {
			n := tc.run(t)
			nodetest.One[int](t, client, "SELECT 1")
			nodetest.One[int](t, r.Nodes[1].Open(t, "app1"), "SELECT 1")
			if v := old.Fleet().View(); v.Session != session || v.Ledger != "open" || v.Buckets[0].Limit != 8 {
				t.Errorf("the node that ran before: session %s, ledger %s, limit %d", v.Session, v.Ledger, v.Buckets[0].Limit)
			}
			if n != nil {
				n.End(n.Close)
			}
		})
	}
	r.CheckPeak(8)
}

func TestKeyOfTheLedgerHoldsSomethingElse(t *testing.T) {
	t.Parallel()
	r := nodetest.NewFleet(t, 8)
	// The node waits for the slot timeout before it creates a ledger. A fence would only delay the last step.
	r.Hold, r.Loan = nodetest.ShortHold, nodetest.ShortLoan
	c := redis.NewClient(&redis.Options{Addr: r.Redis.Addr()})
	defer nodetest.MustClose(t, c)
	if err := c.Set(t.Context(), redisledger.Key("test"), "a cache", 0).Err(); err != nil {
		t.Fatal(err)
	}
	n := r.Start(r.Config("node-1"))
	n.AwaitProblem(t, "Redis key contains other data")
	if code, h := n.Health(t); code != http.StatusServiceUnavailable || h.Status != "outside" {
		t.Errorf("/health says %d, %s", code, h.Status)
	}
	if v, err := c.Get(t.Context(), redisledger.Key("test")).Result(); v != "a cache" || err != nil {
		t.Errorf("what the key held is now %q, %v", v, err)
	}
	if err := c.Del(t.Context(), redisledger.Key("test")).Err(); err != nil {
		t.Fatal(err)
	}
	nodetest.Eventually(t, "the node serves once the key is free", func() bool { return n.Slots().Entitled == 8 })
}
