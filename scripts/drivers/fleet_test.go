package drivers

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"sync"
	"syscall"
	"testing"
	"time"

	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/scripts/rig"
)

// driver is a driver suite whose clients keep running while nodes restart.
type driver struct {
	suite string
	needs []string // programs that must be installed
	// recovers means that the driver reconnects without an error for the application.
	recovers bool
}

var fleetDrivers = []driver{
	{"dotnet", []string{"dotnet"}, true},
	{"jdbc", []string{"java", "mvn"}, true},
	{"msodbc", []string{"/usr/bin/python3"}, true},
	{"gomssql", []string{"go"}, false},
	{"mssql", []string{"node", "npm"}, false},
	{"freetds", []string{"tsql"}, false},
}

const (
	// maxLapDuration limits one run of a driver's clients, because driver cases time out after five minutes.
	maxLapDuration = 3 * time.Minute
	// fleetClients is how many busy clients a driver has, and how many idle ones.
	fleetClients = 5
	drainTime    = 30 * time.Second
	// longestPause is how long an idle client pauses at most.
	longestPause = 12 * time.Second
)

// Applications do not notice a rolling restart of their fleet.
func TestProgramRestartsReachNoApplication(t *testing.T) {
	t.Parallel() // the test spends most of its time waiting
	checkFleetRestarts(t, syscall.SIGTERM, func(f *fleet, suite string, crossed int) int {
		if suite == "jdbc" { // allow for connections that were never idle while their node drained
			crossed += fleetClients * f.forcedDrains
		}
		return crossed
	})
}

// HikariCP replaces each connection when its maximum lifetime ends. If a node's shutdown timeout is
// longer than that lifetime, the pool closes even its busiest connections before the node has to.
// No request may fail then.
func TestProgramRestartsOutlastPools(t *testing.T) {
	t.Parallel()
	rounds := fleetRounds(t)
	const lifetime = 30 * time.Second // HikariCP's minimum
	f := startFleet(t, lifetime*3/2, fleetDrivers[1:2])
	f.env = []string{fmt.Sprint("TDS_POOL_LIFETIME=", lifetime.Milliseconds())}
	told, _ := f.run(rounds, syscall.SIGTERM)
	for _, c := range told {
		t.Log(c)
		if c.requests == 0 || c.busy+c.idle > 0 {
			t.Errorf("%v; none may fail", c)
		}
	}
}

// When a node is killed, only requests in progress fail, if the driver validates its connections.
// HikariCP does not validate recently used ones.
func TestProgramKilledNodesCostRequestsUnderWay(t *testing.T) {
	t.Parallel()
	checkFleetRestarts(t, syscall.SIGKILL, func(f *fleet, suite string, crossed int) int {
		if suite == "jdbc" {
			return fleetClients * f.terminations
		}
		return crossed + f.terminations // allow one error per killed node
	})
}

// checkFleetRestarts restarts each node under load, stopping it with the given signal. It then
// checks the error counts of the drivers that can recover a connection. Idle clients must have no
// errors. Busy clients may have up to most(f, suite, crossed), where crossed estimates the requests
// that were in flight when their connection closed.
func checkFleetRestarts(t *testing.T, end syscall.Signal, most func(f *fleet, suite string, crossed int) int) {
	t.Helper()
	rounds := fleetRounds(t)
	f := startFleet(t, drainTime, fleetDrivers)
	told, crossed := f.run(rounds, end)
	for _, d := range f.drivers {
		c := told[d.suite]
		t.Logf("%-8s %v", d.suite, c)
		allowed := most(f, d.suite, crossed)
		if c.requests == 0 || d.recovers && (c.idle > 0 || c.busy > allowed) {
			t.Errorf("%s: %v; %d of busy ones are allowed", d.suite, c, allowed)
		}
	}
}

