package node_test

import (
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/sandbox"
)

// The HTTP ports and the ports for other nodes close last, so a reload can arrive after the buckets have closed.
func TestReloadOfAClosingNodeStartsNoBucket(t *testing.T) {
	t.Parallel()
	s := nodetest.Server(t, sandbox.Options{})
	first := nodetest.Bucket("first", s, 1, "app1")
	n := nodetest.Start(t, nodetest.Config(first))
	n.End(n.Close)
	n.ReloadWith(t, nodetest.Config(first, nodetest.Bucket("second", s, 1, "app2")))
	if got := len(n.Status().Buckets()); got != 1 {
		t.Errorf("the node has %d buckets", got)
	}
}
