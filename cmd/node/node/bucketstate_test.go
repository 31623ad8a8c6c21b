package node_test

import (
	"database/sql"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/sandbox"
)

func stateConfig(s *sandbox.Server, limit int, pooling configs.PoolingMode) *configs.Config {
	c := nodetest.ConsoleConfig(nodetest.Bucket("bucket-001", s, limit, "app1"))
	c.Proxy.Pooling, c.Proxy.QueueTimeout = pooling, 3*time.Minute
	return c
}

// awaitBucketStatus waits for a status in /health, which must keep its status code, and in the console.
func awaitBucketStatus(t *testing.T, n *nodetest.Node, want string) {
	t.Helper()
	console := n.Console(t, configs.RoleStats)
	nodetest.Eventually(t, "the bucket is "+want, func() bool {
		code, h := n.Health(t)
		if code != http.StatusOK {
			t.Fatalf("/health has the status %d", code)
		}
		return h.Buckets[0].Status == want && nodetest.Rows(t, console, "SHOW BUCKETS")[0]["status"] == want
	})
}

// runAll runs a statement on each connection, concurrently, and returns a function that waits for them.
func runAll(t *testing.T, text string, clients ...*sql.Conn) (wait func()) {
	t.Helper()
	var requests sync.WaitGroup
	for _, c := range clients {
		requests.Go(func() { mustExecute(t, c, text) })
	}
	return requests.Wait
}

func TestServerThatDiesUnderIdleClients(t *testing.T) {
	t.Parallel()
	for _, pooling := range []configs.PoolingMode{configs.PoolingTransaction, configs.PoolingSession} {
		t.Run(string(pooling), nodetest.Virtual(func(t *testing.T) {
			s := nodetest.Server(t, sandbox.Options{})
			n, address := nodetest.Start(t, stateConfig(s, 3, pooling)), s.Addr().String()
			mustExec(t, n.Conn(t, "app1"), leftTable)
			mustExec(t, n.Conn(t, "app1"), "SELECT 1")
			if err := s.Crash(); err != nil {
				t.Fatal(err)
			}
			awaitBucketStatus(t, n, "unreachable")
			if err := s.Restart(address); err != nil {
				t.Fatal(err)
			}
			awaitBucketStatus(t, n, "ok")
		}))
	}
}

func TestHealthyBucketStaysOK(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		limit   int
		request string
		kill    bool
	}{
		"the server closes idle connections": {3, "SELECT 1", true},
		"one long query":                     {3, "WAITFOR DELAY '00:00:25'", false},
		"one long query fills the pool":      {1, "WAITFOR DELAY '00:00:25'", false},
	} {
		t.Run(name, nodetest.Virtual(func(t *testing.T) {
			s := nodetest.Server(t, sandbox.Options{})
			n := nodetest.Start(t, stateConfig(s, tc.limit, configs.PoolingTransaction))
			client := n.Conn(t, "app1")
			wait := runAll(t, tc.request, client)
			if tc.kill {
				wait()
				s.KillAll()
			}
			for second := range 35 {
				testwait.Pause(t.Context(), time.Second)
				if h := n.Status().Buckets()[0].Health(); h.Status != "ok" {
					t.Fatalf("after %d s: %+v", second, h)
				}
			}
			wait()
			mustExec(t, client, "SELECT 1")
			if stats := s.Stats(); stats.PeakConnections > tc.limit || stats.TotalConnections > 8 {
				t.Errorf("the server has seen %+v", stats)
			}
		}))
	}
}

func TestPausedHoldersAreNoStall(t *testing.T) {
	nodetest.InVirtualTime(t, func(t *testing.T) {
		n := nodetest.Start(t, stateConfig(nodetest.Server(t, sandbox.Options{}), 2, configs.PoolingTransaction))
		other, paused := n.Conn(t, "app1"), []*sql.Conn{n.Conn(t, "app1", "app name", "Orders"), n.Conn(t, "app1", "app name", "Orders")}
		for _, c := range paused {
			mustExec(t, c, leftTable)
		}
		console := n.Console(t, configs.RoleAdmin)
		nodetest.Rows(t, console, "PAUSE APPLICATION Orders")
		defer runAll(t, "DROP TABLE #left", paused...)()
		defer runAll(t, "SELECT 1", other)()
		testwait.Pause(t.Context(), 15*time.Second)
		if h := n.Status().Buckets()[0].Health(); h.Status != "ok" || h.Waiting != 3 {
			t.Errorf("the bucket is %+v", h)
		}
		nodetest.Rows(t, console, "RESUME APPLICATION Orders")
	})
}

