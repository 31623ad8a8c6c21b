package main

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"sluice.internal/sluice.git/tds"
)

// A legacyTarget limits the extra round trips per call, and the median latency relative to a direct
// connection. A missed target is reported, and does not fail the run.
type legacyTarget struct{ roundTrips, latency float64 }

func targetOf(v tds.Version) legacyTarget {
	if v == tds.V71 {
		return legacyTarget{roundTrips: 0.25, latency: 1.2}
	}
	return legacyTarget{roundTrips: 0.3, latency: 1.25}
}

// A legacyResult holds the results of one variant of the legacy workload.
type legacyResult struct {
	legacyVariant
	byVersion   map[tds.Version]*outcomes
	first, last counters       // readings at the start and end of the measured period
	pins        map[string]int // pinned clients at the end, by reason
	held        int            // connections that clients kept at the end, for a pin or a transaction
	peak        int
	updates     updateCheck
	advice      advice // only for the variants of the AWS guide

	dayCounts   dayCounts
	tableCounts tableCounts
	lockHistory lockHistory
	blocked     blockedRequests

	// In the variants of the AWS guide:
	poolUse
	duringDeployments poolUse
	disconnects       disconnectCounts
}

func newLegacyResult(v legacyVariant) legacyResult {
	r := legacyResult{legacyVariant: v, byVersion: map[tds.Version]*outcomes{}}
	for _, d := range v.drivers {
		r.byVersion[d.login.Version] = new(outcomes)
	}
	return r
}

// total combines the calls of all TDS versions.
func (r legacyResult) total() measurement {
	all := &outcomes{errors: map[string]int{}}
	for _, out := range r.byVersion {
		all.samples = append(all.samples, out.samples...)
		for kind, n := range out.errors {
			all.errors[kind] += n
		}
	}
	return measurement{out: all, first: r.first, last: r.last}
}

func (r legacyResult) faults() (f faults) {
	out := r.total().out
	f.addErrors(out.errors)
	f.add(out.notServed(), notServed)
	if !r.direct {
		f.add(r.peak-r.connections, aboveLimit)
	}
	for _, reason := range slices.Sorted(maps.Keys(r.pins)) {
		f.add(r.pins[reason], "clients pinned as "+reason)
	}
	f.add(r.held, stillHeld)
	f.addErrors(r.disconnects.unexpected)
	f.add(r.dayCounts.wanted-r.dayCounts.taken, notAvailable)
	f.add(sumContaining(r.dayCounts.holders, ""), idleHolders)
	return append(f, r.updateFaults()...)
}

func (r legacyResult) updateFaults() (f faults) {
	f.add(r.updates.lost, "updates lost")
	f.add(r.updates.surplus, "updates repeated or not rolled back")
	f.add(r.updates.unlocked, "updates without their lock")
	f.add(r.updates.autocommitted, "updates outside their transaction")
	return f
}

// sumContaining adds up the counts whose keys contain part.
func sumContaining(counts map[string]int, part string) (sum int) {
	for key, n := range counts {
		if strings.Contains(key, part) {
			sum += n
		}
	}
	return sum
}

func (r legacyResult) correctness() []figure {
	m := r.total()
	return []figure{
		{"Calls per second", fmt.Sprintf("%.0f", float64(m.served())/r.duration.Seconds())},
		{"Errors", strconv.Itoa(sumContaining(m.out.errors, "error "))},
		{"Disconnects", strconv.Itoa(sumContaining(m.out.errors, "connection error"))},
		{"Wrong results", strconv.Itoa(sumContaining(m.out.errors, errWrongAnswer.Error()))},
		{"Committed updates", strconv.Itoa(r.updates.acknowledged)},
		{"Lost updates", strconv.Itoa(r.updates.lost)},
		{"Pinned clients at the end", strconv.Itoa(max(r.held, sumContaining(r.pins, "")))},
		{"Peak server connections", strconv.Itoa(r.peak)},
		{"Result", r.faults().verdict()},
	}
}

func (r legacyResult) latency(direct legacyResult) []figure {
	all := r.total().latencies(r.measured())
	return slices.Concat([]figure{
		{"p50 (ms)", fmt.Sprintf("%.1f", milliseconds(all, 0.5))},
		{"p99 (ms)", fmt.Sprintf("%.0f", milliseconds(all, 0.99))},
	}, r.latencyOf("TDS 7.4", tds.V74, direct), r.latencyOf("TDS 7.1", tds.V71, direct))
}

func (r legacyResult) latencyOf(name string, v tds.Version, direct legacyResult) []figure {
	own := figure{name: name + ": p50 (ms)"}
	relative := figure{name: name + ": p50 relative to direct"}
	if r.byVersion[v] == nil {
		return []figure{own, relative}
	}
	own.value = fmt.Sprintf("%.1f", r.median(v))
	if !r.direct {
		relative.value = r.againstTarget(r.median(v)/direct.median(v), targetOf(v).latency, true)
	}
	return []figure{own, relative}
}

func (r legacyResult) median(v tds.Version) float64 {
	return measurement{out: r.byVersion[v]}.median(r.measured())
}

// againstTarget formats a value, and says whether it meets its target.
func (r legacyResult) againstTarget(value, target float64, applies bool) string {
	if !applies {
		target = noTarget
	}
	return fmt.Sprintf("%.2f", value) + r.verdict(value, target)
}

