package node_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	mssql "github.com/microsoft/go-mssqldb"

	"sluice.internal/sluice.git/cmd/node/node"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
)

func wantLoopError(t *testing.T, n *nodetest.Node, c *configs.Config) {
	t.Helper()
	_, checked := node.TryServer(t.Context(), c, c.EffectiveBuckets()[0], nil)
	db := n.Open(t, "app1")
	var refused error
	nodetest.Eventually(t, "the node answers a login", func() bool { // its port is closed while it is not ready
		refused = db.Ping()
		return refused == nil || errors.As(refused, new(mssql.Error))
	})
	for who, err := range map[string]error{"check": checked, "a client": refused} {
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
	first := f.Config("n1")
	first.Proxy.KeepPortOpen = true // a slow ledger can make the node unready at any time
	port := f.Start(first).TDS().Port
	f.AwaitGrants()
	outside := nodetest.Config(nodetest.Bucket("b", f.SQL, 1, "app1"))
	outside.Proxy.ListenPort, outside.Buckets[0].Port = nodetest.Port(t), port
	db := nodetest.Start(t, outside).Open(t, "app1")
	nodetest.Eventually(t, "a query passes through both nodes", func() bool {
		_, err := db.ExecContext(t.Context(), "SELECT 1")
		if strings.Contains(fmt.Sprint(err), "Sluice itself") {
			t.Fatal(err)
		}
		return err == nil
	})

	member := f.Config("n2")
	member.Buckets[0].Port = port
	wantLoopError(t, f.Start(member), member)
}
