package fleet_test

import (
	"context"
	"database/sql"
	"encoding/json"
	"net/http"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/cluster/fleet"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
)

// withLimit returns the node's configuration with a different max_connections.
func withLimit(n *nodetest.Node, limit int) *configs.Config {
	c := *n.Config
	c.Buckets = []configs.Bucket{c.Buckets[0]}
	c.Buckets[0].MaxConnections = limit
	return &c
}

// An operator changes max_connections on one node at a time.
func TestReloadChangesTheLimitOfTheFleet(t *testing.T) {
	t.Parallel()
	r := nodetest.NewFleet(t, 6, "node-1")
	r.UseShippedLoans()
	r.StartAll("node-1", "node-2")
	first, second := r.Nodes[0], r.Nodes[1]
	fleetPage(t, r)
	nodetest.Eventually(t, "both know the limit", func() bool { return first.Slots().Limit == 6 && second.Slots().Limit == 6 })
	l := r.Traffic("WAITFOR DELAY '00:00:00.100'")
	stop := l.Run(14, 0)
	useAll := func(n *nodetest.Node, limit int) {
		t.Helper()
		release := l.Occupy(n, limit)
		defer release()
		if inUse, sessions := n.InUse(), r.SQL.Sessions(); inUse != limit || sessions > limit {
			t.Errorf("%d connections in use and %d sessions at the server, with a limit of %d", inUse, sessions, limit)
		}
	}
	useAll(first, 6)

	first.ReloadWith(t, withLimit(first, 10))
	useAll(first, 10)
	second.AwaitProblem(t, "different max_connections", "10 is in effect", "configured with 6")
	first.AwaitProblem(t, "different max_connections", "10 is in effect")
	if code, h := second.Health(t); code != http.StatusOK || h.Status != "degraded" {
		t.Errorf("with a conflict /health says %d, %s", code, h.Status)
	}
	second.ReloadWith(t, withLimit(second, 10))
	for _, n := range r.Nodes {
		nodetest.Eventually(t, "the conflict is over", func() bool { _, h := n.Health(t); return len(h.Fleet.Problems) == 0 })
	}
	stop()
	r.CheckPeak(10)

	// Eight clients are busy when the limit drops to 4.
	var conns []*sql.DB
	for range 8 {
		db := first.Open(t, "app1")
		db.SetMaxOpenConns(1)
		nodetest.One[int](t, db, "SELECT 1")
		conns = append(conns, db)
	}
	ended := make(chan error, len(conns))
	for _, c := range conns {
		go func() {
			ended <- c.QueryRowContext(context.Background(), "WAITFOR DELAY '00:00:01' SELECT 1").Scan(new(int))
		}()
	}
	nodetest.Eventually(t, "eight are in use", func() bool { return first.InUse() == 8 })
	first.ReloadWith(t, withLimit(first, 4))
	second.ReloadWith(t, withLimit(second, 4))
	nodetest.Eventually(t, "the fleet's limit is 4", func() bool { return first.Slots().Limit == 4 && second.Slots().Limit == 4 })
	for range conns {
		if err := <-ended; err != nil {
			t.Error("a busy client was cut:", err)
		}
	}
	for _, c := range conns {
		nodetest.MustClose(t, c)
	}
	down := time.Now()
	nodetest.Eventually(t, "no more than four are open", func() bool { return r.SQL.Sessions() <= 4 })
	t.Logf("lowered: four are open %v after the clients were done", time.Since(down))
	nodetest.Eventually(t, "and owned", func() bool { return first.Slots().Owned+second.Slots().Owned <= 4 })
	stop = l.Run(14, 1)
	useAll(second, 4)
	stop()
	if n := l.Failed.Load(); n > 0 {
		t.Errorf("%d requests failed", n)
	}
}

// A bucket that is removed and added again shares its slots with the old bucket's remaining
// clients.
func TestBucketThatComesBackCountsItsOldConnections(t *testing.T) {
	t.Parallel()
	r := nodetest.NewFleet(t, 3)
	r.StartAll("node-1")
	n := r.Nodes[0]
	var old []*sql.DB
	for range 3 {
		db := n.Open(t, "app1")
		db.SetMaxOpenConns(1)
		nodetest.One[int](t, db, "SELECT 1")
		old = append(old, db)
	}
	without := *n.Config
	without.Buckets = nil
	n.ReloadWith(t, &without)
	n.ReloadWith(t, n.Config)
	db := n.Open(t, "app1")
	answered := make(chan error, 1)
	go func() { answered <- db.PingContext(context.Background()) }()
	nodetest.Eventually(t, "a new client waits", func() bool {
		v, _ := n.Metric(t, `proxy_queue_length{bucket_id="bucket-001"}`)
		return v == 1
	})
	for _, db := range old {
		nodetest.MustClose(t, db)
	}
	if err := <-answered; err != nil {
		t.Error(err)
	}
	r.CheckPeak(3)
}

