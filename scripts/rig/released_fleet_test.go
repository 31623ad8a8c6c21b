package rig

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	mssql "github.com/microsoft/go-mssqldb"

	"sluice.internal/sluice.git/internal/testing/testdriver"
	"sluice.internal/sluice.git/scripts/load"
)

// mixedFleet is a fleet of different versions under continuous load. Every release accepts its
// configuration.
type mixedFleet struct {
	*Cluster
	t        *testing.T
	balancer simulatedBalancer
	// cut is set while applications may lose connections.
	cut      atomic.Bool
	requests atomic.Int64
	lost     atomic.Int64
}

const (
	mixedLimit = 12
	// mixedClients is how many connections each node's application keeps busy.
	mixedClients = mixedLimit * 2 / 3
	// rebalanceTimeout is the timeout for rebalancing, which allows for a busy machine.
	rebalanceTimeout = 30 * time.Second
)

func startMixed(t *testing.T, p programs, hold time.Duration, runs ...string) *mixedFleet {
	t.Helper()
	f := &mixedFleet{t: t}
	f.Cluster = newTestFleet(t, p.old, len(runs), func(o *Options) {
		o.Buckets, o.Limit, o.Witnesses, o.QueueTimeout, o.Hold = 1, mixedLimit, 3, rebalanceTimeout, hold
		// Use the default timeouts, because Redis is slow on a busy machine.
		o.Set = []string{"redis.dial_timeout=5s", "redis.read_timeout=3s", "redis.write_timeout=3s"}
	})
	for _, n := range f.Nodes {
		f.balancer.targets = append(f.balancer.targets, balancerTarget{address: n.Addr(n.Ports.TDS)})
	}
	// The first node must create the ledger. Any other would begin a recovery that lasts for hold.
	f.start(0, runs[0], "--limits.bootstrap=true")
	if err := f.Nodes[0].Ready(t.Context()); err != nil {
		t.Fatal(err)
	}
	for i, program := range runs[1:] {
		f.start(1+i, program, "--limits.bootstrap=false")
	}
	f.awaitReady()
	ctx, stop := context.WithCancel(t.Context())
	var all sync.WaitGroup
	for i := range runs {
		db := f.application(i)
		for range mixedClients {
			all.Go(func() { f.work(ctx, db) })
		}
	}
	t.Cleanup(func() {
		stop()
		all.Wait()
		for _, death := range f.Deaths() {
			t.Error(death)
		}
		if t.Failed() {
			f.logWarnings()
		}
		t.Logf("%d requests, %d lost their connection", f.requests.Load(), f.lost.Load())
	})
	return f
}

// start runs a program as a node, on the files that the node had before.
func (f *mixedFleet) start(i int, program string, extra ...string) {
	f.t.Helper()
	f.opts.Sluice = program
	if err := f.Nodes[i].Start(extra...); err != nil {
		f.t.Fatal(err)
	}
}

// awaitReady waits until all nodes serve.
func (f *mixedFleet) awaitReady() {
	f.t.Helper()
	for i, n := range f.Nodes {
		if err := n.Ready(f.t.Context()); err != nil {
			f.t.Fatal(err)
		}
		f.balancer.setRemoved(i, false)
	}
}

// application returns a client-side pool that connects to f.Nodes[home]. While that node is out
// of rotation, the pool connects to the next available node. Connections expire quickly, so the load
// soon moves back when the home node returns.
func (f *mixedFleet) application(home int) *sql.DB {
	c, err := mssql.NewConnector(fmt.Sprintf("sqlserver://%s:%s@%s?database=%s&encrypt=disable&dial timeout=30",
		User, Password, f.Nodes[home].Addr(f.Nodes[home].Ports.TDS), Database(0)))
	if err != nil {
		f.t.Fatal(err)
	}
	c.Dialer = dialer(func(ctx context.Context) (net.Conn, error) { return f.balancer.dial(ctx, home) })
	db := testdriver.OpenDB(c)
	db.SetMaxOpenConns(mixedClients)
	db.SetMaxIdleConns(mixedClients)
	db.SetConnMaxLifetime(300 * time.Millisecond)
	f.t.Cleanup(func() { _ = db.Close() })
	return db
}

// dialer connects to a node, ignoring the address.
type dialer func(context.Context) (net.Conn, error)

func (d dialer) DialContext(ctx context.Context, _, _ string) (net.Conn, error) { return d(ctx) }

// logWarnings logs the nodes' warnings.
func (f *mixedFleet) logWarnings() {
	for _, n := range f.Nodes {
		text, err := os.ReadFile(n.Current().log)
		if err != nil {
			f.t.Error(err)
		}
		for line := range strings.Lines(string(text)) {
			if strings.HasPrefix(line, "----") || strings.Contains(line, "level=WARN") || strings.Contains(line, "level=ERROR") {
				f.t.Log(n.Name, strings.TrimSpace(line))
			}
		}
	}
}

