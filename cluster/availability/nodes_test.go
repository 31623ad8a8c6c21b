package availability_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

const limit = 6

func config(f *nodetest.Fleet, name string) *configs.Config {
	c := f.Config(name)
	c.Proxy.Pooling, c.Recovery.Key = configs.PoolingTransaction, "0123456789abcdef0123456789abcdef"
	return c
}

func login(features ...tds.Feature) tdstest.ClientConfig {
	return tdstest.ClientConfig{
		Encryption: tds.EncryptNotSupported,
		Login:      tds.Login7{Version: tds.V74, UserName: nodetest.User, Password: nodetest.Password, Database: "app1", Features: features},
	}
}

func connect(t *testing.T, n *nodetest.Node, features ...tds.Feature) *tdstest.Client {
	t.Helper()
	c := n.Dial(t)
	must(t, c.Connect(login(features...)))
	expectServed(t, c)
	return c
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// query returns the number of the error that a request gets, or 0.
func query(t *testing.T, c *tdstest.Client) refusal.Cause {
	t.Helper()
	must(t, c.Batch("SELECT 1", 0))
	r, err := c.Read()
	must(t, err)
	for _, e := range r.Errors() {
		return refusal.Cause(e.Number)
	}
	return 0
}

func expectServed(t *testing.T, c *tdstest.Client) {
	t.Helper()
	if cause := query(t, c); cause != 0 {
		t.Fatalf("the request failed with error %d", cause)
	}
}

func awaitLog(t *testing.T, n *nodetest.Node, text string) {
	t.Helper()
	nodetest.Eventually(t, "the log has "+text, func() bool { return strings.Contains(n.Log.String(), text) })
}

func awaitReady(t *testing.T, n *nodetest.Node) {
	t.Helper()
	nodetest.Eventually(t, "the node is ready", func() bool { return n.Status().Unready() == "" })
}

// setQueueTimeout lets waits fail quickly only while a test expects that.
func setQueueTimeout(t *testing.T, n *nodetest.Node, d time.Duration) {
	t.Helper()
	c := *n.Config
	c.Proxy.QueueTimeout = d
	n.ReloadWith(t, &c)
}

// fence stops Redis, and waits until the node has closed its client port.
func fence(t *testing.T, f *nodetest.Fleet, n *nodetest.Node) {
	t.Helper()
	closings := func() int { return strings.Count(n.Log.String(), "client port closed") }
	before := closings()
	f.Redis.Stop(false)
	nodetest.Eventually(t, "the client port is closed", func() bool { return closings() > before })
	setQueueTimeout(t, n, time.Second)
}

func TestAFencedNodeReleasesOnlyClientsThatFail(t *testing.T) {
	t.Parallel()
	f := nodetest.NewFleet(t, limit)
	f.UseShortTimings()
	n := f.Start(config(f, "node-1"))
	f.Join = "" // the nodes never reach each other
	awaitReady(t, f.Start(config(f, "node-2")))
	awaitReady(t, n)
	failing, canceling, idle := connect(t, n), connect(t, n), connect(t, n, tds.Feature{ID: tds.FeatureSessionRecovery})
	fence(t, f, n)

	nodetest.Eventually(t, "a failed wait ends with error 50016", func() bool { return query(t, failing) == refusal.SlotLost })
	nodetest.Eventually(t, "that client is disconnected", func() bool { return n.Clients() == 2 })

	setQueueTimeout(t, n, testwait.Timeout)
	nodetest.Eventually(t, "a client that cancels and retries at once is disconnected", func() bool {
		for range 20 {
			if canceling.Batch("SELECT 1", 0) != nil {
				return true
			}
			testwait.Pause(t.Context(), 50*time.Millisecond) // the driver's command timeout
			if canceling.Attention() != nil {
				return true
			}
			if _, err := canceling.Read(); err != nil {
				return true
			}
		}
		return false
	})

	must(t, idle.Batch("SELECT 1", 0))
	must(t, f.Redis.Restart(false))
	r, err := idle.Read()
	must(t, err)
	must(t, r.Err())
	expectServed(t, idle)
}

func TestClientsStayIfNoNodeCanServe(t *testing.T) {
	t.Parallel()
	for name, nodes := range map[string]int{"one node": 1, "two nodes": 2} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := nodetest.NewFleet(t, limit)
			f.UseShortTimings()
			for _, name := range nodetest.Names(nodes) {
				f.Start(config(f, name))
			}
			f.AwaitGrants()
			n := f.Nodes[0]
			c := connect(t, n)
			fence(t, f, n)
			for range 3 {
				if cause := query(t, c); cause == 0 || cause.Describe().Closes {
					t.Fatalf("the request got error %d", cause)
				}
			}
			setQueueTimeout(t, n, testwait.Timeout)
			must(t, f.Redis.Restart(false))
			expectServed(t, c)
		})
	}
}

