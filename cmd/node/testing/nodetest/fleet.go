package nodetest

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/keeper"
	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/limits"
	"sluice.internal/sluice.git/limits/redisledger"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/sandbox/redisd"
)

// Fleet is several nodes and an embedded Redis in front of one SQL server, which counts its
// sessions independently. Exported fields may be changed before nodes are created.
type Fleet struct {
	Redis     *redisd.Server
	SQL       *sandbox.Server
	Limit     int
	Witnesses []string
	Key       configs.Secret
	Hold      time.Duration
	Loan      time.Duration
	Heartbeat time.Duration
	StateDir  string
	Join      string // gossip address that the next node joins; "" for the first node
	Nodes     []*Node

	t *testing.T
}

// Timings for a fleet whose test waits for the slot timeout. A machine that stalls for longer than
// ShortHold fences its nodes.
const (
	ShortHold      = 10 * time.Second
	ShortLoan      = time.Second
	ShortHeartbeat = 300 * time.Millisecond
)

// NewFleet returns a fleet without nodes. It has the default slot timeout, so that a busy machine
// does not cause nodes to fence. Heartbeats and loans are shorter, because tests wait for them.
func NewFleet(t *testing.T, limit int, witnesses ...string) *Fleet {
	t.Helper()
	f := &Fleet{
		t: t, Limit: limit, Witnesses: witnesses, Hold: configs.Defaults().Limits.HoldTime, Loan: 6 * time.Second, Heartbeat: 500 * time.Millisecond,
		StateDir: t.TempDir(), SQL: Server(t, sandbox.Options{}),
	}
	var err error
	if f.Redis, err = redisd.Start(loopbackAddr(Port(t))); err != nil { // a reserved port, because tests restart Redis
		t.Fatal(err)
	}
	t.Cleanup(f.Redis.Close)
	return f
}

// UseShortTimings switches the fleet to the short timings, or skips the test under -short. A fleet cannot run
// in virtual time, so a stall of the machine can fence a node before the test does.
func (f *Fleet) UseShortTimings() {
	f.t.Helper()
	if testing.Short() {
		f.t.Skip("depends on speed: a stall of the machine can outlast the short slot timeout, or a loan")
	}
	f.Hold, f.Loan, f.Heartbeat = ShortHold, ShortLoan, ShortHeartbeat
}

// UseShippedLoans is for tests whose clients wait for slots, and must not fail. A node borrows slots whenever
// Redis answers slowly, and a machine that stalls for over a third of Loan aborts their connections. So under
// -short, where no test may depend on speed, loans last twice as long.
func (f *Fleet) UseShippedLoans() {
	f.Loan = configs.Defaults().Limits.LoanTime
	if testing.Short() {
		f.Loan *= 2
		f.Hold = 3 * f.Loan
	}
}

// Config returns the configuration for a node of this fleet.
func (f *Fleet) Config(name string) *configs.Config {
	c := Config(Bucket("bucket-001", f.SQL, f.Limit, "app1"))
	c.Proxy.InstanceID = name
	c.Proxy.QueueTimeout = testwait.Timeout // clients wait while slots move
	c.Redis.Addr, c.Redis.HeartbeatInterval = f.Redis.Addr(), f.Heartbeat
	c.Gossip.BindAddr, c.Gossip.BindPort, c.Gossip.PeerPort = "127.0.0.1", 0, 0
	c.Gossip.ClusterName, c.Gossip.SecretKey = "test", f.Key
	if f.Join != "" {
		c.Gossip.Join = []string{f.Join}
	}
	c.Limits.HoldTime, c.Limits.LoanTime, c.Limits.StateDir = f.Hold, f.Loan, f.StateDir
	c.Limits.Witnesses = f.Witnesses
	c.Limits.Guard = false     // the guard would be a second process of the test binary
	c.Pool.ServerKeepAlive = 0 // the server is on loopback and responds at once
	return c
}

