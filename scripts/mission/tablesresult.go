package main

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Upper limits for the medians, compared with the same calls without tables.
const (
	plainReadTarget = 1.05 // relative; two runs of the same setup differ by about that much
	allCallsTarget  = 1.15 // relative
	restoreTarget   = 25   // further milliseconds
)

// restoredTarget is the upper limit for the tables that the server restores, for each call that names one.
const restoredTarget = 2

// A tablesResult is a run with #tables, and the run of the same calls without them.
type tablesResult struct {
	legacyResult
	baseline *legacyResult // nil with --skip-direct, and for an earlier release
}

// compared formats a quantile of some calls, followed by that of the run without tables.
func (r tablesResult) compared(of func(legacyResult) []time.Duration, q float64) string {
	if len(of(r.legacyResult)) == 0 {
		return ""
	}
	text := fmt.Sprintf("%.1f", milliseconds(of(r.legacyResult), q))
	if r.baseline != nil {
		text += fmt.Sprintf(" / %.1f", milliseconds(of(*r.baseline), q))
	}
	return text
}

func plainReads(r legacyResult) []time.Duration { return r.tableCounts.plain }
func timedReads(r legacyResult) []time.Duration { return r.tableCounts.timed }

func (r tablesResult) service() []figure {
	out := r.total().out
	return []figure{
		{"Programs / connections / open edits", fmt.Sprintf("%d / %d / %d", r.tenants, r.connections, r.longEdits())},
		{"Calls per second", fmt.Sprintf("%.0f", r.rate)},
		{"Programs that could start", strconv.Itoa(r.tableCounts.started)},
		{"Calls", strconv.Itoa(len(out.samples))},
		{"Failed calls", strconv.Itoa(out.notServed())},
		{"All calls: median (ms), with / without tables", r.compared(legacyResult.measuredLatencies, 0.5)},
		{"All calls: p99 (ms), with / without tables", r.compared(legacyResult.measuredLatencies, 0.99)},
		{"Correctness", r.faults().verdict()},
	}
}

func (r tablesResult) cost() []figure {
	var all, relative, added, restored, resident, copies string
	if r.baseline != nil {
		median := func(sorted []time.Duration) float64 { return milliseconds(sorted, 0.5) }
		all = r.againstTarget(median(r.measuredLatencies())/median(r.baseline.measuredLatencies()), allCallsTarget, true)
		relative = r.againstTarget(median(r.tableCounts.plain)/median(r.baseline.tableCounts.plain), plainReadTarget, true)
		if len(r.tableCounts.timed) > 0 {
			more := median(r.tableCounts.timed) - median(r.baseline.tableCounts.timed)
			added = fmt.Sprintf("%.1f", more) + r.verdict(more, restoreTarget*float64(r.rowFactor))
		}
		const metric = "process_resident_memory_bytes"
		resident = fmt.Sprintf("%.0f", (r.last.nodes.Sum(metric)-r.baseline.last.nodes.Sum(metric))/float64(r.tenants)/1000)
	}
	if n := r.tableCounts; n.named > 0 {
		restored = r.againstTarget(float64(n.restored)/float64(n.named), restoredTarget, true)
	}
	if clients := r.last.nodes.Sum("proxy_saved_table_clients"); clients > 0 {
		copies = fmt.Sprintf("%.1f", r.last.nodes.Sum("proxy_saved_table_bytes")/clients/1000)
	}
	return []figure{
		{"All calls: relative median", all},
		{"Restored tables per call that names one", restored},
		{"Reads without a restore: median (ms), with / without tables", r.compared(plainReads, 0.5)},
		{"Relative", relative},
		{fmt.Sprintf("Reads that restore %d rows: median (ms), with / without tables", timedRows*r.rowFactor), r.compared(timedReads, 0.5)},
		{"Added (ms)", added},
		{"Saved copy per program (KB)", copies},
		{"Further resident memory per program (KB)", resident},
		{"Cores used", r.cpuUseIfMeasured()},
	}
}

// cpuUseIfMeasured returns "" for a run that has ended before its load.
func (r tablesResult) cpuUseIfMeasured() string {
	if r.last.at == 0 {
		return ""
	}
	return r.cpuUse()
}

// text returns a result for the terminal.
func (r tablesResult) text() string {
	increase := func(metric string) float64 { return r.last.nodes.Sum(metric) - r.first.nodes.Sum(metric) }
	return figureText(r.name, slices.Concat(r.service(), r.cost(), []figure{
		{"Timed reads: without / with a restore", fmt.Sprintf("%d / %d", len(r.tableCounts.plain), len(r.tableCounts.timed))},
		{"Calls that name a table / restored tables", fmt.Sprintf("%d / %d", r.tableCounts.named, r.tableCounts.restored)},
		{"Saves / restores", fmt.Sprintf("%.0f / %.0f", increase("proxy_table_saves_total"), increase("proxy_table_restores_total"))},
		{"Idle holders after the load", fmt.Sprint(r.dayCounts.holders)},
		{"Failed saves", r.increases("proxy_table_save_failures_total", "reason")},
		{"Sluice's own round trips", r.increases("proxy_node_round_trips_total", "purpose")},
		{"Of those, with a waiting call", waitedTrips(&r.legacyResult)},
		{"The same without tables", waitedTrips(r.baseline)},
	}))
}

// waitedTrips lists the round trips that have delayed calls, by purpose. r may be nil.
func waitedTrips(r *legacyResult) string {
	var list faults
	if r != nil {
		list.addErrors(r.waited())
	}
	return strings.Join(list, ", ")
}

// tablesSection returns the part of the page about programs that keep #tables.
func tablesSection(o options, results []tablesResult) string {
	return strings.Join([]string{
		fmt.Sprintf("In [the recommended setup](#the-recommended-setup), every program keeps one to three committed `#tables`, which Sluice [saves](../reference/saved-tables.md). "+
			"Nine programs in ten have %d to %d rows in each, and the others up to %d. One call in %d names a table. "+
			"The emulated server is not Microsoft SQL Server, whose time for a restore is unmeasured; it waits for assumed times. "+
			"[scripts/mission](../../scripts/mission/README.md#programs-with-temporary-tables) explains the method.",
			minRows*o.rowFactor, maxSmallRows*o.rowFactor, maxLargeRows*o.rowFactor, namesTableEvery),
		provenance(o),
		"Each variant is compared with the same calls through Sluice without tables. The whole load of `guide-tables` needs more than two cores, " +
			"so `guide-tables-half` makes only half as many calls. `guide-tables-share` is one node with its share of the programs, connections and calls, which fills its pool as much as the whole load. " +
			"In `guide-tables-leftovers`, each of those programs has ten tables.",
		legacyTable(results, tablesResult.service),
		fmt.Sprintf("The targets are at most %g times the median for all calls, %g times for reads that need no restore, %d restored tables "+
			"for each call that names one, and %d ms more for each %d rows that it restores.", allCallsTarget, plainReadTarget, restoredTarget, restoreTarget, timedRows),
		legacyTable(results, tablesResult.cost),
	}, "\n\n") + "\n"
}
