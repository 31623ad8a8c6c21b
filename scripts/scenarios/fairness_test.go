package main

import (
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/scripts/load"
	"sluice.internal/sluice.git/scripts/rig"
)

// One large tenant has 500 busy clients, spread over three nodes. Ten small tenants have one client
// each: nine on the first node, and one on the second. With a limit of 20, a small tenant's fair
// share is one connection. Each must get at least 80% of that share, whichever node it uses.
func TestProgramSharesAFleetByTenant(t *testing.T) {
	const (
		want   = 0.8
		hold   = 400 * time.Millisecond
		settle = 5 * time.Second
		span   = 20 * time.Second // one transaction changes the result by 2%
		busy   = 500
		limit  = 20
	)
	small := []int{0, 0, 0, 0, 0, 0, 0, 0, 0, 1} // the node of each small tenant
	o := programs(t)
	c, err := rig.NewCluster(t.Context(), (&trial{opts: o, fleet: fleet{
		nodes: 3, witnesses: 3, buckets: 1, limit: limit, set: []string{"fairness.tenant=application", "proxy.queue_timeout=1m"},
	}}).options(filepath.Join(t.TempDir(), "fleet")))
	if err != nil {
		t.Fatal(err)
	}
	var runs []*load.Run
	defer func() { // clients that wait in a queue end with the nodes
		for _, r := range runs {
			r.Stop()
		}
		if err := c.Close(); err != nil {
			t.Error(err)
		}
		for _, r := range runs {
			_, _ = r.Wait()
		}
	}()
	if err := c.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	rows := 0
	start := func(node, clients int, tenant string) *load.Run {
		conf := saturatingLoad(clients, hold)
		conf.Target = load.Target{Addr: c.Nodes[node].Addr(c.Nodes[node].Ports.TDS), User: rig.User, Password: rig.Password, Params: map[string]string{"app name": tenant}}
		conf.Buckets, conf.FirstRow, conf.Duration, conf.OperationTimeout = equalBuckets(1), rows, time.Minute, time.Minute
		conf.RampUp = time.Second
		rows += clients
		r, err := load.Start(t.Context(), conf, nil)
		if err != nil {
			t.Fatal(err)
		}
		return r
	}
	for node := range c.Nodes {
		runs = append(runs, start(node, busy/len(c.Nodes), "large"))
	}
	for i, node := range small {
		runs = append(runs, start(node, 1, fmt.Sprint("small", i)))
	}
	served := func() (operations []int64) {
		for _, r := range runs {
			var n int64
			for _, p := range r.Series() {
				n += p.Operations
				if p.Errors+p.Wrong > 0 {
					t.Errorf("%+v", p)
				}
			}
			operations = append(operations, n)
		}
		return operations
	}
	testwait.Pause(t.Context(), settle)
	before, began := served(), time.Now()
	testwait.Pause(t.Context(), span)
	after, took := served(), time.Since(began)
	// Compute the mean number of connections that each run's transactions used.
	used, all := make([]float64, len(runs)), 0.0
	for i := range runs {
		used[i] = float64(after[i]-before[i]) * hold.Seconds() / took.Seconds()
		all += used[i]
	}
	// A connection is unused between two transactions, and for longer on a busy machine. To exclude
	// those gaps, take the measured use per connection as one fair share.
	one := all / limit
	for i, n := range used[len(c.Nodes):] {
		t.Logf("small%d on %s: %.2f of its share", i, c.Nodes[small[i]].Name, n/one)
		if n < want*one {
			t.Errorf("want %.2f", want)
		}
	}
	if all < limit/2 {
		t.Errorf("all use %.1f connections of %d", all, limit)
	}
	t.Logf("all use %.1f connections", all)
}