// failLogin makes a client log in, so that the node notices that its server is unreachable.
func failLogin(t *testing.T, n *nodetest.Node) {
	t.Helper()
	nodetest.Eventually(t, "the connections are closed", func() bool { return n.Gauges().Open.Load() == 0 })
	c, l := n.Dial(t), login()
	l.Login.AppName, l.Login.UserName = "new", "other"
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = c.Connect(l) // it fails, at the latest when c is closed
	}()
	nodetest.Eventually(t, "the server is unreachable", func() bool { return n.Gauges().Failure.Load() != nil })
	must(t, c.Close())
	<-done
}

func TestANodeThatReachesNoServer(t *testing.T) {
	t.Parallel()
	f := nodetest.NewFleet(t, limit)
	// Each node has its own server, so that only one node loses it.
	own, unused := nodetest.Server(t, sandbox.Options{}), nodetest.Server(t, sandbox.Options{})
	c, other := config(f, "node-1"), nodetest.Bucket("bucket-002", nodetest.Server(t, sandbox.Options{}), limit, "app2")
	c.Buckets = []configs.Bucket{nodetest.Bucket("bucket-001", own, limit, "app1"), nodetest.Bucket("bucket-002", unused, limit, "app2")}
	n := f.Start(c)
	c = config(f, "node-2")
	c.Buckets = append(c.Buckets, other)
	peer := f.Start(c)
	f.AwaitGrants()
	old := connect(t, n)
	connect(t, n, tds.Feature{ID: tds.FeatureSessionRecovery})

	addresses := []string{own.Addr().String(), unused.Addr().String()}
	must(t, own.Crash())
	must(t, unused.Crash())
	failLogin(t, n)
	awaitLog(t, n, "node is cut off from the servers")
	if code, h := n.Health(t); code != http.StatusServiceUnavailable || !strings.Contains(h.Why, "reaches no server, while node node-2") {
		t.Errorf("/health has status %d and the reason %q", code, h.Why)
	}
	if why := peer.Status().Unready(); why != "" || f.SQL.TotalLogins() > 0 {
		t.Errorf("the idle peer has logged in %d times, and is not ready because %q", f.SQL.TotalLogins(), why)
	}
	stop := f.Traffic("WAITFOR DELAY '00:00:00.300'").Run(2*limit, 1)
	nodetest.Eventually(t, "the peer uses all slots", func() bool { return peer.InUse() == limit })
	stop()
	nodetest.Eventually(t, "the client with session recovery has left", func() bool { return n.Clients() == 1 })

	must(t, own.Restart(addresses[0]))
	must(t, unused.Restart(addresses[1]))
	nodetest.Eventually(t, "the node is ready, and knows that both servers are back", func() bool {
		code, h := n.Health(t)
		return code == http.StatusOK && h.Buckets[0].Status == "ok" && h.Buckets[1].Status == "ok"
	})
	expectServed(t, old)
	f.CheckPeak(limit)
}

func TestNodesStayReadyInAnOutageOfTheServer(t *testing.T) {
	t.Parallel()
	f := nodetest.NewFleet(t, limit)
	for _, name := range nodetest.Names(2) {
		f.Start(config(f, name))
	}
	f.AwaitGrants()
	must(t, f.SQL.Crash())
	failLogin(t, f.Nodes[0])
	nodetest.Eventually(t, "the idle peer has probed the server", func() bool { return f.Nodes[1].Gauges().Failure.Load() != nil })
	testwait.Pause(t.Context(), 10*time.Second) // the outage lasts for several checks
	for _, n := range f.Nodes {
		if why := n.Status().Unready(); why != "" || strings.Contains(n.Log.String(), "cut off") {
			t.Errorf("%s was not ready: %s", n.Config.Proxy.InstanceID, why)
		}
	}
}

func TestANodeThatReachesOneServerStaysReady(t *testing.T) {
	t.Parallel()
	f := nodetest.NewFleet(t, limit)
	own, unused := nodetest.Server(t, sandbox.Options{}), nodetest.Server(t, sandbox.Options{})
	for i, first := range []*sandbox.Server{own, f.SQL} {
		c := config(f, nodetest.Names(2)[i])
		c.Buckets = []configs.Bucket{nodetest.Bucket("bucket-001", first, limit, "app1"), nodetest.Bucket("bucket-002", unused, limit, "app2")}
		f.Start(c)
	}
	f.AwaitGrants()
	n := f.Nodes[0]
	must(t, own.Crash())
	failLogin(t, n)
	nodetest.Eventually(t, "the node has probed its other server", func() bool { return unused.Stats().PeakConnections > 0 })
	testwait.Pause(t.Context(), 4*time.Second) // the outage outlasts the probes
	if why := n.Status().Unready(); why != "" || strings.Contains(n.Log.String(), "cut off") {
		t.Errorf("the node was not ready: %s", why)
	}
}
