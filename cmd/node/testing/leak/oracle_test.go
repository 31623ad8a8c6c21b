package leak

import (
	"flag"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/testing/testserver"
	"sluice.internal/sluice.git/sandbox"
)

// The oracle's size. The defaults suit an ordinary test run; scripts/leak/run.sh sets larger values.
var (
	flagClients    = flag.Int("leak.clients", 10, "leak oracle: clients")
	flagBackends   = flag.Int("leak.backends", 3, "leak oracle: max_connections of the bucket they share")
	flagSteps      = flag.Int("leak.steps", 150, "leak oracle: steps of each client's program")
	flagStatements = flag.Int64("leak.statements", 0, "leak oracle: go on until this number of answers is compared (0: leak.steps)")
	flagSeed       = flag.Uint64("leak.seed", 4, "leak oracle: seed of the programs and faults")
	flagFaults     = flag.Int64("leak.faults", 0, "leak oracle: a fault of the server after this number of answers, on average (0: none, but for the test of faults)")
	flagRestarts   = flag.Int64("leak.restarts", 0, "leak oracle: a node is replaced after this number of answers (0: none)")
	flagSkip       = flag.String("leak.skip", "", "leak oracle: names of steps to leave out, with commas between")
	flagExternal   = flag.Bool("leak.external", false, "leak oracle: run both sides on the server in "+testserver.Variable)
	flagServer     = flag.String("leak.server", "", "leak oracle: host:port of a server to pool, in place of the sandbox")
	flagTwin       = flag.String("leak.twin", "", "leak oracle: host:port of its twin, where each client also runs alone; optional with leak.external")
	flagLogin      = flag.String("leak.login", "", "leak oracle: user:password at both")
)

// trial is one run of the oracle.
type trial struct {
	clients, backends, steps int
	statements               int64
	seed                     uint64
	faults                   int64    // average number of responses between faults; 0: no faults
	restartInterval          int64    // number of responses between node replacements; 0: none
	server                   *url.URL // one running server for both sides; nil if there are two
	oneWriter                bool     // the shared server allows only one writing transaction at a time

	legacy          bool             // all clients use TDS 7.1
	readers         bool             // with readerSchema and readerOps
	sequential      bool             // one goroutine runs all clients, on one node
	acrossDatabases bool             // with pool.share_databases, and clients in both databases
	databaseOptions string           // follows CREATE DATABASE on a shared server
	extraSchema     []string         // batches that follow readerSchema
	readsHostName   bool             // the extra schema calls HOST_NAME()
	tenant          *nodetest.Tenant // issues tokens for most clients; nil: all have SQL logins

	t                 *testing.T
	tag               string // suffix of table names
	users             []account
	ops               []op
	places            []*place        // one per node
	bucket            configs.Bucket  // bucket configuration, the same on all nodes
	directAddrs       []string        // addresses of the servers for direct connections
	pooledServer      *sandbox.Server // the server behind the nodes; nil if it is external
	faultRestarts     atomic.Int64    // player restarts caused by a fault
	playerStarts      atomic.Int64    // player starts, including restarts
	responsesCompared atomic.Int64    // responses compared
	stalls            stallWatch
	failed            atomic.Bool    // a difference was found: stop
	mu                sync.Mutex     // guards the counts below
	counts            map[string]int // steps done, by name
	faultCounts       map[string]int // faults, by name
	locked            holders
	partsLocker       sync.Mutex // see mayLockParts
	releases          nodetest.Releases

	exceptions           counters
	findings             findings
	continueOnDifference bool // the run continues after a difference

	recovered, unrecoverable atomic.Int64 // sessions that were recovered, and that were unrecoverable
	replaced                 int          // number of nodes replaced
}

// faultFree reports whether clients lose connections only on purpose.
func (x *trial) faultFree() bool { return x.faults == 0 && x.restartInterval == 0 }

type account struct{ name, password string }

// stepEnabled reports whether a step is enabled.
func (x *trial) stepEnabled(name string) bool {
	return slices.ContainsFunc(x.ops, func(o op) bool { return o.name == name })
}

// Clients with random programs get exactly the same responses through a few shared backends as on
// direct connections.
func TestLeakOracle(t *testing.T) {
	x := trial{
		clients: *flagClients, backends: *flagBackends, steps: *flagSteps, statements: *flagStatements,
		seed: *flagSeed, faults: *flagFaults, restartInterval: *flagRestarts,
	}
	x.run(t)
}

