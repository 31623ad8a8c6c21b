package node_test

import (
	"database/sql"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
)

// startReservingFleet starts three nodes with the settings of the AWS guide, five slots each, and a reserve of two each.
func startReservingFleet(t *testing.T) *nodetest.Fleet {
	f := nodetest.NewFleet(t, 15)
	for _, name := range nodetest.Names(3) {
		c := f.Config(name)
		c.Proxy.Pooling, c.Proxy.QueueTimeout = configs.PoolingTransaction, 3*time.Minute
		c.Pool.InspectTransactions, c.Pool.ReserveConnections = true, 6
		c.Buckets[0].Username, c.Buckets[0].Password = nodetest.User, nodetest.Password
		c.Routes = []configs.Route{{IgnoresErrors: new(true)}}
		f.Start(c)
	}
	f.AwaitGrants()
	t.Cleanup(func() {
		for _, n := range f.Nodes {
			t.Logf("slots at the end: %+v", n.Slots())
		}
	})
	return f
}

func mustExecute(t *testing.T, c *sql.Conn, text string) {
	if _, err := c.ExecContext(t.Context(), text); err != nil {
		t.Error(err)
	}
}

// Others wait for a program's lock on all nodes, and have taken what they may of the reserve. Then the program needs its
// second connection.
func TestReserveEndsADeadlockWithoutATimeLimit(t *testing.T) {
	t.Parallel()
	const lock = "EXEC sp_getapplock 'job', 'Exclusive', 'Transaction'"
	f := startReservingFleet(t)
	first, second := f.Nodes[0].Conn(t, "app1", "workstation id", "blocker"), f.Nodes[0].Conn(t, "app1", "workstation id", "blocker")
	var others []*sql.Conn
	for i := range 24 {
		others = append(others, f.Nodes[i%3].Conn(t, "app1", "workstation id", fmt.Sprint("pc", i)))
	}
	mustExecute(t, first, "BEGIN TRAN "+lock)
	var blocked sync.WaitGroup
	for _, c := range others {
		blocked.Go(func() { mustExecute(t, c, "BEGIN TRAN; "+lock+"; COMMIT") })
	}
	nodetest.Eventually(t, "the reserve is in use on every node", func() bool {
		inUse := 0
		for _, n := range f.Nodes {
			inUse += n.InUse()
		}
		return inUse >= f.Limit-2*len(f.Nodes) // each node keeps one connection for inspection, and the last of its reserve
	})
	nodetest.One[int](t, second, "BEGIN TRAN SELECT 1 COMMIT")
	mustExecute(t, first, "COMMIT")
	blocked.Wait()
	f.CheckPeak(f.Limit)
}

// Others wait for a program's lock on the other nodes, which have taken every slot that they may. Then the program
// needs its second connection.
func TestReserveEndsADeadlockOnAQuietNode(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for several stalls; the packages bucket and limits test these rules in virtual time")
	}
	t.Parallel()
	const lock = "EXEC sp_getapplock 'job', 'Exclusive', 'Transaction'"
	f := startReservingFleet(t)
	first, second := f.Nodes[0].Conn(t, "app1", "workstation id", "blocker"), f.Nodes[0].Conn(t, "app1", "workstation id", "blocker")
	var others []*sql.Conn
	for i := range 24 {
		others = append(others, f.Nodes[1+i%2].Conn(t, "app1", "workstation id", fmt.Sprint("pc", i)))
	}
	mustExecute(t, first, "BEGIN TRAN "+lock)
	var blocked sync.WaitGroup
	for _, c := range others {
		blocked.Go(func() { mustExecute(t, c, "BEGIN TRAN; "+lock+"; COMMIT") })
	}
	nodetest.Eventually(t, "the other nodes have stalled for longer than any holder of a slot is preferred", func() bool {
		return min(f.Nodes[1].Slots().Stalled, f.Nodes[2].Slots().Stalled) > 4*time.Second
	})
	for range 4 { // more than the nodes have last connections
		nodetest.One[int](t, second, "BEGIN TRAN SELECT 1 COMMIT")
	}
	mustExecute(t, first, "COMMIT")
	blocked.Wait()
	f.CheckPeak(f.Limit)
}

// Programs have taken every unreserved connection, and then each needs a second one on another node.
func TestReserveServesSecondConnectionsOnOtherNodes(t *testing.T) {
	t.Parallel()
	f := startReservingFleet(t)
	var programs, holding sync.WaitGroup
	const count = 6 // the limit, less the reserve and the connections for inspection
	holding.Add(count)
	for i := range count {
		host := fmt.Sprint("pc", i)
		first, second := f.Nodes[i%3].Conn(t, "app1", "workstation id", host), f.Nodes[(i+1)%3].Conn(t, "app1", "workstation id", host)
		programs.Go(func() {
			mustExecute(t, first, "BEGIN TRAN EXEC sp_getapplock '"+host+"', 'Exclusive', 'Transaction'")
			holding.Done()
			holding.Wait()
			mustExecute(t, second, "BEGIN TRAN SELECT 1 COMMIT")
			mustExecute(t, first, "COMMIT")
		})
	}
	programs.Wait()
	f.CheckPeak(f.Limit)
}

func TestHolderOfAnExtendedWaitIsNamed(t *testing.T) {
	t.Parallel()
	c := nodetest.Config(nodetest.Bucket("bucket-001", nodetest.Server(t, sandbox.Options{}), 1, "app1"))
	c.Proxy.Pooling, c.Proxy.QueueTimeout, c.Buckets[0].IgnoresErrors = configs.PoolingTransaction, 2*time.Second, true
	n := nodetest.Start(t, c)
	waiter, holder := n.Conn(t, "app1", "app name", "erp"), n.Conn(t, "app1", "app name", "erp")
	spid := nodetest.One[int](t, holder, "BEGIN TRAN SAVE TRAN s SELECT SESSION_ID()")
	var waiting sync.WaitGroup
	defer waiting.Wait()
	waiting.Go(func() { mustExecute(t, waiter, "SET DATEFIRST 3") })
	nodetest.Eventually(t, "the metric names the holder", func() bool {
		v, _ := n.Metric(t, fmt.Sprintf(`proxy_extended_wait_holder_seconds{bucket_id="bucket-001",spid="%d",app="erp"}`, spid))
		return v > 0
	})
	if _, text := n.Get(t, "health", "/debug/status"); !strings.Contains(text, fmt.Sprintf(`"spid":%d`, spid)) {
		t.Errorf("the status does not name the holder: %s", text)
	}
	mustExecute(t, holder, "COMMIT")
}
