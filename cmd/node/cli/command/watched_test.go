package command

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/testing/releasetest"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// watchedBuckets is the size of a large installation. Each bucket lengthens the start of a process.
const watchedBuckets = 120

// watchedNode is a node with many buckets, of which bucket i has the database app<i>.
type watchedNode struct {
	*program
	port    net.Addr
	metrics string
	peer    string // the health port of another node; "" if there is none
}

// newWatchedNode returns a node that is not started yet. Unless it is alone, the other node of its fleet runs already.
func newWatchedNode(t *testing.T, alone bool) *watchedNode {
	t.Helper()
	p, port := newLongDrainProgram(t, alone)
	var databases, buckets []string
	for i := range watchedBuckets {
		databases = append(databases, fmt.Sprint("app", i+1))
	}
	p.server = nodetest.Server(t, sandbox.Options{Databases: databases})
	server := p.server.Addr().(*net.TCPAddr)
	for i, database := range databases {
		buckets = append(buckets, fmt.Sprintf("{id: bucket-%03d, host: %s, port: %d, databases: [%s], max_connections: %d}", i+1, server.IP, server.Port, database, limit))
	}
	edit(t, p.config, "buckets: [", "buckets: ["+strings.Join(buckets, ", ")+"] # ")
	edit(t, p.config, "pool: {", "pool: {dead_server_timeout: 5m, ")
	edit(t, p.config, "shutdown_timeout: ", "shutdown_patience: 10m\nshutdown_timeout: ")
	n := &watchedNode{program: p, port: port, metrics: fmt.Sprint("127.0.0.1:", nodetest.Port(t))}
	if !alone {
		n.startPeer()
	}
	edit(t, p.config, "metrics_port: 0", "metrics_port: "+strings.TrimPrefix(n.metrics, "127.0.0.1:"))
	return n
}

func (n *watchedNode) startPeer() {
	n.t.Helper()
	c, err := configs.Load(configs.Sources{Files: []string{n.config}})
	if err != nil {
		n.t.Fatal(err)
	}
	c.Proxy.InstanceID = "node-2"
	c.Proxy.ListenPort, c.Proxy.HealthCheckPort = 0, 0
	c.Limits.Guard = false
	c.ShutdownPatience = 0
	peer := nodetest.Start(n.t, c)
	n.peer = peer.Addr("health").String()
	edit(n.t, n.config, "bind_port: 0, peer_port: 0", fmt.Sprintf("bind_port: %d, peer_port: %d, join: [%q]", gossipPort(n.t), nodetest.Port(n.t), peer.Fleet().Addr()))
	edit(n.t, n.config, "bootstrap: true", "bootstrap: false")
}

// watchEverything polls all routes and statements that read, also through the other node.
func (n *watchedNode) watchEverything() *watchers {
	var pages, profiles []*poll
	for _, r := range nodetest.Reads() {
		switch {
		case r.Path == "/metrics":
			pages = append(pages, httpPoll(n.metrics, r))
		case strings.HasPrefix(r.Path, "/debug/pprof/"): // they take their time
			profiles = append(profiles, httpPoll(n.health, r))
		default:
			pages = append(pages, httpPoll(n.health, r))
		}
	}
	local, fleet := nodetest.ReadingStatements("app1")
	all := slices.Concat(local, fleet)
	lists := [][]*poll{
		pages, profiles, httpConsolePolls(n.health, all...), httpConsolePolls(n.health, "FLEET SHOW HEALTH"),
		tdsConsolePolls(nodetest.Open(n.t, nodetest.DSN(n.port, "sluice", "user", "ops")), all...),
	}
	if n.peer != "" {
		lists = append(lists, httpConsolePolls(n.peer, fleet...))
	}
	return startWatchers(n.t, lists...)
}

