package fleet_test

import (
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
)

// Two fleets with the same name and Redis share each limit, and report that.
func TestTwoFleetsWithOneName(t *testing.T) {
	t.Parallel()
	r := nodetest.NewFleet(t, 8)
	r.Start(r.Config("node-1"))
	r.Join = ""
	r.Start(r.Config("other-1"))
	for _, n := range r.Nodes {
		n.Fleet().Strangers.After = time.Second
	}
	r.Nodes[0].AwaitProblem(t, "not gossip members: other-1", "cluster_name")
	r.Nodes[1].AwaitProblem(t, "not gossip members: node-1", "cluster_name")
}
