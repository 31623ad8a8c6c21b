package node_test

import (
	"io"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/sandbox"
)

// reloadChanged reloads a node with a changed copy of its configuration, which must need no restart.
func reloadChanged(t *testing.T, n *nodetest.Node, change func(*configs.Config)) {
	t.Helper()
	c := *n.Status().Config()
	change(&c)
	n.ReloadWith(t, &c)
	if strings.Contains(n.Log.String(), "requires a restart") {
		t.Fatal("the change requires a restart")
	}
}

func TestReloadAppliesLimits(t *testing.T) {
	t.Parallel()
	s := nodetest.Server(t, sandbox.Options{})
	c := nodetest.Config(nodetest.Bucket("bucket-001", s, 5, "app1"))
	c.Proxy.Pooling = configs.PoolingTransaction
	c.Proxy.LoginTimeout = time.Hour
	c.Proxy.MARSMemory = 0
	withoutCatalog(c)
	n := nodetest.Start(t, c)

	reloadChanged(t, n, func(c *configs.Config) {
		c.Proxy.MARSMemory = 16
		c.Proxy.MaxClientConnections = 1
		c.Pool.CodeCacheMemory = 3
		c.Clients.MaxHandshakes = 1
		c.Pool.MaxParallelLogins = 2
	})
	first := loginWithMARS(t, n, "app1")()
	if err := n.Open(t, "app1").PingContext(t.Context()); nodetest.SQLError(err) != int32(refusal.TooManyClients) {
		t.Errorf("a client above the new limit got %v", err)
	}
	for name, want := range map[string]float64{"proxy_clients_max": 1, "proxy_code_cache_max_bytes": 3 << 20} {
		if got, _ := n.Metric(t, name); got != want {
			t.Errorf("%s is %v, want %v", name, got, want)
		}
	}

	reloadChanged(t, n, func(c *configs.Config) {
		c.Proxy.MARSMemory = 0
		c.Proxy.MaxClientConnections = 0
	})
	nodetest.One[int](t, n.Open(t, "app1"), "SELECT 1")
	if _, answer := preloginWithMARS(t, n); answer.MARS != 0 {
		t.Error("MARS is still offered")
	}

	reloadChanged(t, n, func(c *configs.Config) {
		c.Pool.DeadServerTimeout = 17 * time.Minute
		c.Proxy.LoginTimeout = time.Millisecond
	})
	nodetest.Eventually(t, "the connections with the old timeout are closed", func() bool { return s.Sessions() == 0 })
	if _, err := io.ReadAll(n.Dial(t).Conn()); err != nil {
		t.Errorf("a silent client was not disconnected: %v", err)
	}
	run(t, first, "SELECT 1")
}
