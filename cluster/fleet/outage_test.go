package fleet_test

import (
	"context"
	"database/sql"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/internal/testing/testwait"
)

// One busy node can use the fleet's whole limit, with or without Redis. The server's own count
// never exceeds the limit.
func TestFleetThroughAnOutageOfRedis(t *testing.T) {
	t.Parallel()
	const limit, most = 20, 19 // 19 is 95% of the limit
	r := nodetest.NewFleet(t, limit, nodetest.Names(3)...)
	r.UseShippedLoans()
	r.StartAll(nodetest.Names(3)...)
	l := r.Traffic("WAITFOR DELAY '00:00:00.300'")
	stop := l.Run(30, -1)

	release := l.Occupy(r.Nodes[0], most)
	// Slots that the ledger is transferring are unusable until it replies, so do not stop Redis
	// during a transfer.
	nodetest.Eventually(t, "nothing is borrowed", func() bool {
		for _, n := range r.Nodes {
			if b := n.Slots(); b.Borrowed+b.Lent > 0 {
				return false
			}
		}
		return r.Nodes[0].InUse() >= most
	})

	r.Redis.Stop(false)
	nodetest.Eventually(t, "all nodes miss the ledger", func() bool {
		for _, n := range r.Nodes {
			if n.Fleet().View().Ledger != "unreachable" {
				return false
			}
		}
		return true
	})
	l.Hot.Store(1)
	release()
	release = l.Occupy(r.Nodes[1], most)
	if code, h := r.Nodes[1].Health(t); code != http.StatusOK || h.Status != "degraded" || h.Ledger != "unreachable" {
		t.Errorf("without Redis /health says %d, %s, ledger %s", code, h.Status, h.Ledger)
	}
	nodetest.Eventually(t, "it shows that it borrows", func() bool { return r.Nodes[1].Slots().Borrowed > 0 })
	release()

	if err := r.Redis.Restart(false); err != nil {
		t.Fatal(err)
	}
	took := nodetest.Eventually(t, "the ledger is open and no loan is left", func() bool {
		for _, n := range r.Nodes {
			if v := n.Fleet().View(); v.Ledger != "open" || n.Slots().Borrowed+n.Slots().Lent > 0 {
				return false
			}
		}
		return true
	})
	t.Logf("Redis back, empty: normal after %v", took)
	release = l.Occupy(r.Nodes[1], most)
	release()
	stop()
	t.Logf("%d requests served", l.Served.Load())
	if n := l.Failed.Load(); n > 0 {
		t.Errorf("%d requests failed", n)
	}
	r.CheckPeak(limit)
	leaveUnderLoad(t, r, l)
	r.CheckPeak(limit)
}

// leaveUnderLoad shuts a node down while it and another node share the slots.
func leaveUnderLoad(t *testing.T, r *nodetest.Fleet, l *nodetest.Traffic) {
	first, second := r.Nodes[0], r.Nodes[1]
	stopFirst, stopSecond := l.Run(30, 0), l.Run(30, 1)
	releaseFirst, releaseSecond := l.Occupy(first, 8), l.Occupy(second, 8)
	releaseFirst()
	releaseSecond()
	before := l.Failed.Load()
	go stopFirst() // the leaving node's clients do not reconnect to it, as with a load balancer
	start := time.Now()
	done := make(chan struct{})
	go func() { defer close(done); first.End(func() { first.Drain() }) }()
	releaseSecond = l.Occupy(second, 19)
	releaseSecond()
	select {
	case <-done:
	case <-time.After(testwait.Timeout):
		t.Fatal("the drain does not end")
	}
	t.Logf("it has left after %v", time.Since(start))
	ledger := nodetest.Ledger(t, r.Redis.Addr(), "test")
	if s := nodetest.SessionsOf(t, ledger, "node-1"); len(s) > 0 {
		t.Errorf("the ledger still has %v", s)
	}
	nodetest.Eventually(t, "gossip shows that it has left", func() bool { return second.Fleet().Members() == 2 })
	stopSecond()
	stopFirst()
	if failed := l.Failed.Load() - before; failed > 0 {
		t.Logf("%d clients of the leaving node were turned away", failed)
	}
}

// A node without clients keeps running while another node's clients use its slots.
func TestDrainWaitsForLoans(t *testing.T) {
	t.Parallel()
	r := nodetest.NewFleet(t, 3, nodetest.Names(3)...)
	patient := r.Config("node-1")
	patient.ShutdownPatience = time.Hour
	lender := r.Start(patient)
	r.StartAll("node-2", "node-3")
	borrower := r.Nodes[2]
	nodetest.Eventually(t, "each node owns a slot and hears the witnesses", func() bool {
		return !slices.ContainsFunc(r.Nodes, func(n *nodetest.Node) bool { return n.Slots().Owned != 1 || n.Fleet().View().Witnesses != 3 })
	})
	r.Redis.Stop(false)
	var clients []*sql.Conn
	for range 3 {
		clients = append(clients, borrower.Conn(t, "app1"))
	}
	useClients := func() {
		for _, c := range clients {
			nodetest.One[int](t, c, "SELECT 1")
		}
	}
	useClients()
	lender.AwaitProblem(t, "ledger calls are failing")
	if n, _ := lender.Metric(t, "proxy_fleet_conflicts"); n != 0 {
		t.Errorf("the outage counts as %v conflicts", n)
	}

	var stopped sync.WaitGroup
	stopped.Go(func() { lender.End(func() { lender.ShutDown(nil) }) })
	nodetest.Eventually(t, "the drain begins", func() bool { return strings.Contains(lender.Log.String(), "until shutdown_patience ends") })
	testwait.Pause(t.Context(), time.Second) // time for a node that does not wait to stop
	if strings.Contains(lender.Log.String(), "msg=draining") {
		t.Error("the node has not waited for its loan")
	}
	if err := r.Redis.Restart(true); err != nil {
		t.Fatal(err)
	}
	testwait.Returns(t, "the drain, after the transfer of the loan", stopped.Wait)
	useClients()
	r.CheckPeak(3)
}