// verdict returns the text that follows a figure with an upper limit. A failed run meets no target.
func (r legacyResult) verdict(value, target float64) string {
	switch {
	case target == noTarget:
		return ""
	case value <= target && len(r.faults()) == 0:
		return " (target met)"
	default:
		return " (target missed)"
	}
}

// waited returns the extra round trips that clients waited for in the measured period, by purpose.
func (r legacyResult) waited() map[string]int {
	const metric, filter = "proxy_node_round_trips_total", `waited="true"`
	trips := sumByLabel(r.last.nodes, metric, "purpose", filter)
	for purpose, n := range sumByLabel(r.first.nodes, metric, "purpose", filter) {
		trips[purpose] -= n
	}
	return trips
}

func (r legacyResult) overhead() []figure {
	m := r.total()
	trips := r.waited()
	var purposes []string
	for _, purpose := range slices.Sorted(maps.Keys(trips)) {
		if share := fmt.Sprintf("%.2f", m.perCall(float64(trips[purpose]))); share != "0.00" {
			purposes = append(purposes, "`"+purpose+"` "+share)
		}
	}
	pooled := func(value string) string {
		if r.direct {
			return ""
		}
		return value
	}
	target, oneVersion := targetOf(r.drivers[0].login.Version), len(r.byVersion) == 1
	return []figure{
		{"Server messages per call", fmt.Sprintf("%.2f", m.messagesPerCall())},
		{"Server logins per 1,000 calls", pooled(fmt.Sprintf("%.1f", 1000*m.perCall(float64(r.last.logins-r.first.logins))))},
		{"Node CPU per call (ms)", pooled(fmt.Sprintf("%.2f", m.cpuPerCall()))},
		{"Extra round trips waited for per call", pooled(r.againstTarget(m.perCall(float64(sumContaining(trips, ""))), target.roundTrips, oneVersion))},
		{"Their purposes", strings.Join(purposes, ", ")},
	}
}

// text returns a result for the terminal.
func (r legacyResult) text(direct legacyResult) string {
	return figureText(r.name, slices.Concat(r.correctness(), r.latency(direct), r.overhead()))
}

func figureText(name string, figures []figure) string {
	w := new(strings.Builder)
	fmt.Fprintf(w, "%s\n", name)
	for _, f := range figures {
		if f.value != "" {
			fmt.Fprintf(w, "  %-38s %s\n", f.name, f.value)
		}
	}
	return w.String()
}

func (v legacyVariant) variantName() string { return v.name }

func legacyTable[R interface{ variantName() string }](results []R, row func(R) []figure) string {
	w := new(strings.Builder)
	columns := row(results[0])
	fmt.Fprint(w, "| Variant |")
	for _, f := range columns {
		fmt.Fprintf(w, " %s |", f.name)
	}
	fmt.Fprintf(w, "\n|---|%s", strings.Repeat("--:|", len(columns)))
	for _, r := range results {
		fmt.Fprintf(w, "\n| `%s` |", r.variantName())
		for _, f := range row(r) {
			fmt.Fprintf(w, " %s |", f.value)
		}
	}
	return w.String()
}

// legacySection returns the part of the page about the legacy workload. The first result is the direct run.
func legacySection(o options, results []legacyResult) string {
	direct := results[0]
	return strings.Join([]string{
		fmt.Sprintf("This is a model of desktop programs without lock tables. %d programs stay connected to one database with one login, "+
			"and share `max_connections: %d` in transaction pooling. Autocommit is off. They do not commit after a read, and never reset, retry or reconnect. "+
			"They offer %g calls per second: 70%% reads by batch, prepared statement or cursor, 15%% edits under `UPDLOCK`, and 15%% procedures that write. "+
			"One call in each second creates and drops a scratch table.", direct.tenants, direct.connections, direct.rate),
		"Half of the programs send the requests of Microsoft's ODBC driver (TDS 7.4), and a quarter each those of FreeTDS and jTDS (TDS 7.1). " +
			"In a variant whose name ends with a TDS version, all programs use that version. `legacy-direct` runs without Sluice.",
		fmt.Sprintf("Each variant warms up for %v and is measured for %v. The emulated server adds %v to %v to each round trip and %v to each login; "+
			"it is not Microsoft SQL Server. [scripts/mission](../../scripts/mission/README.md#legacy-workload) explains the method and the checks.",
			direct.warmUp, direct.duration, minMessageTime, maxMessageTime, direct.loginTime),
		provenance(o),
		legacyTable(results, legacyResult.correctness),
		fmt.Sprintf("The target is a median latency (p50) of at most %g times that of a direct connection for TDS 7.4, and %g times for TDS 7.1.",
			targetOf(tds.V74).latency, targetOf(tds.V71).latency),
		legacyTable(results, func(r legacyResult) []figure { return r.latency(direct) }),
		fmt.Sprintf("An extra round trip is a request that Sluice itself sends to the server. The target is that a call waits for at most %g of them on average with TDS 7.4, and %g with TDS 7.1.",
			targetOf(tds.V74).roundTrips, targetOf(tds.V71).roundTrips),
		legacyTable(results, legacyResult.overhead),
	}, "\n\n") + "\n"
}

// noTarget is a target that sets no limit.
const noTarget = -1

// slowCall is the latency above which a call counts as slow.
const slowCall = time.Second

func countSlowCalls(sorted []time.Duration) int {
	quick, _ := slices.BinarySearch(sorted, slowCall+1)
	return len(sorted) - quick
}
