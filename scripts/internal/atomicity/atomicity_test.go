package atomicity

import (
	"flag"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"sluice.internal/sluice.git/internal/testing/gobuild"
	"sluice.internal/sluice.git/internal/testing/testserver"
)

const (
	defaultSeeds  = 100
	extraSeeds    = 5000 // the limit of the search for a situation that has not occurred
	sites         = 8    // for each combination of settings; a site mostly waits
	externalSites = 2    // each needs a database
	// inspectionCost divides the number of seeds in the runs whose programs wait for inspections.
	inspectionCost = 5
)

var (
	firstSeed  = flag.Uint64("atomicity.seed", 1, "first seed")
	seeds      = flag.Uint64("atomicity.seeds", defaultSeeds, "number of seeds; fewer than the default need not cover every fault")
	sluice     = flag.String("atomicity.sluice", "", "absolute path of the binary to test (default: build it)")
	realLimit  = flag.Duration("atomicity.limit", 0, "limit of extended waits in that binary; each site then waits that long once")
	external   = flag.Bool("atomicity.external", false, "use the server in "+testserver.Variable)
	searchTime = flag.Duration("atomicity.search", 8*time.Minute, "on an external server, the limit of each search for situations that have not occurred")
	keepGoing  = flag.Bool("atomicity.keep-going", false, "run the remaining seeds after a failure")

	allowMissing = flag.Bool("atomicity.allow-missing", false, "only log the situations that never occurred, for a caller that reports them")
)

func TestProgramStoresWholeTransactions(t *testing.T) {
	if *external {
		skipUnsuitableServer(t)
	}
	binary, limit := *sluice, *realLimit
	if binary == "" {
		binary, limit = buildWithShortLimit(t), shortLimit
	}
	if limit == 0 {
		t.Run("waits past the limit", func(t *testing.T) {
			t.Skip("not run: set -atomicity.limit to the binary's limit, which is 5m in a release")
		})
	}
	if !*external && *seeds >= defaultSeeds { // each script would need another database
		t.Run("each query fails", func(t *testing.T) { failEachQuery(t, binary) })
	}
	for _, inspects := range []bool{false, true} {
		for _, ignoresErrors := range []bool{true, false} {
			t.Run(fmt.Sprintf("ignores_errors=%t,inspect_transactions=%t", ignoresErrors, inspects), func(t *testing.T) {
				t.Parallel()
				runSeeds(t, binary, settings{ignoresErrors: ignoresErrors, inspects: inspects, limit: limit})
			})
		}
	}
}

// buildWithShortLimit builds the node. Only a linker flag distinguishes it from a release.
func buildWithShortLimit(t *testing.T) (path string) {
	const module = "sluice.internal/sluice.git"
	path = filepath.Join(t.TempDir(), "sluice")
	node := gobuild.Program{
		Package: module + "/cmd/node", Env: []string{"CGO_ENABLED=0"},
		Flags: []string{"-ldflags", "-w -X " + module + "/internal/wait.linkedLimit=" + shortLimit.String()},
	}
	must(t, node.Write(t.Context(), path))
	return path
}

func runSeeds(t *testing.T, binary string, with settings) {
	seen := &coverage{required: append(required(), requiredDelays(with)...), counts: map[string]int{}}
	planned, extra := *seeds, uint64(extraSeeds)
	if with.inspects {
		seen.required = requiredWithInspection()
		planned = max(1, planned/inspectionCost)
		extra /= inspectionCost
	}
	incomplete := func() bool { return *seeds >= defaultSeeds && !t.Failed() && len(seen.missing()) > 0 }
	searchEnd := sync.OnceValue(func() time.Time { return time.Now().Add(*searchTime) })
	var taken atomic.Uint64
	next := func() (seed uint64, ok bool) {
		n := taken.Add(1) - 1
		if n < planned {
			return *firstSeed + n, *keepGoing || !t.Failed()
		}
		return *firstSeed + n, n < planned+extra && incomplete() && (!*external || time.Now().Before(searchEnd()))
	}
	var running sync.WaitGroup
	count := uint64(sites)
	if *external {
		count = externalSites
	}
	for range min(count, planned) {
		running.Go(func() {
			t.Run("site", func(t *testing.T) {
				s := startSite(t, binary, with, seen)
				for seed, ok := next(); ok; seed, ok = next() {
					runProgram(s, seed)
				}
			})
		})
	}
	running.Wait()
	t.Log(seen)
	if incomplete() {
		report := t.Errorf
		if *allowMissing {
			report = t.Logf
		}
		report("these situations never occurred: %q", seen.missing())
	}
}

// required lists the situations without which a pass would prove little. A node that only
// disconnects its clients would store no partial transaction either.
func required() []string {
	all := []string{
		"a neighbor's write", "an upgrade during a wait", "a commit after " + failedQuery,
		"@@ERROR in TDS 7.1", "@@ERROR in TDS 7.4",
	}
	committed := []string{"a pin", "XACT_ABORT", "nesting", "a savepoint", "a cursor", "a handover", "an upgrade", writeAfterSwitch}
	for _, o := range obstacles {
		all = append(all, "a cancel during "+o.name)
		committed = append(committed, "a wait during "+o.name)
	}
	for _, m := range modes {
		for _, v := range m.versions {
			committed = append(committed, m.in(v))
		}
	}
	for _, feature := range committed {
		all = append(all, "a commit with "+feature)
	}
	for _, trip := range roundTrips {
		all = append(all, "a cancel at the node's "+trip.name)
	}
	return all
}

// coverage counts the situations that have occurred. It is safe for concurrent use.
type coverage struct {
	required []string

	mu     sync.Mutex
	counts map[string]int
}

func (c *coverage) add(situation string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.counts[situation]++
}

func (c *coverage) missing() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(c.required), func(situation string) bool { return c.counts[situation] > 0 })
}

func (c *coverage) String() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	var b strings.Builder
	for _, situation := range slices.Sorted(maps.Keys(c.counts)) {
		fmt.Fprintf(&b, "\n%6d  %s", c.counts[situation], situation)
	}
	return b.String()
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
