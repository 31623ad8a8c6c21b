package main

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"sluice.internal/sluice.git/tds"
)

// slowCall is the latency above which a call counts as slow.
const slowCall = time.Second

func countSlowCalls(sorted []time.Duration) int {
	quick, _ := slices.BinarySearch(sorted, slowCall+1)
	return len(sorted) - quick
}

func (r legacyResult) thinWaits() []figure {
	m := r.total()
	all := m.latencies(r.measured())
	slow := countSlowCalls(all)
	logins := figure{name: "Server logins per 1,000 calls"}
	if !r.direct {
		n := 1000 * m.perCall(float64(r.last.logins-r.first.logins))
		logins.value = fmt.Sprintf("%.1f", n) + r.verdict(n, r.thin.targets.logins)
	}
	return []figure{
		{"Calls", strconv.Itoa(len(all))},
		{"Calls over 1 s", strconv.Itoa(slow) + r.verdict(1000*float64(slow)/float64(max(len(all), 1)), r.thin.targets.slowCalls)},
		{"p99 (ms)", fmt.Sprintf("%.0f", milliseconds(all, 0.99))},
		{"Max (ms)", fmt.Sprintf("%.0f", milliseconds(all, 1))},
		logins,
	}
}

// thinLatency compares the medians with those of direct, if the variant has a target for them.
func (r legacyResult) thinLatency(direct legacyResult) []figure {
	of := func(name string, v tds.Version) []figure {
		own := figure{name: name + ": p50 (ms)"}
		relative := figure{name: name + ": p50 relative to direct"}
		if r.byVersion[v] != nil {
			own.value = fmt.Sprintf("%.1f", r.median(v))
		}
		if target := r.thin.targets.latency; target != noTarget && direct.direct {
			relative.value = r.againstTarget(r.median(v)/direct.median(v), target, true)
		}
		return []figure{own, relative}
	}
	return append(of("TDS 7.4", tds.V74), of("TDS 7.1", tds.V71)...)
}

// thinSection returns the part of the page about fleets with few slots per node. A direct run comes
// first in results.
func thinSection(o options, results []legacyResult) string {
	return strings.Join([]string{
		"These variants run the [legacy workload](#legacy-workload) on fleets with five or six slots per node, three witnesses and a real Redis. " +
			"The emulated server is not Microsoft SQL Server. [scripts/mission](../../scripts/mission/README.md#few-slots-per-node) explains the method.",
		"`thin-third` has a third of the nodes, connections and load of a nine-node fleet, with mixed drivers. `thin-direct` is its load without Sluice. " +
			"In `thin-edits`, all programs use TDS 7.1, and edits of 30 s hold half of the pool. " +
			"`thin-edits-no-redis` stops Redis for the measured time, and `thin-edits-inspect` adds a bucket login and `pool.inspect_transactions`.",
		provenance(o),
		legacyTable(results, func(r legacyResult) []figure { return append(r.thinSize(), r.correctness()...) }),
		"In `thin-edits`, the targets are no call over 1 s, and at most 20 logins per 1,000 calls. Without Redis, 0.1% of the calls may take over 1 s. " +
			"In `thin-third`, the target is at most 10 logins per 1,000 calls.",
		legacyTable(results, legacyResult.thinWaits),
		"In `thin-third`, the target is a median latency (p50) of at most 1.3 times that of a direct connection.",
		legacyTable(results, func(r legacyResult) []figure { return r.thinLatency(results[0]) }),
	}, "\n\n") + "\n"
}

func (r legacyResult) thinSize() []figure {
	nodes, limit := strconv.Itoa(r.nodes), strconv.Itoa(r.connections)
	if r.direct {
		nodes, limit = "", ""
	}
	return []figure{{"Nodes", nodes}, {"`max_connections`", limit}, {"Open edits", strconv.Itoa(r.longEdits())}}
}