// Start adds a node to the fleet.
func (f *Fleet) Start(c *configs.Config, options ...Option) *Node {
	f.t.Helper()
	if len(f.Nodes) == 0 {
		c.Limits.Bootstrap = true
	}
	n := Start(f.t, c, options...)
	f.Nodes = append(f.Nodes, n)
	if f.Join == "" {
		f.Join = n.Fleet().Addr()
	}
	return n
}

// StartAll starts nodes with these names and waits until they are one fleet.
func (f *Fleet) StartAll(names ...string) {
	f.t.Helper()
	for _, name := range names {
		f.Start(f.Config(name))
	}
	f.AwaitGrants()
}

// AwaitGrants waits until the nodes have formed one fleet and can be granted slots. Until then
// a node does not survive an outage of Redis.
func (f *Fleet) AwaitGrants() {
	f.t.Helper()
	Eventually(f.t, "all nodes are in the fleet and may get slots", func() bool {
		for _, n := range f.Nodes {
			if v := n.Fleet().View(); n.Fleet().Members() != len(f.Nodes) || v.Members != len(f.Nodes) || !v.Granting || n.Status().Unready() != "" {
				return false
			}
		}
		return true
	})
}

// Names returns node-1 to node-n.
func Names(n int) []string {
	var names []string
	for i := range n {
		names = append(names, fmt.Sprintf("node-%d", i+1))
	}
	return names
}

// CheckPeak fails the test if the server ever saw more than limit sessions or connections.
func (f *Fleet) CheckPeak(limit int) {
	f.t.Helper()
	st := f.SQL.Stats()
	f.t.Logf("witness: at most %d sessions, %d connections of %d; %d logins", st.PeakSessions, st.PeakConnections, limit, st.TotalLogins)
	if st.PeakSessions > limit || st.PeakConnections > limit {
		f.t.Errorf("the server saw %d sessions and %d connections, %d are allowed", st.PeakSessions, st.PeakConnections, limit)
	}
}

// InUse returns the number of server connections that the node's clients are using.
func (n *Node) InUse() int { return int(n.Gauges().InUse()) }

// Slots returns the slot state of the node's only bucket.
func (n *Node) Slots() limits.BucketView {
	for _, b := range n.Fleet().View().Buckets {
		return b
	}
	return limits.BucketView{}
}

// Health returns the status code and body of /health.
func (n *Node) Health(t *testing.T) (int, status.Health) {
	t.Helper()
	code, body := n.Get(t, "health", "/health")
	var h status.Health
	if err := json.Unmarshal([]byte(body), &h); err != nil {
		t.Fatal(err)
	}
	return code, h
}

// AwaitProblem waits until /health shows a problem that has all of the words.
func (n *Node) AwaitProblem(t *testing.T, words ...string) {
	t.Helper()
	var h status.Health
	found := false
	defer func() {
		if !found {
			t.Logf("/health shows %+v", h.Fleet)
		}
	}()
	Eventually(t, fmt.Sprintf("%s complains of %q", n.Config.Proxy.InstanceID, words), func() bool {
		_, h = n.Health(t)
		found = slices.ContainsFunc(h.Fleet.Problems, func(problem string) bool {
			return !slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(problem, w) })
		})
		return found
	})
}

// Ledger opens a fleet's ledger without joining the fleet.
func Ledger(t *testing.T, redis, cluster string) keeper.Ledger {
	t.Helper()
	l, err := redisledger.Open(redisledger.Config{Addrs: []string{redis}, Key: redisledger.Key(cluster)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { MustClose(t, l) })
	return l
}

// SessionsOf returns the ledger's sessions for a node name.
func SessionsOf(t *testing.T, l keeper.Ledger, name string) map[limits.Session]limits.State {
	t.Helper()
	reply, err := l.Do(t.Context(), limits.List{})
	if err != nil {
		t.Fatal(err)
	}
	out := map[limits.Session]limits.State{}
	for s, st := range reply.Sessions {
		if s.Name() == name {
			out[s] = st
		}
	}
	return out
}