// work sends queries continuously, and verifies the responses.
func (f *mixedFleet) work(ctx context.Context, db *sql.DB) {
	for i := 0; ctx.Err() == nil; i++ {
		got, err := echoNumber(context.WithoutCancel(ctx), db, i)
		f.requests.Add(1)
		if err != nil && f.cut.Load() {
			if _, network := load.OfNetwork(err); network {
				f.lost.Add(1)
				continue
			}
		}
		if err != nil || got != i {
			f.t.Errorf("%s: request %d: %d, %v", time.Now().Format(time.TimeOnly), i, got, cause(err))
		}
	}
}

// echoNumber has the server return n. It reads the whole response: after QueryRow, the driver may send
// an attention, which can cross a drain's disconnect.
func echoNumber(ctx context.Context, db *sql.DB, n int) (int, error) {
	rows, err := db.QueryContext(ctx, "WAITFOR DELAY '00:00:00.010'; SELECT @p1", n)
	if err != nil {
		return 0, err
	}
	defer func() { _ = rows.Close() }()
	got, scanErr := 0, sql.ErrNoRows
	for rows.Next() {
		scanErr = rows.Scan(&got)
	}
	return got, cmp.Or(rows.Err(), scanErr)
}

// cause extracts the node's or server's error, which the driver sometimes hides.
func cause(err error) error {
	var said mssql.Error
	if errors.As(err, &said) {
		return said
	}
	return err
}

// awaitEqualShares waits until the running nodes use equal shares of the slots, and checks that the server has
// never exceeded the limit.
func (f *mixedFleet) awaitEqualShares(what string) {
	f.t.Helper()
	var open []int
	start := time.Now()
	if !Eventually(f.t.Context(), rebalanceTimeout, func() bool {
		open = open[:0]
		sum := 0
		for i, n := range f.Nodes {
			if f.balancer.target(i).removed {
				continue
			}
			h, err := f.Probe.Health(f.t.Context(), n)
			if err != nil || len(h.Buckets) != 1 {
				return false
			}
			open = append(open, h.Buckets[0].Open)
			sum += h.Buckets[0].Open
		}
		return sum == mixedLimit && slices.Max(open)-slices.Min(open) <= 1
	}) {
		f.t.Errorf("%s: the nodes have %v connections", what, open)
	}
	f.t.Logf("%s: equal shares after %v", what, time.Since(start).Round(time.Millisecond))
	if peak := f.Servers[0].Stats().PeakConnections; peak > mixedLimit {
		f.t.Fatalf("%s: the server had %d connections, and may have %d", what, peak, mixedLimit)
	}
}

// replacedNodes replaces a release with the current version and back, with the same
// files. Only nodes of the release may disconnect clients.
func replacedNodes(t *testing.T, p programs) {
	f := startMixed(t, p, 3*rebalanceTimeout, p.old, p.old, p.old)
	f.awaitEqualShares("the release")
	for _, next := range []struct{ name, former, program string }{{"this program", p.old, p.current}, {"the release again", p.current, p.old}} {
		for i, n := range f.Nodes {
			if !f.balancer.deregister(t.Context(), i) {
				t.Fatalf("%s has not accepted its connections", n.Name)
			}
			f.cut.Store(next.former == p.old)
			if err := n.End(syscall.SIGTERM, false); err != nil {
				t.Error(err)
			}
			f.awaitEqualShares(n.Name + " has ended")
			f.cut.Store(false)
			f.start(i, next.program)
			f.awaitReady()
			f.awaitEqualShares(n.Name + " is " + next.name)
		}
	}
}

// killTwo kills the last two of five nodes together, one of each version.
func (f *mixedFleet) killTwo(withGuards bool) {
	f.t.Helper()
	f.cut.Store(true)
	for i, n := range f.Nodes[3:] {
		f.balancer.setRemoved(3+i, true)
		if err := n.End(syscall.SIGKILL, withGuards); err != nil {
			f.t.Error(err)
		}
	}
}

// startTwo restarts the nodes that killTwo has killed.
func (f *mixedFleet) startTwo(programs ...string) {
	f.t.Helper()
	for i, program := range programs {
		f.start(3+i, program)
	}
	f.awaitReady()
	f.cut.Store(false)
}

// killedProcesses checks that a killed node's slots are freed before hold_time expires. Normally,
// the node's guard frees them. The test then kills the guard too, and restarts the node with the
// other version. That version must free the slots, using the files in limits.state_dir.
func killedProcesses(t *testing.T, p programs) {
	f := startMixed(t, p, 3*rebalanceTimeout, p.old, p.current, p.old, p.old, p.current)
	f.awaitEqualShares("a mixed fleet")
	f.killTwo(false)
	f.awaitEqualShares("two nodes were killed")
	f.startTwo(p.old, p.current)
	f.awaitEqualShares("they are back")
	f.killTwo(true)
	f.startTwo(p.current, p.old)
	f.awaitEqualShares("two nodes were killed with their guards, and each was followed by the other program")
}

// vanishedMachines checks that lost machines are detected after hold_time. Most witnesses run the
// release.
func vanishedMachines(t *testing.T, p programs) {
	f := startMixed(t, p, rebalanceTimeout/3, p.old, p.current, p.old, p.old, p.current)
	f.awaitEqualShares("a mixed fleet")
	f.killTwo(true)
	f.awaitEqualShares("two machines have vanished")
	f.startTwo(p.old, p.current)
	f.awaitEqualShares("they are back")
}
