package fleet_test

import (
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/internal/testing/testwait"
)

// During a rolling rename of a bucket, both names share one limit.
func TestRenamedBucketKeepsItsLimit(t *testing.T) {
	t.Parallel()
	const limit = 4
	r := nodetest.NewFleet(t, limit, "node-1")
	r.Start(r.Config("node-1"))
	c := r.Config("node-2")
	c.Buckets[0].ID, c.Buckets[0].FormerID = "orders", c.Buckets[0].ID
	renamed := r.Start(c)
	r.AwaitGrants()
	l := r.Traffic("WAITFOR DELAY '00:00:00.100'")
	first := l.Run(2*limit, 0)
	nodetest.Eventually(t, "clients of the first use the limit", func() bool { return r.Nodes[0].InUse() == limit })
	second := l.Run(2*limit, 1)
	nodetest.Eventually(t, "both have a part", func() bool { return r.Nodes[0].InUse() > 0 && renamed.InUse() > 0 })
	testwait.Pause(t.Context(), time.Second) // let the load run on both nodes
	second()
	first()
	r.CheckPeak(limit)
	if b := renamed.Slots(); b.Bucket != "orders" || b.Limit != limit {
		t.Errorf("the node shows %+v", b)
	}
	if _, there := renamed.Metric(t, `proxy_slots_owned{bucket_id="orders"}`); !there {
		t.Error("its metrics do not have the new name")
	}
}
