package command

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"

	"sluice.internal/sluice.git/cmd/node/node"
	"sluice.internal/sluice.git/internal/testing/testdriver"
)

// sumOf sums all series of the named metric over all nodes.
func sumOf(b *testing.B, nodes []*node.Node, name string) (sum float64) {
	b.Helper()
	line := regexp.MustCompile(`(?m)^` + name + ` (\S+)$`)
	for _, n := range nodes {
		for _, m := range line.FindAllStringSubmatch(metricsOf(b, n), -1) {
			v, err := strconv.ParseFloat(m[1], 64)
			if err != nil {
				b.Fatal(err)
			}
			sum += v
		}
	}
	return sum
}

func metricsOf(b *testing.B, n *node.Node) string {
	b.Helper()
	r, err := http.Get("http://" + n.Addr("metrics").String() + "/metrics")
	if err != nil {
		b.Fatal(err)
	}
	defer r.Body.Close()
	text, err := io.ReadAll(r.Body)
	if err != nil {
		b.Fatal(err)
	}
	return string(text)
}

// BenchmarkFleetAcquire connects to three nodes in turn, runs a query and disconnects. It reports
// the Redis calls per acquired backend, including heartbeats and watches.
func BenchmarkFleetAcquire(b *testing.B) {
	cfg := demoConfig()
	servers, err := startDemoServers(cfg, 60, 0)
	if err != nil {
		b.Fatal(err)
	}
	cfg.DefaultBucket = cfg.Buckets[0].ID
	d, err := startDemoNodes(cfg, 3, io.Discard, io.Discard)
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() {
		d.close()
		for _, s := range servers {
			_ = s.Close()
		}
	})
	connect := func(n *node.Node) error {
		u := url.URL{
			Scheme: "sqlserver", User: url.UserPassword(demoUser, demoPassword), Host: n.Addr("tds").String(),
			RawQuery: url.Values{"database": {"app1"}, "encrypt": {"disable"}}.Encode(),
		}
		db, err := testdriver.Open(u.String())
		if err != nil {
			return err
		}
		_, err = db.ExecContext(context.Background(), "SELECT 1")
		return errors.Join(err, db.Close())
	}
	const clients = 12
	run := func(count int) {
		var next atomic.Int64
		var all sync.WaitGroup
		for c := range clients {
			all.Go(func() {
				for next.Add(1) <= int64(count) {
					if err := connect(d.nodes[c%len(d.nodes)]); err != nil {
						b.Error(err)
						return
					}
				}
			})
		}
		all.Wait()
	}
	run(300) // warm-up, so that the nodes have joined and the pools are filled
	calls, acquired := sumOf(b, d.nodes, `proxy_redis_operations_total\{[^}]*\}`), sumOf(b, d.nodes, `proxy_connections_total\{[^}]*acquired[^}]*\}`)
	b.ResetTimer()
	run(b.N)
	b.StopTimer()
	calls = sumOf(b, d.nodes, `proxy_redis_operations_total\{[^}]*\}`) - calls
	acquired = sumOf(b, d.nodes, `proxy_connections_total\{[^}]*acquired[^}]*\}`) - acquired
	b.ReportMetric(calls/acquired, "redis-calls/acquire")
	b.ReportMetric(calls/b.Elapsed().Seconds(), "redis-calls/s")
}