// fleetPage checks /debug/actors for an idle fleet.
func fleetPage(t *testing.T, r *nodetest.Fleet) {
	t.Helper()
	// A node has a share only once it has had slots. While Redis is slow, slots move only on demand.
	for _, n := range r.Nodes {
		db := n.Open(t, "app1")
		nodetest.One[int](t, db, "SELECT 1")
		nodetest.MustClose(t, db)
	}
	n := r.Nodes[0]
	var rep struct {
		Fleet   *fleet.Report         `json:"fleet"`
		Buckets []status.BucketHealth `json:"buckets"`
	}
	defer func() {
		if t.Failed() {
			t.Logf("the report: %+v", rep.Fleet)
		}
	}()
	nodetest.Eventually(t, "ledger and gossip agree that all slots are owned, and there is no problem", func() bool {
		_, body := n.Get(t, "health", "/debug/actors")
		rep.Fleet, rep.Buckets = nil, nil
		if err := json.Unmarshal([]byte(body), &rep); err != nil {
			t.Fatal(err)
		}
		if rep.Fleet == nil || len(rep.Fleet.Buckets) != 1 || rep.Fleet.LedgerError != "" || len(rep.Fleet.Problems) > 0 {
			return false
		}
		b := rep.Fleet.Buckets[0]
		for _, sh := range b.Nodes {
			if sh.Difference != 0 || sh.Ledger < 0 {
				return false
			}
		}
		return len(b.Nodes) == 2 && b.Owned == r.Limit && b.Ledger == r.Limit && b.Limit == r.Limit
	})
	f := rep.Fleet
	if f.View.Phase != "inside" || f.View.Ledger != "open" || f.View.Session == "" || f.View.Members != 2 || len(f.View.Buckets) != 1 {
		t.Errorf("view: %+v", f.View)
	}
	if len(f.Nodes) != 2 || f.Nodes[0].Node != "node-1" || f.Nodes[1].State != "alive" || f.Nodes[1].Version != "test" || f.Nodes[1].Addr == "" {
		t.Errorf("nodes: %+v", f.Nodes)
	}
	if sh := f.Buckets[0].Nodes; !sh[0].Self || sh[1].Self || sh[1].Node != "node-2" {
		t.Errorf("shares: %+v", sh)
	}
	_, nodes := n.Get(t, "health", "/debug/actors?show=nodes&format=text")
	for _, want := range []string{"owned_by_ledger", "node-1", "node-2", "alive"} {
		if !strings.Contains(nodes, want) {
			t.Errorf("the nodes do not have %q:\n%s", want, nodes)
		}
	}
}

func TestRemovedBucketLeavesTheFleetViews(t *testing.T) {
	t.Parallel()
	r := nodetest.NewFleet(t, 6)
	for _, name := range nodetest.Names(2) {
		c := r.Config(name)
		c.Buckets = append(c.Buckets, nodetest.Bucket("gone", r.SQL, 4))
		c.Routes = []configs.Route{{AppName: "old", Bucket: "gone"}, {Bucket: "bucket-001"}}
		r.Start(c)
	}
	r.AwaitGrants()
	first, second := r.Nodes[0], r.Nodes[1]
	remove := func(n *nodetest.Node) {
		c := *n.Config
		c.Buckets, c.Routes = c.Buckets[:1], c.Routes[1:]
		n.ReloadWith(t, &c)
	}
	listed := func(n *nodetest.Node) (views int) {
		var page struct{ Fleet json.RawMessage } // only the fleet section, because recent statements still name the bucket
		if _, body := n.Get(t, "health", "/debug/actors"); json.Unmarshal([]byte(body), &page) != nil {
			t.Fatal(body)
		}
		_, nodes := n.Get(t, "health", "/debug/actors?show=nodes")
		var metrics strings.Builder
		n.Fleet().WriteMetrics(&metrics)
		for _, text := range []string{string(page.Fleet), nodes, metrics.String()} {
			if strings.Contains(text, `"gone"`) {
				views++
			}
		}
		return views
	}
	client := second.Open(t, "app1", "app name", "old")
	nodetest.One[int](t, client, "SELECT 1")
	remove(first)
	nodetest.Eventually(t, "the bucket is listed for the node that still uses it", func() bool { return first.Fleet().Buckets()["gone"].InUse == 1 && listed(first) == 3 })
	nodetest.MustClose(t, client)
	remove(second)
	nodetest.Eventually(t, "no view lists the bucket", func() bool { return listed(first)+listed(second) == 0 })
	if kept := first.Fleet().Report(t.Context()).Buckets; len(kept) != 1 || kept[0].Bucket != "bucket-001" {
		t.Errorf("the remaining buckets are %+v", kept)
	}
}
