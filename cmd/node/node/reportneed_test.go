package node_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/observation/readiness"
	"sluice.internal/sluice.git/tds"
)

// In a pool with room, readers keep their connections after an error, and until a routine inspection. The
// recommendation counts neither, and still serves the programs.
func TestMeasuredLimitIsTheNeed(t *testing.T) {
	t.Parallel()
	const readers, edits, rounds = 30, 3, 8
	for _, name := range []string{"FreeTDS", "implicit 7.1", "manager"} {
		t.Run(name, nodetest.Virtual(func(t *testing.T) {
			n := startPilot(t, func(c *configs.Config) {
				c.Proxy.Pooling = configs.PoolingTransaction
				c.Pool.InspectTransactions = true
				c.Buckets[0].MaxConnections = 120
			})
			var desks []*pilotClient
			for i := range readers {
				desks = append(desks, commitStyles[name].dial(t, n, tds.Login7{AppName: fmt.Sprint("desk", i)}))
			}
			for range edits {
				commitStyles[name].dial(t, n, tds.Login7{}).run(readGoods + " SAVE TRANSACTION held") // the emulator has only one writer at a time
			}
			dialAutocommit(t, n, tds.Login7{Version: commitStyles[name].version}).run("CREATE TABLE #t (a int) SELECT OBJECT_ID('tempdb..#t')")
			work := func() {
				for i := range rounds * readers {
					if c := desks[i%readers]; i%2 == 0 {
						c.run(browseGoods)
					} else {
						c.fail("SELECT 1 / 0")
					}
					testwait.Pause(t.Context(), readiness.SampleInterval)
				}
			}
			// Each request is midway between two samples, so a sample sees only the holds that last. If a brief hold began
			// or ended at the virtual time of a sample, the order of goroutines would decide whether it counts.
			testwait.Pause(t.Context(), readiness.SampleInterval/2)
			work()
			resetReport(t, n)
			work()

			r := fetchReport(t, n, "")
			b := r.Buckets[0]
			m, want := b.Measured, readiness.Demand{Running: 1, Edits: edits, Pins: 1}
			if m.PeakParts != want || m.Keys > 2 || m.Released == 0 || m.Inspected == 0 || b.RecommendedConnections > 10 || n.InUse() < readers/2 {
				t.Fatalf("%d connections in use, %+v\n%s", n.InUse(), m, r.Text())
			}
			const keep = "Keep max_connections. Idle programs hold up to 4 connections, and the lowest limit that keeps waits within 10 s is 6. " +
				"These figures cover less than a day."
			applyReportSettings(t, n, r)
			resetReport(t, n)
			work()
			if r := fetchReport(t, n, ""); r.Verdict != keep {
				t.Error(r.Text())
			}
		}))
	}
}

// Programs that continue before a routine inspection may hold locks, whatever the answers for earlier readers were.
func TestBusyTransactionsCountInFull(t *testing.T) {
	t.Parallel()
	const programs = 20
	for _, name := range []string{"FreeTDS", "implicit 7.1", "manager"} {
		t.Run(name, nodetest.Virtual(func(t *testing.T) {
			n := startPilot(t, func(c *configs.Config) {
				c.Proxy.Pooling = configs.PoolingTransaction
				c.Pool.InspectTransactions = true
				c.Buckets[0].MaxConnections = 120
			})
			var desks []*pilotClient
			for range programs {
				desks = append(desks, commitStyles[name].dial(t, n, tds.Login7{}))
			}
			work := func(rounds int, period time.Duration) {
				for i := range rounds * programs {
					desks[i%programs].run(browseGoods)
					testwait.Pause(t.Context(), period/programs)
				}
			}
			work(3, 3*time.Second)
			work(16, 500*time.Millisecond)

			r := fetchReport(t, n, "")
			b := r.Buckets[0]
			// A sample can find one of the programs in a request.
			if d := b.Measured.PeakParts; d.Edits < programs-1 || d.Edits > programs || d.Uninspected != d.Edits || b.Measured.Inspected == 0 || b.RecommendedConnections <= programs {
				t.Errorf("%+v\n%s", b.Measured, r.Text())
			}
		}))
	}
}

func TestReportIsNotReadyWhileALoginWaits(t *testing.T) {
	nodetest.InVirtualTime(t, func(t *testing.T) {
		const limit = 10
		n := startPilot(t, func(c *configs.Config) { c.Buckets[0].MaxConnections = limit })
		var last *pilotClient
		for range limit {
			last = dialAutocommit(t, n, tds.Login7{})
			for range 10 {
				last.run("SELECT 1")
			}
		}
		verdictIs := func(want string) {
			t.Helper()
			nodetest.Eventually(t, "the verdict is "+want, func() bool { return strings.HasPrefix(fetchReport(t, n, "").Verdict, want) })
		}
		verdictIs("Ready")
		db, done := n.Open(t, "app1"), make(chan error)
		go func() { done <- db.PingContext(t.Context()) }()
		verdictIs("Requests wait")
		_ = last.Close()
		if err := <-done; err != nil {
			t.Fatal(err)
		}
		verdictIs("Ready")
	})
}
