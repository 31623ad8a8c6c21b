package node_test

import (
	"fmt"
	"strings"
	"testing"

	"sluice.internal/sluice.git/cmd/node/internal/node"
	"sluice.internal/sluice.git/cmd/node/internal/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
)

func wantLoopError(t *testing.T, n *nodetest.Node, c *configs.Config) {
	t.Helper()
	_, checked := node.TryServer(t.Context(), c, c.EffectiveBuckets()[0], nil)
	for who, err := range map[string]error{"check": checked, "a client": n.Open(t, "app1").Ping()} {
		if !strings.Contains(fmt.Sprint(err), "Sluice itself") {
			t.Errorf("%s got %v", who, err)
		}
	}
}

func TestBucketThatLeadsToItsOwnNode(t *testing.T) {
	t.Parallel()
	c := nodetest.Config(nodetest.Bucket("b", nodetest.Server(t, sandbox.Options{}), 3, "app1"))
	c.Proxy.ListenPort = nodetest.Port(t)
	c.Buckets[0].Port = c.Proxy.ListenPort
	wantLoopError(t, nodetest.Start(t, c), c)
}

func TestBucketMayLeadToAnotherSluiceButNotToItsOwnFleet(t *testing.T) {
	t.Parallel()
	f := nodetest.NewFleet(t, 4)
	port := f.Start(f.Config("n1")).TDS().Port
	f.AwaitGrants()
	outside := nodetest.Config(nodetest.Bucket("b", f.SQL, 1, "app1"))
	outside.Proxy.ListenPort, outside.Buckets[0].Port = nodetest.Port(t), port
	nodetest.One[int](t, nodetest.Start(t, outside).Conn(t, "app1"), "SELECT 1")

	member := f.Config("n2")
	member.Buckets[0].Port = port
	wantLoopError(t, f.Start(member), member)
}
