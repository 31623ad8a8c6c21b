package churn

import (
	"flag"
	"maps"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/internal/testing/testwait"
)

var fullRounds = flag.Int("churn.rounds", 40, "number of rounds without -short")

const (
	shortRounds = 3
	// quietTime is longer than the node remembers a login or a failure.
	quietTime = time.Hour
)

func TestMain(m *testing.M) { nodetest.Main(m) }

func TestChurn(t *testing.T) {
	rounds := *fullRounds
	if testing.Short() || raceEnabled {
		rounds = shortRounds
	}
	if rounds < shortRounds {
		t.Fatalf("-churn.rounds must be at least %d", shortRounds)
	}
	nodetest.InVirtualTime(t, func(t *testing.T) {
		s := startSite(t, rounds)
		if raceEnabled { // a walk is safe because the clock stands still, but the race detector does not know that
			for round := range rounds {
				s.runRound(round, func() {})
			}
			return
		}
		objects := tracker{}
		var earlier []census
		for round := range rounds {
			s.runRound(round, func() { objects.add(s.walk(nil), round) })
			if round == 0 || round == rounds/2 {
				earlier = append(earlier, s.measure(rounds).counts)
			}
		}
		last := s.measure(rounds)
		checkGrowth(t, earlier[0], earlier[1], last)
		// The first round creates what lasts as long as the node, and a buffer may still hold objects of the last round.
		for name, n := range objects.retained(last, 1, rounds-2) {
			t.Errorf("%d objects of type %s are still in memory, although no field of the node leads to them", n, name)
		}
	})
}

// checkGrowth fails if a count has grown in both halves of the run. A single step is no leak: the node creates some
// objects at their first use, and the order of goroutines decides in which round that is.
func checkGrowth(t *testing.T, first, middle census, w *walker) {
	t.Helper()
	last, limits := w.counts, w.limits
	for _, name := range slices.Sorted(maps.Keys(last)) {
		limit, limited := limits[name]
		switch n := last[name]; {
		case limited && n > limit:
			t.Errorf("%s has %d entries, and its limit is %d", name, n, limit)
		case !limited && first[name] < middle[name] && middle[name] < n:
			t.Errorf("%s has grown from %d to %d and then to %d; path: %v", name, first[name], middle[name], n, w.paths[name])
		}
	}
	for name := range limits {
		if _, exists := last[name]; !exists {
			t.Errorf("%s has a stated limit, but the node has no such field or metric", name)
		}
	}
}

// walk takes a census of the node, once all goroutines wait.
func (s *site) walk(limits statedLimits) *walker {
	synctest.Wait()
	return walkAll(s.node.Node, limits)
}

// measure lets the node become idle, and takes a census that includes the goroutines and the series of each metric.
func (s *site) measure(rounds int) *walker {
	testwait.Pause(s.t.Context(), quietTime)
	if clients, open := s.node.Clients(), s.node.Gauges().Open.Load(); clients > 0 || open > 0 {
		s.t.Fatalf("the idle node has %d clients and %d server connections", clients, open)
	}
	metrics := s.node.Metrics(s.t)
	w := s.walk(limitsFor(1+rounds, len(metrics)))
	for series := range metrics {
		name, _, _ := strings.Cut(series, "{")
		w.counts["metric "+name]++
	}
	creators := goroutineCreators()
	if len(creators) == 0 {
		s.t.Fatal("no goroutine was found: the format of stack traces has changed")
	}
	for _, creator := range creators {
		w.counts["the number of goroutines created by "+creator]++
	}
	return w
}

var goroutineInVirtualTime = regexp.MustCompile(`(?m)^goroutine .*synctest bubble.*\n(?:.+\n)*?created by (\S+)`)

func goroutineCreators() (functions []string) {
	stacks := make([]byte, 16<<20)
	for _, m := range goroutineInVirtualTime.FindAllSubmatch(stacks[:runtime.Stack(stacks, true)], -1) {
		functions = append(functions, string(m[1]))
	}
	return functions
}
