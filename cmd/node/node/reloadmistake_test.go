package node_test

import (
	"database/sql"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/sandbox"
)

// serverWarnings reloads n with c, and returns the warnings about servers.
func serverWarnings(t *testing.T, n *nodetest.Node, c *configs.Config, confirmations ...string) []string {
	t.Helper()
	n.Next = c
	r, err := n.ReloadAndDescribe(0, confirmations...)
	if err != nil {
		t.Fatal(err)
	}
	return slices.DeleteFunc(r.Warnings, func(w string) bool { return !strings.Contains(w, "the server") || strings.Contains(w, "same server") })
}

func firstBucketStatus(n *nodetest.Node) string { return n.Status().Buckets()[0].Health().Status }

// silentPort returns a port that accepts connections, and never responds.
func silentPort(t *testing.T) int {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return l.Addr().(*net.TCPAddr).Port
}

func TestMistakenReloadCanBeUndone(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		mistake func(*testing.T, *configs.Config)
		cause   string
	}{
		"port": {func(t *testing.T, c *configs.Config) { c.Buckets[0].Port = nodetest.Port(t) }, "refused"},
		"certificate": {func(t *testing.T, c *configs.Config) {
			c.BackendTLS.Mode = configs.BackendTLSVerifyFull
			c.BackendTLS.CAFile, _ = nodetest.CertificateFiles(t)
		}, "certificate"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := nodetest.Server(t, sandbox.Options{})
			config := func() *configs.Config {
				c := nodetest.Config(nodetest.Bucket("bucket-001", s, 3, "app1"))
				c.Proxy.Pooling, c.Proxy.QueueTimeout = configs.PoolingTransaction, 3*time.Minute
				return c
			}
			n := nodetest.Start(t, config())
			var clients []*sql.Conn
			for range 5 {
				clients = append(clients, n.Conn(t, "app1"))
			}
			wrong := config()
			tc.mistake(t, wrong)
			if w := serverWarnings(t, n, wrong, "backend_tls="+wrong.BackendTLSDigest()); len(w) != 1 || !strings.Contains(w[0], "bucket-001: the server cannot be reached") || !strings.Contains(w[0], tc.cause) {
				t.Errorf("the reload warns of %q", w)
			}
			if got := firstBucketStatus(n); got != "unreachable" {
				t.Errorf("without traffic, the bucket is %s", got)
			}
			var requests sync.WaitGroup
			defer requests.Wait()
			for _, c := range clients {
				requests.Go(func() {
					if _, err := c.ExecContext(t.Context(), "SELECT 1"); err != nil {
						t.Error(err)
					}
				})
			}
			nodetest.Eventually(t, "the requests wait", func() bool { return n.Gauges().Waiting.Load() >= int64(len(clients)) })
			if err := n.Open(t, "app1").PingContext(t.Context()); nodetest.SQLError(err) != 50003 {
				t.Errorf("a login got %v", err)
			}
			if w := serverWarnings(t, n, config()); len(w) > 0 {
				t.Errorf("the correction warns of %q", w)
			}
		})
	}
}

// No client arrives, and the reload is one that does not wait, as after SIGHUP.
func TestStatusFollowsAReplacementThatStartsLate(t *testing.T) {
	t.Parallel()
	old, replacement := nodetest.Server(t, sandbox.Options{}), nodetest.Server(t, sandbox.Options{Addr: fmt.Sprint("127.0.0.1:", nodetest.Port(t))})
	next := nodetest.Config(nodetest.Bucket("bucket-001", replacement, 3, "app1"))
	if err := replacement.Crash(); err != nil {
		t.Fatal(err)
	}
	n := nodetest.Start(t, nodetest.Config(nodetest.Bucket("bucket-001", old, 3, "app1")))
	n.ReloadWith(t, next)
	nodetest.Eventually(t, "the bucket is unreachable", func() bool { return firstBucketStatus(n) == "unreachable" })
	if err := replacement.Restart(next.EffectiveBuckets()[0].Addr()); err != nil {
		t.Fatal(err)
	}
	nodetest.Eventually(t, "the bucket has recovered", func() bool { return firstBucketStatus(n) == "ok" })
}

