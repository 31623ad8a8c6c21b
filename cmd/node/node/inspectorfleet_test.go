package node_test

import (
	"database/sql"
	"sync"
	"testing"
	"time"

	"sluice.internal/sluice.git/analysis/inspect"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
)

// The first node has an open edit, the second has two requests that it blocks, and the third wants every other slot.
func TestOnlyAnIdleNodeLendsItsInspectionSlot(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for a stall; the packages bucket and limits test these rules in virtual time")
	}
	t.Parallel()
	const lock = "BEGIN TRAN EXEC sp_getapplock 'job', 'Exclusive', 'Transaction'"
	f := nodetest.NewFleet(t, 9)
	for _, name := range nodetest.Names(3) {
		c := f.Config(name)
		c.Proxy.Pooling = configs.PoolingTransaction
		c.Proxy.QueueTimeout = 3 * time.Minute
		c.Pool.InspectTransactions = true
		c.Buckets[0].Username = nodetest.User
		c.Buckets[0].Password = nodetest.Password
		f.Start(c)
	}
	f.AwaitGrants()
	var blocked sync.WaitGroup
	block := func(n *nodetest.Node, clients, served int) {
		var conns []*sql.Conn
		for range clients {
			conns = append(conns, n.Conn(t, "app1"))
		}
		for _, c := range conns {
			blocked.Go(func() { mustExecute(t, c, lock+" COMMIT") })
		}
		nodetest.Eventually(t, "the requests have connections", func() bool { return n.InUse() >= served && n.Gauges().Slots.Load() > int64(served) })
	}
	editor := f.Nodes[0].Conn(t, "app1")
	spid := nodetest.One[uint16](t, editor, lock+" SELECT SESSION_ID()")
	block(f.Nodes[1], 2, 2)
	block(f.Nodes[2], 8, 4)
	nodetest.Eventually(t, "the idle node has lent its slot", func() bool { return f.Nodes[0].Gauges().Slots.Load() == 1 })
	for _, n := range f.Nodes[1:] {
		question := n.Status().Buckets()[0].Inspector.Ask(spid, false, time.Hour, nil)
		nodetest.Eventually(t, "the server has answered", func() bool { return question.Answer().State == inspect.NotEmpty })
		question.Withdraw()
	}
	mustExecute(t, editor, "COMMIT")
	blocked.Wait()
	f.CheckPeak(f.Limit)
}