// fleetRounds is how often each node is restarted: once, or DRIVERS_ROUNDS.
func fleetRounds(t *testing.T) int {
	t.Helper()
	if testing.Short() {
		t.Skip("runs a fleet for minutes")
	}
	text := os.Getenv("DRIVERS_ROUNDS")
	if text == "" {
		return 1
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 {
		t.Fatalf("DRIVERS_ROUNDS is %q", text)
	}
	return n
}

// run restarts every node once per round, and returns each driver's request and error counts by
// suite name.
//
// The second result estimates how many requests of one driver's busy clients were in flight when
// their connection closed. The estimate grows with this machine's scheduling delay.
func (f *fleet) run(rounds int, end syscall.Signal) (told map[string]*counts, crossed int) {
	f.t.Helper()
	told = map[string]*counts{}
	ends := float64(2 * rounds * fleetClients) // a client may move to the node that restarts next, and be disconnected twice
	late := schedulingDelay(f.t.Context(), func() {
		for left := rounds; left > 0; {
			left -= f.runLap(told, left, end)
		}
	})
	const each = 200 * time.Millisecond                        // a busy client's request interval
	crossed = rounds + int(ends*3*float64(late)/float64(each)) // also allow one chance race in each round
	f.t.Logf("this machine wakes sleepers %v late", late.Round(10*time.Microsecond))
	return told, crossed
}

// schedulingDelay is how late this machine wakes a sleeping goroutine while f runs, on
// average.
func schedulingDelay(ctx context.Context, f func()) time.Duration {
	ctx, cancel := context.WithCancel(ctx)
	var all sync.WaitGroup
	var sum time.Duration
	n := 1
	all.Go(func() {
		for ; ctx.Err() == nil; n++ {
			begun := time.Now()
			if rig.Sleep(ctx, 10*time.Millisecond) {
				sum += time.Since(begun) - 10*time.Millisecond
			}
		}
	})
	f()
	cancel()
	all.Wait()
	return sum / time.Duration(n)
}

// counts holds the request and error totals of a driver's clients.
type counts struct {
	requests, busy, idle int // busy and idle count the errors of each kind of client
	texts                string
}

func (c *counts) String() string {
	return fmt.Sprintf("%5d requests, %2d errors of busy clients, %2d of idle ones%s", c.requests, c.busy, c.idle, c.texts)
}

var suiteTotalsPattern = regexp.MustCompile(`fleet/clients\tbusy: (\d+) requests, (\d+) errors; idle: (\d+) requests, (\d+) errors(.*)`)

// add parses a suite's output and adds its totals.
func (c *counts) add(out []byte) error {
	m := suiteTotalsPattern.FindSubmatch(out)
	if m == nil {
		return fmt.Errorf("no counts in %q", out)
	}
	var n [4]int
	for i := range n {
		n[i], _ = strconv.Atoi(string(m[i+1])) // the pattern matches only digits
	}
	c.requests, c.busy, c.idle = c.requests+n[0]+n[2], c.busy+n[1], c.idle+n[3]
	c.texts += string(m[5])
	return nil
}

type fleet struct {
	t            *testing.T
	cluster      *rig.Cluster
	drivers      []driver
	drain        time.Duration
	env          []string // environment of the drivers' programs
	terminations int      // number of node terminations
	// forcedDrains counts the drains that had to close connections in use.
	forcedDrains int
}

// startFleet runs three nodes behind HAProxy, in front of an emulated server. drain is their
// shutdown timeout.
func startFleet(t *testing.T, drain time.Duration, drivers []driver) *fleet {
	t.Helper()
	for _, program := range []string{"redis-server", "haproxy"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Skipf("%s is not installed: %v", program, err)
		}
	}
	f := &fleet{t: t, drain: drain}
	for _, d := range drivers {
		if i := missing(d.needs); i != "" {
			t.Logf("without %s, which needs %s", d.suite, i)
			continue
		}
		// With no matching case, the suite is only built.
		out, err := exec.CommandContext(t.Context(), "bash", "run.sh", "tds://sa@127.0.0.1/", d.suite, "--", "none/").CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v\n%s", d.suite, err, out)
		}
		if bytes.Contains(out, []byte("\tSKIP ")) {
			t.Logf("%s", bytes.TrimSpace(out))
			continue
		}
		f.drivers = append(f.drivers, d)
	}
	dir := t.TempDir()
	program, err := rig.Build(t.Context(), dir, false)
	if err != nil {
		t.Fatal(err)
	}
	knows, err := rig.AskCapabilities(program)
	if err != nil {
		t.Fatal(err)
	}
	f.cluster, err = rig.NewCluster(t.Context(), rig.Options{
		Dir: dir, Sluice: program, Knows: knows, Network: rig.NewLoopback(), Name: "restarts",
		Nodes: 3, Buckets: 1, Limit: 30, HAProxy: true, Bootstrap: true, Witnesses: 3,
		Hold: 15 * time.Second, Loan: 5 * time.Second, Heartbeat: time.Second, QueueTimeout: 10 * time.Second,
		ShutdownDelay: time.Second, DrainTime: drain, LogLevel: "info",
		Set: []string{"proxy.pooling=transaction"},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := f.cluster.Close(); err != nil {
			t.Error(err)
		}
	})
	if err := f.cluster.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	return f
}