// One after another, or each until its connection_timeout, the tests would take hours.
func TestReloadOfManySilentServers(t *testing.T) {
	t.Parallel()
	const buckets = 120
	config := func(port int) *configs.Config {
		c := nodetest.Config()
		for i := range buckets {
			c.Buckets = append(c.Buckets, configs.Bucket{
				ID: fmt.Sprint("b", i), Host: "127.0.0.1", Port: port, MaxConnections: 2, Databases: []string{fmt.Sprint("app", i)}, ConnectionTimeout: new(time.Hour),
			})
		}
		return c
	}
	n := nodetest.Start(t, config(nodetest.Port(t)))
	w := serverWarnings(t, n, config(silentPort(t)))
	if len(w) != 11 || !strings.Contains(w[10], "110 more buckets") {
		t.Errorf("the reload warns of %q", w)
	}
	nodetest.Eventually(t, "all buckets are unreachable", func() bool {
		for _, b := range n.Status().Buckets() {
			if !strings.Contains(b.Health().Error, "no response from") {
				return false
			}
		}
		return true
	})
}

// The attempts at the wrong port are never closed by their peer, and have all slots.
func TestReloadToASilentPortCanBeUndone(t *testing.T) {
	t.Parallel()
	s := nodetest.Server(t, sandbox.Options{})
	config := func() *configs.Config {
		c := nodetest.Config(nodetest.Bucket("bucket-001", s, 1, "app1"))
		c.Proxy.Pooling, c.Proxy.QueueTimeout = configs.PoolingTransaction, 3*time.Minute
		return c
	}
	n := nodetest.Start(t, config())
	client, wrong := n.Conn(t, "app1"), config()
	wrong.Buckets[0].Port, wrong.Buckets[0].ConnectionTimeout = silentPort(t), new(time.Second)
	n.ReloadWith(t, wrong)
	var request sync.WaitGroup
	defer request.Wait()
	request.Go(func() {
		if _, err := client.ExecContext(t.Context(), "SELECT 1"); err != nil {
			t.Error(err)
		}
	})
	nodetest.Eventually(t, "an attempt is abandoned", func() bool {
		return strings.Contains(n.Log.String(), "server has not acknowledged closed connections")
	})
	if w := serverWarnings(t, n, config()); len(w) > 0 {
		t.Errorf("the correction warns of %q", w)
	}
	request.Wait()
	nodetest.Eventually(t, "the attempt has no slot, which another process could not get", func() bool { return n.Gauges().Open.Load() <= 1 })
}

func TestClientsAtAFormerServerAreAProblem(t *testing.T) {
	t.Parallel()
	config := func() *configs.Config {
		c := nodetest.Config(nodetest.Bucket("bucket-001", nodetest.Server(t, sandbox.Options{}), 3, "app1"))
		c.Proxy.Pooling = configs.PoolingTransaction
		return c
	}
	first, second := config(), config()
	n := nodetest.Start(t, first)
	reported := func() bool {
		return strings.Contains(fmt.Sprint(n.Status().Symptoms().Problems), "still hold connections to its former server")
	}
	pinned := n.Conn(t, "app1")
	run := func(text string) {
		if _, err := pinned.ExecContext(t.Context(), text); err != nil {
			t.Fatal(err)
		}
	}
	run("CREATE TABLE #cart (n int)" + nodetest.KeepingPin)
	if reported() {
		t.Error("the problem is reported before the reload")
	}
	n.ReloadWith(t, second)
	if !reported() {
		t.Error("the pinned client is not reported")
	}
	if _, err := pinned.ExecContext(t.Context(), "INSERT #cart VALUES (1)"); !slices.Contains(nodetest.SQLErrors(err), int32(refusal.Moved)) {
		t.Errorf("the pinned client's next request gets %v", err)
	}
	nodetest.Eventually(t, "the problem ends with the client", func() bool { return !reported() })
}
