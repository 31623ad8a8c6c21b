package fleet

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"sluice.internal/sluice.git/limits"
)

// nonMemberDetector finds processes that share this fleet's ledger, and so its limits, but are not gossip
// members. They belong to another fleet with the same gossip.cluster_name and Redis, or to the
// other side of a partition.
type nonMemberDetector struct {
	After time.Duration // how long a dead process stays in the ledger

	mu    sync.Mutex
	since map[limits.Process]time.Time
}

// detect returns the names of processes that are in the ledger but unknown to gossip. A crashed
// process looks the same for a while. So detect remembers when it first saw each one, and reports only
// those that have lasted for s.After.
func (s *nonMemberDetector) detect(ledger []limits.Session, known map[limits.Process]bool, now time.Time) []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	still := map[limits.Process]time.Time{}
	var names []string
	for _, session := range ledger {
		p := session.Process()
		if known[p] {
			continue
		}
		first := cmp.Or(s.since[p], now)
		still[p] = first
		if now.Sub(first) >= s.After && !slices.Contains(names, p.Name()) {
			names = append(names, p.Name())
		}
	}
	s.since = still
	slices.Sort(names)
	return names
}

// nonMembersProblem describes, for /health, the processes that use the ledger but are not gossip
// members. It returns "" if there are none.
func (f *Fleet) nonMembersProblem() string {
	g := f.gossip.Load()
	if g == nil {
		return ""
	}
	known := map[limits.Process]bool{f.self: true}
	for _, p := range f.overlap.processes() {
		known[p] = true
	}
	f.mu.Lock()
	for _, named := range f.previousOf {
		for _, p := range named {
			known[p] = true
		}
	}
	f.mu.Unlock()
	for _, m := range g.Members() {
		known[limits.Process(m.ID)] = true
	}
	names := f.Strangers.detect(f.slots.View().Sessions, known, time.Now())
	if len(names) == 0 {
		return ""
	}
	return fmt.Sprintf("the ledger in Redis is shared with nodes that are not gossip members: %s. If they are a separate fleet, give it a different gossip.cluster_name. Otherwise, check the network between the nodes", strings.Join(names, ", "))
}