func missing(programs []string) string {
	for _, p := range programs {
		if _, err := exec.LookPath(p); err != nil {
			return p
		}
	}
	return ""
}

// runLap starts the clients of all drivers, performs rolling restarts, and adds the clients' counts
// to the map. Each round stops every node with the given signal and starts it again.
//
// runLap returns the number of rounds completed. It stops early if another round would exceed
// maxLapDuration.
func (f *fleet) runLap(told map[string]*counts, rounds int, end syscall.Signal) (done int) {
	f.t.Helper()
	folder := f.t.TempDir()
	var running sync.WaitGroup
	defer running.Wait()
	stop := func() {
		if err := os.WriteFile(filepath.Join(folder, "over"), nil, 0o600); err != nil {
			f.t.Error(err)
		}
	}
	defer stop()
	outs := make([]bytes.Buffer, len(f.drivers))
	ended := make([]chan error, len(f.drivers))
	for i, d := range f.drivers {
		cmd := f.command(d, folder)
		cmd.Stdout, cmd.Stderr = &outs[i], &outs[i]
		ended[i] = make(chan error, 1)
		running.Go(func() { ended[i] <- cmd.Run() })
	}
	for i, d := range f.drivers {
		f.await(d, filepath.Join(folder, d.suite), ended[i])
	}
	begun := time.Now()
	for ; done < rounds && (done == 0 || time.Since(begun) < maxLapDuration*time.Duration(done)/time.Duration(done+1)); done++ {
		for _, n := range f.cluster.Nodes {
			f.restart(n, end)
		}
	}
	// Wait until each idle client has sent another request.
	testwait.Pause(f.t.Context(), longestPause)
	stop()
	for i, d := range f.drivers {
		err := <-ended[i]
		if told[d.suite] == nil {
			told[d.suite] = &counts{}
		}
		if bad := told[d.suite].add(outs[i].Bytes()); err != nil || bad != nil {
			f.t.Errorf("%s: %v, %v", d.suite, err, bad)
		}
	}
	return done
}

func (f *fleet) restart(n *rig.Node, end syscall.Signal) {
	f.t.Helper()
	begun := time.Now()
	if err := n.End(end, false); err != nil {
		f.t.Fatal(err)
	}
	took := time.Since(begun)
	f.terminations++
	if took > f.drain*9/10 {
		f.forcedDrains++
	}
	if err := n.Start(); err != nil {
		f.t.Fatal(err)
	}
	if err := n.Ready(f.t.Context()); err != nil {
		f.t.Fatal(err)
	}
	f.t.Logf("%s ended in %v, and was back after %v", n.Name, took.Round(time.Millisecond), time.Since(begun).Round(time.Millisecond))
}

func (f *fleet) command(d driver, folder string) *exec.Cmd {
	dsn := fmt.Sprintf("tds://%s:%s@%s/%s?encrypt=off", rig.User, rig.Password, f.cluster.Balance.Addr, rig.Database(0))
	cmd := exec.CommandContext(f.t.Context(), "bash", "run.sh", dsn, d.suite, "--", "fleet/")
	cmd.Env = append(append(os.Environ(), f.env...), "TDS_FLEET="+folder)
	return cmd
}

// await waits until all clients of a driver were served, or its suite has ended.
func (f *fleet) await(d driver, file string, ended chan error) {
	f.t.Helper()
	ctx, cancel := context.WithTimeout(f.t.Context(), 5*time.Minute)
	defer cancel()
	served := rig.Eventually(ctx, 5*time.Minute, func() bool {
		_, err := os.Stat(file)
		return err == nil || len(ended) > 0
	})
	if !served {
		f.t.Fatalf("the clients of %s are not served", d.suite)
	}
}