// These tests need real sockets, whose kernel accepts connections for a hung server and knows when they last had data.
func TestServerThatHangsUnderRequests(t *testing.T) {
	t.Parallel()
	for want, limit := range map[string]int{"unreachable": 5, "stalled": 2} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			s := nodetest.Server(t, sandbox.Options{Link: &sandbox.Link{}})
			n := nodetest.Start(t, stateConfig(s, limit, configs.PoolingTransaction))
			var clients []*sql.Conn
			if want == "stalled" {
				clients = append(clients, n.Conn(t, "app1"))
			}
			for range 2 {
				clients = append(clients, n.Conn(t, "app1"))
				mustExec(t, clients[len(clients)-1], leftTable)
			}
			wake, err := s.Hang()
			if err != nil {
				t.Fatal(err)
			}
			defer wake()
			wait := runAll(t, "SELECT 1", clients...)
			awaitBucketStatus(t, n, want)
			wake()
			if want == "stalled" {
				nodetest.Eventually(t, "the bucket has recovered", func() bool { return firstBucketStatus(n) == "ok" })
				mustExec(t, clients[1], "DROP TABLE #left")
			}
			wait()
			awaitBucketStatus(t, n, "ok")
			mustExec(t, clients[len(clients)-1], "SELECT * FROM #left")
			if peak := s.Stats().PeakConnections; peak > limit {
				t.Errorf("the server has had %d connections", peak)
			}
		})
	}
}

func TestBucketIsNotUnreachableWhileRequestsSucceed(t *testing.T) {
	t.Parallel()
	s := nodetest.Server(t, sandbox.Options{})
	n := nodetest.Start(t, stateConfig(s, 3, configs.PoolingTransaction))
	pinned := n.Conn(t, "app1")
	mustExec(t, pinned, leftTable)
	wrong := stateConfig(s, 3, configs.PoolingTransaction)
	wrong.BackendTLS.Mode = configs.BackendTLSVerifyFull
	wrong.BackendTLS.CAFile, _ = nodetest.CertificateFiles(t)
	serverWarnings(t, n, wrong, "backend_tls="+wrong.BackendTLSDigest())
	nodetest.Eventually(t, "only new connections are reported to fail", func() bool {
		mustExec(t, pinned, "SELECT * FROM #left")
		h := n.Status().Buckets()[0].Health()
		return h.Status == "failing" && strings.Contains(h.Error, "new ones fail") && strings.Contains(h.Error, "certificate")
	})
}

// The clients hold every slot, so the node cannot test the new address within the limit.
func TestUntestedAddressDisconnectsNobody(t *testing.T) {
	t.Parallel()
	for _, ending := range []string{"undo", "confirm", "leave"} {
		t.Run(ending, nodetest.Virtual(func(t *testing.T) {
			old, replacement := nodetest.Server(t, sandbox.Options{}), nodetest.Server(t, sandbox.Options{})
			n := nodetest.Start(t, stateConfig(old, 2, configs.PoolingSession))
			client, other := n.Conn(t, "app1"), n.Conn(t, "app1")
			mustExec(t, client, leftTable)
			mustExec(t, other, leftTable)
			testwait.Pause(t.Context(), time.Second) // virtual time must show that the connections predate the reload
			n.ReloadWith(t, stateConfig(replacement, 2, configs.PoolingSession))
			result := make(chan error, 1)
			go func() {
				_, err := client.ExecContext(t.Context(), "SELECT * FROM #left")
				result <- err
			}()
			testwait.Pause(t.Context(), 15*time.Second)
			if len(result) > 0 || replacement.Stats().TotalConnections > 0 {
				t.Fatalf("%d results; the new server has seen %+v", len(result), replacement.Stats())
			}
			console := n.Console(t, configs.RoleAdmin)
			_, command, found := strings.Cut(nodetest.Rows(t, console, "SHOW HEALTH")[0]["problems"], "different server, run ")
			if !found {
				t.Error("the status does not say what to do")
			}
			want := int32(refusal.Moved)
			switch ending {
			case "undo":
				n.ReloadWith(t, stateConfig(old, 2, configs.PoolingSession))
				want = 0
			case "confirm":
				nodetest.Rows(t, console, command)
			case "leave":
				sessions := n.Sessions(t, "bucket-001")
				nodetest.Rows(t, console, "KILL "+idOfIdle(t, sessions))
			}
			if err := <-result; want == 0 && err != nil || want != 0 && !slices.Contains(nodetest.SQLErrors(err), want) {
				t.Errorf("the request ends with %v, want error %d", err, want)
			}
		}))
	}
}

func idOfIdle(t *testing.T, sessions []session.Info) string {
	t.Helper()
	i := slices.IndexFunc(sessions, func(c session.Info) bool { return c.Phase == "idle" })
	if i < 0 {
		t.Fatalf("no client is idle: %+v", sessions)
	}
	return fmt.Sprint(uint64(sessions[i].ID))
}