// Clients with session recovery do not notice that nodes are replaced.
func TestLeakOracleWithRestarts(t *testing.T) {
	markAsVariant(t)
	x := trial{clients: 10, backends: 3, steps: 100, seed: *flagSeed, restartInterval: 300}
	x.run(t)
	if x.replaced == 0 || x.recovered.Load() == 0 {
		t.Error("nobody has gone on elsewhere")
	}
}

// While the server misbehaves clients see errors, but never a wrong response.
func TestLeakOracleWithFaults(t *testing.T) {
	markAsVariant(t)
	needsEmbedded(t, "it injects faults into the server")
	x := trial{clients: 10, backends: 3, steps: 100, seed: *flagSeed, faults: 20}
	x.run(t)
	if x.faultRestarts.Load() == 0 {
		t.Error("no client met a fault")
	}
}

// Clients of several Entra ID identities and a SQL login never see each other's connections.
func TestLeakOracleWithIdentities(t *testing.T) {
	markAsVariant(t)
	needsEmbedded(t, "the server must accept made-up tokens")
	x := trial{clients: 16, backends: 6, steps: 100, seed: *flagSeed, tenant: new(nodetest.Tenant)}
	x.run(t)
}

// markAsVariant marks a test as an additional run of the oracle, which only the full test suite includes.
func markAsVariant(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("-short runs the oracle once, in TestLeakOracle")
	}
}

func (x *trial) run(t *testing.T) {
	x.prepare()
	f := x.start(t)
	begun := time.Now()
	stop := x.inject()
	var wg sync.WaitGroup
	for i := range x.clients {
		wg.Go(func() {
			p := newPlayer(x, i)
			err := p.play()
			p.leave()
			x.mu.Lock()
			defer x.mu.Unlock()
			for name, n := range p.counts {
				x.counts[name] += n
			}
			if err != nil {
				x.failed.Store(true)
				t.Errorf("client %d, seed %d: %v\nafter %q", i, x.seed, err, p.recent)
			}
		})
	}
	done := make(chan struct{})
	go func() {
		wg.Wait()
		close(done)
	}()
	x.restartNodes(t, f, done)
	stop()
	x.report(t, time.Since(begun))
}

func (x *trial) prepare() {
	x.counts, x.faultCounts, x.locked.by = make(map[string]int), make(map[string]int), make(map[string]int)
	x.continueOnDifference, x.findings.outcomes = external(), make(map[string]error)
	x.ops = opsWithout(strings.Split(*flagSkip, ","))
	if x.readers {
		x.ops = append(x.ops, readerOps...)
	}
}

// report logs the run's statistics and checks the connection limit.
func (x *trial) report(t *testing.T, took time.Duration) {
	t.Helper()
	t.Logf("%d answers compared in %.1fs (%.0f/s), seed %d, %d clients on %d backends, %d lives",
		x.responsesCompared.Load(), took.Seconds(), float64(x.responsesCompared.Load())/took.Seconds(), x.seed, x.clients, x.backends, x.playerStarts.Load())
	t.Logf("steps: %s", formatCounts(x.counts))
	t.Logf("exceptions: %s", x.exceptions.list(oracleExceptions...))
	for _, step := range x.findings.neverSucceeded() {
		t.Log("never succeeded:", step)
	}
	for _, difference := range x.findings.differences {
		t.Error(difference)
	}
	if !x.faultFree() {
		t.Logf("faults: %s; %d lives ended by one, or by the end of a node", formatCounts(x.faultCounts), x.faultRestarts.Load())
	}
	t.Logf("%d sessions have outlived their connection, %d could not; %d nodes were replaced", x.recovered.Load(), x.unrecoverable.Load(), x.replaced)
	if x.pooledServer == nil {
		return
	}
	st := x.pooledServer.Stats()
	t.Logf("the server saw at most %d sessions, %d logins, %d resets, %d attentions", st.PeakSessions, st.TotalLogins, st.Resets, st.Attentions)
	t.Logf("%d read-only transactions were released", x.releases.Count())
	if st.PeakSessions > x.backends {
		t.Errorf("%d sessions at the server", st.PeakSessions)
	}
}

// formatCounts lists counts by name.
func formatCounts(counts map[string]int) string {
	var b strings.Builder
	for _, name := range slices.Sorted(maps.Keys(counts)) {
		fmt.Fprintf(&b, "%s %d, ", name, counts[name])
	}
	return strings.TrimSuffix(b.String(), ", ")
}