// upgradeKeepingClients upgrades to the installed binary.
func (n *watchedNode) upgradeKeepingClients() {
	n.t.Helper()
	began := time.Now()
	if err := n.tryUpgrade(n.t.Context(), "--keep-clients", "--timeout", "10m"); err != nil {
		n.t.Fatal(err)
	}
	n.t.Logf("the upgrade took %v", time.Since(began).Round(time.Millisecond))
}

// pinnedClient returns the id of the only pinned client of a bucket.
func (n *watchedNode) pinnedClient(bucket string) uint64 {
	n.t.Helper()
	var pins []struct{ Client uint64 }
	text := n.output("console", "--format", "json", "SHOW PINS "+bucket)
	if err := json.NewDecoder(strings.NewReader(text)).Decode(&pins); err != nil || len(pins) != 1 {
		n.t.Fatalf("SHOW PINS %s: %v\n%s", bucket, err, text)
	}
	return pins[0].Client
}

// checkNoCrash also finds the panics from which a process or its HTTP server has recovered.
func (n *watchedNode) checkNoCrash() {
	n.t.Helper()
	if line := regexp.MustCompile(`.*(panic|fatal error|ended unexpectedly).*`).FindString(fileText(n.t, n.log)); line != "" {
		n.t.Errorf("the log has: %s", line)
	}
}

// oldClient is a TDS 7.1 client that never reconnects.
type oldClient struct {
	*tdstest.Client
	database string
}

func (n *watchedNode) connect(database string) oldClient {
	n.t.Helper()
	c, err := tdstest.Dial(n.port.String())
	if err != nil {
		n.t.Fatal(err)
	}
	n.t.Cleanup(func() { _ = c.Close() })
	login := tds.Login7{Version: tds.V71, UserName: nodetest.User, Password: nodetest.Password, Database: database}
	err = c.Conn().SetDeadline(time.Now().Add(testwait.Timeout))
	if err = errors.Join(err, c.Connect(tdstest.ClientConfig{Encryption: tds.EncryptNotSupported, Login: login})); err != nil {
		n.t.Fatalf("login to %s: %v", database, err)
	}
	return oldClient{c, database}
}

func (c oldClient) run(t *testing.T, batch string) {
	t.Helper()
	deadlineErr := c.Conn().SetDeadline(time.Now().Add(testwait.Timeout))
	r, err := c.Query(batch)
	if err = errors.Join(deadlineErr, err, r.Err()); err != nil {
		t.Errorf("client of %s: %s: %v", c.database, batch, err)
	}
}

// roundPause is the time between two rounds of requests. It leaves most of the CPU time to the watchers.
const roundPause = 500 * time.Millisecond

// busyClients are one client of each bucket. In each round, all of them send a request at once, because a bucket's
// first request after an upgrade waits for a slot of the replaced process.
type busyClients struct {
	t               *testing.T
	begun, finished atomic.Int64 // rounds
	leave           func()
}

func (n *watchedNode) startBusyClients() *busyClients {
	n.t.Helper()
	var all []oldClient
	for i := range watchedBuckets {
		all = append(all, n.connect(fmt.Sprint("app", i+1)))
	}
	ctx, cancel := context.WithCancel(n.t.Context())
	var running sync.WaitGroup
	b := &busyClients{t: n.t, leave: func() {
		cancel()
		running.Wait()
		for _, c := range all {
			_ = c.Close()
		}
	}}
	running.Go(func() {
		for ctx.Err() == nil && !n.t.Failed() {
			b.runRound(all)
			select {
			case <-ctx.Done():
			case <-time.After(roundPause):
			}
		}
	})
	n.t.Cleanup(b.leave)
	return b
}

func (b *busyClients) runRound(all []oldClient) {
	b.begun.Add(1)
	var requests sync.WaitGroup
	for _, c := range all {
		requests.Go(func() { c.run(b.t, "SELECT 1") })
	}
	requests.Wait()
	b.finished.Add(1)
}

