package leak

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"
)

// maxDifferences is the number of differences that ends a run on an external server.
const maxDifferences = 100

// failingSteps cause an error on purpose.
var failingSteps = []string{"error", "error-in-the-middle", "fatal", "stale"}

// findings records a run's differences, and the steps that never succeeded. Such steps prove
// little, because the same error on both sides counts as a match.
type findings struct {
	mu          sync.Mutex
	differences []string
	outcomes    map[string]error // by step: nil once it has succeeded, or else the server's last error
}

func (f *findings) stepEnded(name string, serverError error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if last, ran := f.outcomes[name]; !ran || last != nil {
		f.outcomes[name] = serverError
	}
}

func (f *findings) neverSucceeded() (list []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(f.outcomes)) {
		if err := f.outcomes[name]; err != nil && !slices.Contains(failingSteps, name) {
			list = append(list, fmt.Sprintf("%s: %v", name, err))
		}
	}
	return list
}

// continueAfter records a difference and restarts the player, because its pooled and direct sessions
// may have diverged.
func (p *player) continueAfter(difference error) error {
	h := &p.run.locked
	h.mu.Lock()
	maps.DeleteFunc(h.by, func(_ string, who int) bool { return who == p.clientIndex })
	h.mu.Unlock()

	f := &p.run.findings
	f.mu.Lock()
	f.differences = append(f.differences, fmt.Sprintf("client %d, seed %d, step %s: %v\nafter %q", p.clientIndex, p.run.seed, p.step, difference, p.recent))
	count := len(f.differences)
	f.mu.Unlock()
	if count >= maxDifferences {
		return fmt.Errorf("stopped after %d differences; omit their steps with SKIP", count)
	}
	return p.begin()
}

func TestLeakContinuesAfterADifference(t *testing.T) {
	needsEmbedded(t, "it tests the oracle itself")
	x := trial{clients: 1, backends: 4, steps: 12, seed: 1}
	x.prepare()
	x.continueOnDifference = true
	x.ops = []op{
		text("differs", func(*player) string { return "SELECT NEWID()" }),
		text("fails", func(*player) string { return "SELECT 1/0" }),
		text("works", func(*player) string { return "SELECT 1" }),
	}
	x.start(t)
	p := newPlayer(&x, 0)
	defer p.leave()
	if err := p.play(); err != nil {
		t.Fatal(err)
	}
	if got := len(x.findings.differences); got < 2 || got != p.counts["differs"] {
		t.Errorf("%d differences in the steps %v", got, p.counts)
	}
	if got := x.findings.neverSucceeded(); len(got) != 1 || x.findings.outcomes["fails"] == nil {
		t.Errorf("never succeeded: %q", got)
	}
}
