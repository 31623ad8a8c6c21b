package leak

import (
	"net"
	"slices"
	"strconv"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/testing/testserver"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
)

// start starts the nodes, the server behind them and the servers for direct connections.
func (x *trial) start(t *testing.T) *nodetest.Fleet {
	x.stalls.start(t)
	x.t = t
	var b configs.Bucket
	if *flagExternal {
		x.server = testserver.DSN(t)
	}
	switch {
	case x.server != nil:
		b = x.oneServer(t)
	case *flagServer != "":
		b = x.twoServers(t)
	default:
		x.users = []account{{nodetest.User, nodetest.Password}, {"second", nodetest.Password}}
		o := sandbox.Options{Databases: []string{"app1", "app2"}, Logins: map[string]sandbox.Login{}, Contained: sameNameUsers}
		for _, u := range x.users {
			o.Logins[u.name] = sandbox.Login{Password: u.password}
		}
		if x.tenant != nil {
			o.Entra = x.tenant.Entra()
		}
		x.pooledServer = nodetest.Server(t, x.releases.Watch(t, o))
		for range 1 + x.clients/32 {
			x.directAddrs = append(x.directAddrs, nodetest.Server(t, o).Addr().String())
		}
		b = nodetest.Bucket("bucket-001", x.pooledServer, x.backends, "app1", "app2")
	}
	for _, addr := range append([]string{x.pooledServerAddr(b)}, x.directAddrs...) {
		installStoredCode(t, addr, tds.Login7{UserName: x.users[0].name, Password: x.users[0].password})
		if x.readers {
			x.runScript(addr, slices.Concat(readerSchema, x.extraSchema))
		}
	}
	x.bucket = b
	f := nodetest.NewFleet(t, x.backends)
	f.Hold, f.Loan, f.Key = time.Minute, 20*time.Second, recoveryKey // long timeouts, so that a busy machine does not disconnect clients
	nodes := 2
	if x.sequential {
		nodes = 1
	}
	for _, name := range nodetest.Names(nodes) {
		a := &place{name: name}
		a.start(f, x)
		x.places = append(x.places, a)
	}
	f.AwaitGrants()
	return f
}

// config returns a node's configuration.
func (x *trial) config(f *nodetest.Fleet, name string) *configs.Config {
	c := f.Config(name)
	c.Buckets = []configs.Bucket{x.bucket}
	connect := responseTimeout
	if x.faults > 0 {
		connect = 2 * time.Second // injected faults can stall logins
	}
	c.Buckets[0].ConnectionTimeout = &connect
	c.Proxy.Pooling = configs.PoolingTransaction
	c.Pool.CleanTimeout = 2 * time.Second
	if !x.sequential { // in a sequential trial, no client could end the identity hold with its next request
		c.Pool.IdentityHold = 30 * time.Second
	}
	c.Proxy.QueueTimeout, c.Pool.ShareDatabases = responseTimeout, x.acrossDatabases
	if x.sequential {
		c.Proxy.QueueTimeout = testwait.Timeout / 2
		c.Log.Level = "warn"
	}
	names := true // otherwise APP_NAME() may be another client's in a small pool
	c.Pool.MatchAppName = &names
	c.Pool.MatchHostName = !x.readsHostName // otherwise the first call of encrypted code after a write is refused
	c.BackendTLS.Mode = configs.BackendTLSOff
	if x.tenant != nil {
		nodetest.PoolEntraID(x.t, c, x.pooledServer)
	}
	if x.restartInterval > 0 {
		c.ShutdownTimeout = responseTimeout
	}
	if x.statements > 0 {
		c.Log.Level = "error"
	}
	return c
}

// recoveryKey is the fleet's key, which lets a client recover its session on any node.
const recoveryKey = "MDEyMzQ1Njc4OWFiY2RlZg=="

// pooledServerAddr returns the address of the server behind the nodes.
func (x *trial) pooledServerAddr(b configs.Bucket) string {
	return net.JoinHostPort(b.Host, strconv.Itoa(b.Port))
}

// runScript runs batches in app1, and fails the test at an error.
func (x *trial) runScript(addr string, texts []string) {
	t := x.t
	s := side{addr: addr}
	if err := s.connect(x.login("app1")); err != nil {
		t.Fatal(err)
	}
	defer s.recorded.Close()
	for _, text := range texts {
		if r, err := s.client.Query(text); err != nil || r.Err() != nil {
			t.Fatal(text, err, r.Err())
		}
	}
}
