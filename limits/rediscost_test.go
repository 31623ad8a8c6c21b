package limits_test

import (
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"sluice.internal/sluice.git/internal/testing/testport"
	"sluice.internal/sluice.git/internal/testing/testredis"
	"sluice.internal/sluice.git/limits"
	"sluice.internal/sluice.git/limits/redisledger"
)

// BenchmarkRedisCost measures the share of a core that Redis needs for fleets whose buckets are all full. It simulates
// each fleet, and replays the ledger calls on redis-server. Its results are in docs/results/resources.md.
func BenchmarkRedisCost(b *testing.B) {
	run := func(load string, f limits.ContendedFleet) {
		b.Run(fmt.Sprintf("%dx%d/%s", f.Nodes, f.Buckets, load), func(b *testing.B) { measureRedis(b, f) })
	}
	run("short", brief(3, 40, 400*time.Millisecond))
	run("rapid", brief(3, 40, 40*time.Millisecond))
	run("shifting", shifting(16, 12))
	run("queued", queued(16, 120))
	run("shifting", shifting(16, 120))
	run("short", brief(16, 120, 400*time.Millisecond))
	run("shifting", shifting(16, 1200))
	run("shifting", shifting(48, 40))
}

// queued has half as many slots as clients, which never pause.
func queued(nodes, buckets int) limits.ContendedFleet {
	return limits.ContendedFleet{Nodes: nodes, Buckets: buckets, Slots: (nodes + 1) / 2, Clients: 1, Request: 5 * time.Second}
}

// shifting has clients that pause, so that most requests need a slot from another node.
func shifting(nodes, buckets int) limits.ContendedFleet {
	return limits.ContendedFleet{Nodes: nodes, Buckets: buckets, Slots: nodes, Clients: 2, Request: 10 * time.Second, Pause: 8 * time.Second}
}

// brief changes each node's demand several times per second.
func brief(nodes, buckets int, length time.Duration) limits.ContendedFleet {
	return limits.ContendedFleet{Nodes: nodes, Buckets: buckets, Slots: 2 * nodes, Clients: 4, Request: length, Pause: length}
}

// Redis's work grows with the buckets that Syncs carry. A busy fleet keeps their number low, and its slots in use.
func TestLedgerBudget(t *testing.T) {
	if testing.Short() {
		t.Skip("it simulates 16 nodes with 120 buckets")
	}
	r := shifting(16, 120).Record(t)
	if perRequest := float64(r.Items()) / float64(r.Requests); perRequest > 7.5 || r.Used < 0.94 {
		t.Errorf("Syncs carried %.1f buckets per request, and %.1f%% of the slots were in use", perRequest, 100*r.Used)
	}
}

func measureRedis(b *testing.B, fleet limits.ContendedFleet) {
	addr := testport.Reserve(b)
	testredis.Launch(b, "redis-server", addr, "--save", "", "--dir", b.TempDir())
	client := testredis.Client(b, addr)
	r := fleet.Record(b)
	var seconds float64
	for n := 0; b.Loop(); n++ {
		ledger, err := redisledger.Open(redisledger.Config{Addrs: []string{addr}, Key: redisledger.Key(strconv.Itoa(n)), ReadTimeout: time.Minute})
		if err != nil {
			b.Fatal(err)
		}
		b.Cleanup(func() { _ = ledger.Close() })
		replay(b, ledger, r.WarmUp)
		before := cpuSeconds(b, client)
		replay(b, ledger, r.Measured)
		seconds += cpuSeconds(b, client) - before
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(100*seconds/float64(b.N)/r.Period.Seconds(), "%core")
	b.ReportMetric(100*r.Used, "%used")
	for unit, n := range map[string]int{"requests/s": r.Requests, "logins/s": r.Logins, "calls/s": len(r.Measured), "buckets/s": r.Items()} {
		b.ReportMetric(float64(n)/r.Period.Seconds(), unit)
	}
}

// replay executes simulated calls on a real ledger.
func replay(b *testing.B, ledger *redisledger.Ledger, ops []limits.Op) {
	b.Helper()
	replid := ""
	for _, op := range ops {
		if r, isRecover := op.(limits.Recover); isRecover {
			r.Replid = replid
			op = r
		}
		reply, err := ledger.Do(b.Context(), op)
		_, isSync := op.(limits.Sync)
		if err != nil || isSync && reply.Status != limits.OK {
			b.Fatalf("%T: status %s, error %v", op, reply.Status, err)
		}
		replid = reply.Replid
	}
}

// cpuSeconds returns the CPU time that the Redis process has used.
func cpuSeconds(b *testing.B, client *redis.Client) (total float64) {
	b.Helper()
	info := client.InfoMap(b.Context(), "cpu")
	for _, name := range []string{"used_cpu_user", "used_cpu_sys"} {
		seconds, err := strconv.ParseFloat(info.Item("CPU", name), 64)
		if err != nil {
			b.Fatal(info.Err(), err)
		}
		total += seconds
	}
	return total
}