// awaitRound waits until every client has been served once more.
func (b *busyClients) awaitRound() {
	b.t.Helper()
	before := b.begun.Load()
	nodetest.Eventually(b.t, "all clients are served", func() bool { return b.t.Failed() || b.finished.Load() > before })
	if b.t.Failed() {
		b.t.FailNow()
	}
}

// Monitoring reaches a process at every moment of its life. Each upgrade leaves a client with an open transaction in
// the replaced process, so the node drains with three processes. The rollback is a second upgrade to the same binary;
// TestProgramIsWatchedWithAnEarlierRelease changes the version.
func TestProgramIsWatched(t *testing.T) {
	for name, alone := range map[string]bool{"alone": true, "redis": false} {
		t.Run(name, func(t *testing.T) {
			n := newWatchedNode(t, alone)
			began := time.Now()
			watchers := n.watchEverything()
			n.start()
			defer n.checkNoCrash()
			clients := n.startBusyClients()
			var editors []oldClient
			check := func(when string) {
				t.Helper()
				watchers.awaitAnswers(when)
				clients.awaitRound()
				for _, c := range editors {
					c.run(t, "INSERT #edits VALUES (1)")
				}
				t.Logf("%s: %v", when, time.Since(began).Round(time.Millisecond))
			}
			beginEdit := func() {
				number := len(editors) + 1
				c := n.connect(fmt.Sprint("app", number))
				c.run(t, "CREATE TABLE #edits (n int CHECK (n > 0))")
				c.run(t, "BEGIN TRANSACTION")
				editors = append(editors, c)
				watchers.client.Store(n.pinnedClient(fmt.Sprintf("bucket-%03d", number)))
			}
			beginEdit()
			check("after the start")

			edit(t, n.config, "queue_timeout: 5m", "queue_timeout: 6m")
			edit(t, n.config, "buckets: [", "buckets: [{id: added, host: 127.0.0.1, port: "+fmt.Sprint(n.server.Addr().(*net.TCPAddr).Port)+", databases: [added], max_connections: 1}, ")
			n.mustCommand("RELOAD")
			check("after the reload")

			for _, when := range []string{"after the upgrade", "after the rollback"} {
				n.upgradeKeepingClients()
				beginEdit()
				check(when)
			}
			wantMatch(t, n.status().Crashes, `^\[\]$`)

			n.signal(syscall.SIGTERM)
			n.awaitLog("until shutdown_patience ends")
			watchers.awaitAttempts("during the drain")
			clients.awaitRound()
			clients.leave()
			for _, c := range editors {
				c.run(t, "INSERT #edits VALUES (1)")
				c.run(t, "COMMIT")
				nodetest.MustClose(t, c)
			}
			if err := n.wait(); err != nil {
				t.Errorf("after SIGTERM: %v", err)
			}
			n.awaitNoProcess()
			t.Logf("%d answers to %d different requests; %d rounds of clients", watchers.answers(), len(watchers.polls), clients.finished.Load())
		})
	}
}

func TestProgramIsWatchedWithAnEarlierRelease(t *testing.T) {
	latest := releasetest.Latest()
	t.Run(latest.Version, func(t *testing.T) {
		path, _ := latest.Build(t)
		earlier, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		current, err := builtProgram()
		if err != nil {
			t.Fatal(err)
		}
		n := newWatchedNode(t, true)
		n.installBinary(earlier)
		n.start()
		defer n.checkNoCrash()
		watchers := startWatchers(t, httpConsolePolls(n.health, "FLEET SHOW HEALTH"))
		clients := n.startBusyClients()
		watchers.awaitAnswers("after the start")
		for _, binary := range [][]byte{current, earlier} {
			n.installBinary(binary)
			n.upgradeKeepingClients()
			watchers.awaitAnswers("after the version has changed")
			clients.awaitRound()
			n.awaitEndOfOverlap()
		}
		clients.leave()
		n.stop()
	})
}
