package main

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// Faults of a working day.
const (
	notAvailable = "connections not available after the load"
	idleHolders  = "idle programs that kept a connection"
)

// notReleasable begins the column why of SHOW CLIENTS for a transaction that needs its connection.
const notReleasable = "its transaction cannot be released: "

// failsUnexpectedly reports whether a working day has failed. Without pool.inspect_transactions, an exhausted pool
// is expected, but damage to data is not.
func (r legacyResult) failsUnexpectedly() bool {
	if r.day.inspect {
		return len(r.faults()) > 0
	}
	return len(r.updateFaults()) > 0 || r.peak > r.connections || sumContaining(r.total().out.errors, errWrongAnswer.Error()) > 0
}

func (r legacyResult) dayCalls() []figure {
	out := r.total().out
	return []figure{
		{"Calls served", fmt.Sprintf("%d of %d", len(out.samples)-out.notServed(), len(out.samples))},
		{"Last call served at (s)", fmt.Sprintf("%.0f", out.lastServed().Seconds())},
		{"Reports", strconv.Itoa(r.dayCounts.reports)},
		{"Other habits", strconv.Itoa(r.dayCounts.habits)},
		{"Calls that missed the view", strconv.Itoa(r.dayCounts.missedView)},
		{"Other errors", strconv.Itoa(sumContaining(out.errors, ""))},
		{"Committed updates", strconv.Itoa(r.updates.acknowledged)},
		{"Lost updates", strconv.Itoa(r.updates.lost)},
		{"Peak server connections", strconv.Itoa(r.peak)},
		{"Result", r.faults().verdict()},
	}
}

func (r legacyResult) dayEnd() []figure {
	c := r.dayCounts
	var reasons []string
	for _, why := range slices.Sorted(maps.Keys(c.holders)) {
		reasons = append(reasons, fmt.Sprintf("%s (%d)", strings.TrimPrefix(why, notReleasable), c.holders[why]))
	}
	return []figure{
		{"Connections taken", fmt.Sprintf("%d of %d", c.taken, c.wanted)},
		{"Idle programs with a connection", strconv.Itoa(sumContaining(c.holders, ""))},
		{"Their reasons", strings.Join(reasons, "; ")},
	}
}

// inspectedEmpty returns how many transactions the server had reported as empty at the end of the load.
func (r legacyResult) inspectedEmpty() int {
	return sumByLabel(r.last.nodes, "proxy_inspected_transactions_total", "result", "")["empty"]
}

func (r legacyResult) dayCost() []figure {
	all := r.total().latencies(r.measured())
	return append([]figure{
		{"p50 (ms)", fmt.Sprintf("%.1f", milliseconds(all, 0.5))},
		{"p99 (ms)", fmt.Sprintf("%.0f", milliseconds(all, 0.99))},
		{"Max (ms)", fmt.Sprintf("%.0f", milliseconds(all, 1))},
		{"Calls over 1 s", strconv.Itoa(countSlowCalls(all))},
		{"Transactions found empty", strconv.Itoa(r.inspectedEmpty())},
	}, r.overhead()...)
}

// daySection returns the part of the page about the working day.
func daySection(o options, results []legacyResult) string {
	r := results[0]
	return strings.Join([]string{
		fmt.Sprintf("%d programs of the [legacy workload](../../scripts/mission/README.md#legacy-workload) share `max_connections: %d`, and offer %g calls per second for %v after a warm-up of %v. "+
			"Half of them only read, and never commit. The others commit each write. One call in %d is a reporting procedure with a `#table` or a table variable. "+
			"One call in %d has another habit: an error, a cancel, a large or half-read result, dynamic SQL, a write in a branch that does not run, or `sp_who`. "+
			"Every %v, a deployment drops a view for %v and alters the reporting procedures.",
			r.tenants, r.connections, r.rate, r.duration, r.warmUp, reportEvery, r.day.habitEvery, r.day.deployEvery, r.day.viewGap),
		"`legacy-day` sets `pool.inspect_transactions`, and `legacy-day-no-inspect` does not. The emulated server is not Microsoft SQL Server. " +
			"[scripts/mission](../../scripts/mission/README.md#a-working-day) explains the method and the checks.",
		provenance(o),
		legacyTable(results, legacyResult.dayCalls),
		fmt.Sprintf("After the load, new transactions have %v to take the whole pool at once, apart from the connection that inspection reserves.", r.day.acquireTimeout),
		legacyTable(results, legacyResult.dayEnd),
		"A call that was not served counts as lasting until the end of the run.",
		legacyTable(results, legacyResult.dayCost),
	}, "\n\n") + "\n"
}
