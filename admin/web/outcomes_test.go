package web_test

import (
	"context"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"testing"

	"sluice.internal/sluice.git/admin/fleetsummary"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/stats/outcomes"
	"sluice.internal/sluice.git/sandbox"
)

// awaitProblem waits until the summary and the metric agree on whether the node has a kind of problem.
func awaitProblem(t *testing.T, n *nodetest.Node, kind string, want bool) {
	t.Helper()
	nodetest.Eventually(t, "the problem "+kind+" is "+strconv.FormatBool(want), func() bool {
		_, s := summaries(t, n)
		metric, _ := n.Metric(t, `proxy_problems{kind="`+kind+`"}`)
		return (metric == 1) == want && slices.ContainsFunc(s.Problems, func(p fleetsummary.Problem) bool { return p.Kind == kind }) == want
	})
	if code, body := n.Get(t, "health", "/health/ready"); code != http.StatusOK {
		t.Errorf("/health/ready: %d %s", code, body)
	}
}

func TestTimeoutsAreAProblem(t *testing.T) {
	t.Parallel()
	for _, mode := range []configs.PoolingMode{configs.PoolingSession, configs.PoolingTransaction} {
		t.Run(string(mode), func(t *testing.T) {
			t.Parallel()
			const clients = 10
			c := nodetest.ConsoleConfig(nodetest.Bucket("b1", nodetest.Server(t, sandbox.Options{}), 2*clients, "app1"))
			c.Proxy.Pooling = mode
			n := nodetest.Start(t, c)
			var running sync.WaitGroup
			defer running.Wait()
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			for range clients {
				conn := n.Conn(t, "app1")
				running.Go(func() { _, _ = conn.ExecContext(ctx, "WAITFOR DELAY '01:00:00'") }) // ends with the cancellation
			}
			console := n.Console(t, configs.RoleStats)
			nodetest.Eventually(t, "all clients have waited", func() bool {
				waited := 0
				for _, r := range nodetest.Rows(t, console, "SHOW BACKENDS") {
					if ms, _ := strconv.ParseInt(r["running_ms"], 10, 64); ms > outcomes.MinClientTimeout.Milliseconds() {
						waited++
					}
				}
				return waited == clients
			})
			cancel()
			awaitProblem(t, n, "requests", true)
			if rows := nodetest.Rows(t, console, "FLEET SHOW TIMEOUTS"); rows[0]["timed_out"] != strconv.Itoa(clients) {
				t.Error(rows)
			}
			if failed, _ := n.Metric(t, `proxy_recent_outcomes{bucket_id="b1",kind="failed"}`); failed != clients {
				t.Errorf("%v requests failed", failed)
			}
			conn := n.Conn(t, "app1")
			for range clients {
				nodetest.One[int](t, conn, "SELECT 2")
			}
			awaitProblem(t, n, "requests", false)
		})
	}
}

func TestRejectedBucketLoginIsAProblemOnceItPins(t *testing.T) {
	t.Parallel()
	server := nodetest.Server(t, sandbox.Options{})
	c := nodetest.ConsoleConfig(nodetest.Bucket("b1", server, 10, "app1"))
	c.Proxy.Pooling = configs.PoolingTransaction
	c.Buckets[0].Username = "reader"
	c.Buckets[0].Password = "Mistyped-1"
	n := nodetest.Start(t, c)
	owner := nodetest.Conn(t, nodetest.DSN(server.Addr(), "app1")) // through the node, this login would read the code
	for _, batch := range []string{
		"CREATE PROCEDURE dbo.orders AS SELECT 1", "CREATE LOGIN tenant WITH PASSWORD = '" + nodetest.Password + "'",
		"CREATE USER tenant FOR LOGIN tenant", "GRANT EXECUTE TO tenant", "DENY VIEW DEFINITION TO tenant",
	} {
		if _, err := owner.ExecContext(t.Context(), batch); err != nil {
			t.Fatal(err)
		}
	}
	awaitProblem(t, n, "bucket_login", false)
	nodetest.One[int](t, n.Conn(t, "app1", "user", "tenant"), "EXEC dbo.orders")
	awaitProblem(t, n, "bucket_login", true)
}