// An isolated node closes its connections in time, reports that, and rejoins automatically. The
// test does not run in parallel, because other tests could starve the embedded Redis and fence the
// node early.
func TestUnheardNodeFences(t *testing.T) {
	r := nodetest.NewFleet(t, 5)
	r.UseShortTimings()
	r.StartAll("node-1")
	n := r.Nodes[0]
	ran := make(chan error, 1)
	db := n.Open(t, "app1")
	nodetest.Eventually(t, "the node serves", func() bool { return n.Slots().Entitled == 5 })
	go func() {
		_, err := db.ExecContext(context.Background(), "WAITFOR DELAY '00:01:00'")
		ran <- err
	}()
	nodetest.Eventually(t, "the query runs", func() bool { return n.InUse() == 1 })
	start := time.Now()
	r.Redis.Stop(true)
	var err error
	select {
	case err = <-ran:
	case <-time.After(5 * nodetest.ShortHold): // the keeper's tests check the exact time
		t.Fatalf("the client is still connected long after the slot timeout of %v", nodetest.ShortHold)
	}
	took := time.Since(start)
	t.Logf("after %v: %v", took, err)
	if err == nil || took < nodetest.ShortHold/2 {
		t.Errorf("the client was cut after %v (slot timeout %v) with %v", took, nodetest.ShortHold, err)
	}
	if nodetest.SQLError(err) != 50016 && nodetest.SQLError(err) != 0 {
		t.Errorf("the client was told %v", err)
	}
	nodetest.Eventually(t, "the server has no session left", func() bool { return r.SQL.Sessions() == 0 })
	nodetest.Eventually(t, "/health fails", func() bool { code, _ := n.Health(t); return code == http.StatusServiceUnavailable })
	if _, h := n.Health(t); h.Status != "outside" || h.Fleet.Phase == "inside" {
		t.Errorf("/health says %s, %+v", h.Status, h.Fleet)
	}
	if code, text := n.Get(t, "health", "/health/ready"); code != http.StatusServiceUnavailable || !strings.Contains(text, "ledger is unreachable") {
		t.Errorf("/health/ready says %d %s", code, text)
	}
	if v, _ := n.Metric(t, "proxy_fences_total"); v != 1 {
		t.Errorf("proxy_fences_total is %v", v)
	}
	if !strings.Contains(n.Log.String(), "msg=fenced") {
		t.Error("the log does not tell of the fence")
	}
	nodetest.Eventually(t, "the node's right has run out", n.Fleet().Lapsed)
	if err := r.Redis.Restart(true); err != nil {
		t.Fatal(err)
	}
	took = nodetest.Eventually(t, "the node serves again", func() bool {
		code, _ := n.Health(t)
		return code == http.StatusOK && n.Slots().Entitled == 5
	})
	t.Logf("serves again %v after Redis came back", took)
	nodetest.One[int](t, n.Open(t, "app1"), "SELECT 1")
}

// A node that stops while Redis is unreachable logs that it could not report its departure. Its
// guard, or the next node with its name, reports it instead.
func TestNodeThatCannotTellLeavesWord(t *testing.T) {
	t.Parallel()
	r := nodetest.NewFleet(t, 5)
	r.StartAll("node-1")
	n := r.Nodes[0]
	nodetest.Eventually(t, "the node has slots", func() bool { return n.Slots().Owned == 5 })
	r.Redis.Stop(true)
	testwait.Returns(t, "the shutdown", func() { n.End(n.Close) }) // tries to reach the ledger for 10 s
	if !strings.Contains(n.Log.String(), "failed to leave the ledger") {
		t.Error("the log does not say that the ledger was not told")
	}
	if left := stateFiles(t, r.StateDir); !strings.Contains(left, `"sessions":["node-1`) {
		t.Errorf("what the node leaves behind names no session: %s", left)
	}
}

// stateFiles returns the contents of the nodes' state files in a directory.
func stateFiles(t *testing.T, dir string) string {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(dir, "*.state"))
	if err != nil || len(files) == 0 {
		t.Fatalf("no state file in %s: %v", dir, err)
	}
	var all strings.Builder
	for _, name := range files {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		all.Write(text)
	}
	return all.String()
}
