package leak

import (
	"net"
	"slices"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/testing/testwait"
)

// deliveryWait is how long a response to DDL waits for the other nodes to learn of the change.
const deliveryWait = 100 * time.Millisecond

// dayNodes are the nodes in front of the pooled server: a single node, or a fleet.
type dayNodes struct {
	day   *day
	all   []*nodetest.Node
	fleet *nodetest.Fleet // nil for a single node
	late  bool            // a response may not have waited until the other nodes knew of its change
}

func (ns *dayNodes) config(i int) *configs.Config {
	d := ns.day
	b := nodetest.Bucket("bucket-001", d.servers[0], d.pool)
	b.ConnectionTimeout = new(responseTimeout) // a busy machine must not look like an outage
	if d.bucketLogin {
		b.Username, b.Password = "reader", configs.Secret(d.readerPassword)
	}
	c := nodetest.ConsoleConfig(b)
	if ns.fleet != nil {
		users := c.Admin.Users
		c = ns.fleet.Config(nodetest.Names(len(ns.all))[i])
		c.Buckets, c.Admin.Users = []configs.Bucket{b}, users
	}
	c.DefaultBucket, c.Log.Level = b.ID, *flagDayLog
	c.Proxy.Pooling, c.Proxy.QueueTimeout = configs.PoolingTransaction, responseTimeout // see sendPooled
	c.Pool.ShareDatabases, c.BackendTLS.Mode = d.shareDatabases, configs.BackendTLSOff
	return c
}

func (ns *dayNodes) start() {
	if len(ns.all) > 1 {
		ns.fleet = nodetest.NewFleet(ns.day.t, ns.day.pool)
		ns.fleet.Hold, ns.fleet.Key = time.Minute, recoveryKey // a busy machine must not fence a node
	}
	for i := range ns.all {
		ns.startNode(i)
	}
	ns.awaitReady()
}

func (ns *dayNodes) startNode(i int) {
	ns.day.note("  node-%d starts", i+1)
	if ns.fleet == nil {
		ns.all[i] = nodetest.Start(ns.day.t, ns.config(i))
	} else {
		ns.all[i] = ns.fleet.Start(ns.config(i))
	}
}

// restart replaces a node, which must have no clients.
func (ns *dayNodes) restart(i int) {
	old := ns.all[i]
	old.End(old.Close)
	if f := ns.fleet; f != nil {
		f.Nodes = slices.DeleteFunc(f.Nodes, func(n *nodetest.Node) bool { return n == old })
		f.Join = f.Nodes[0].Fleet().Addr()
	}
	ns.startNode(i)
	ns.awaitReady()
}

func (ns *dayNodes) awaitReady() {
	if ns.fleet == nil {
		return
	}
	ns.fleet.AwaitGrants()
	for _, n := range ns.all {
		testwait.Until(ns.day.t, "the client port is open", func() bool {
			conn, err := net.Dial("tcp", n.TDS().String())
			return err == nil && conn.Close() == nil
		})
	}
}

func (ns *dayNodes) reload() {
	for i, n := range ns.all {
		c := ns.config(i)
		c.Gossip, c.Limits = n.Config.Gossip, n.Config.Limits
		n.ReloadWith(ns.day.t, c)
	}
}

// command runs a console command on every node.
func (ns *dayNodes) command(text string) {
	ns.day.note("  console: %s", text)
	for _, n := range ns.all {
		nodetest.Rows(ns.day.t, n.Console(ns.day.t, configs.RoleAdmin), text)
	}
}

// noteChange is called after an administrator's request. If a response was faster than deliveryWait,
// the other nodes must know of its change. After a slower one, the machine may have been too busy.
func (ns *dayNodes) noteChange(admin *dayConn) {
	ns.late = ns.late || ns.fleet != nil && admin.node != nil && admin.slowest >= deliveryWait
}

// takeLate reports whether a node may have missed a change since the last call.
func (ns *dayNodes) takeLate() (late bool) {
	late, ns.late = ns.late, false
	return late
}

func (ns *dayNodes) inUse() (n int) {
	for _, node := range ns.all {
		n += node.InUse()
	}
	return n
}

// atRest reports whether no request waits, and no connection is being opened, reset or closed.
func (ns *dayNodes) atRest() bool {
	return !slices.ContainsFunc(ns.all, func(n *nodetest.Node) bool {
		g := n.Gauges()
		return g.Waiting.Load()+g.Dialing.Load()+g.Cleaning.Load()+g.Closing.Load() > 0
	})
}
