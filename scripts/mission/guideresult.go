package main

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A guideResult is a run of the AWS guide's configuration, with the direct run of the same calls.
type guideResult struct {
	legacyResult
	baseline *legacyResult // nil with --skip-direct or faults
}

func (r legacyResult) measuredLatencies() []time.Duration { return r.total().latencies(r.measured()) }

// comparedRuns formats a figure of the run, followed by that of the direct run.
func (r guideResult) comparedRuns(format string, of func(legacyResult) float64) string {
	text := fmt.Sprintf(format, of(r.legacyResult))
	if r.baseline != nil {
		text += " / " + fmt.Sprintf(format, of(*r.baseline))
	}
	return text
}

// compared is comparedRuns for a figure of the measured latencies.
func (r guideResult) compared(format string, of func(sorted []time.Duration) float64) string {
	return r.comparedRuns(format, func(run legacyResult) float64 { return of(run.measuredLatencies()) })
}

func (r guideResult) speed() []figure {
	median := func(sorted []time.Duration) float64 { return milliseconds(sorted, 0.5) }
	p99 := func(sorted []time.Duration) float64 { return milliseconds(sorted, 0.99) }
	slow := func(sorted []time.Duration) float64 { return float64(countSlowCalls(sorted)) }
	all, targets := r.measuredLatencies(), r.guide.targets
	var relative, relativeP99, slowVerdict string
	if r.baseline != nil {
		direct := r.baseline.measuredLatencies()
		relative = r.againstTarget(median(all)/median(direct), targets.latency, true)
		relativeP99 = r.againstTarget(p99(all)/p99(direct), targets.p99, true)
		slowVerdict = r.verdict(1000*(slow(all)-slow(direct))/float64(max(len(all), 1)), targets.slowCalls)
	}
	inDeployments := "no deployment"
	if len(r.deploymentStarts()) > 0 {
		inDeployments = r.comparedRuns("%.1f", legacyResult.deploymentMedian)
	}
	logins := r.perThousandCalls(r.last.logins - r.first.logins)
	return []figure{
		{"Calls", strconv.Itoa(len(all))},
		{"Median (ms): Sluice / direct", r.compared("%.1f", median)},
		{"Median relative to direct", relative},
		{"p99 (ms): Sluice / direct", r.compared("%.0f", p99)},
		{"p99 relative to direct", relativeP99},
		{"During deployments: median (ms), Sluice / direct", inDeployments},
		{"Calls over 1 s: Sluice / direct", r.compared("%.0f", slow) + slowVerdict},
		{"Server logins per 1,000 calls", fmt.Sprintf("%.1f", logins) + r.verdict(logins, targets.logins)},
		{"Disconnects", strconv.Itoa(r.disconnects.total())},
		{"Correctness", r.faults().verdict()},
	}
}

func (r legacyResult) perThousandCalls(n int) float64 { return 1000 * r.total().perCall(float64(n)) }

// poolSize compares the open connections with the need that the readiness report has measured.
func (r guideResult) poolSize() []figure {
	peak := r.advice.Measured.Peak
	return []figure{
		{"Open connections / measured peak", fmt.Sprintf("%.1f / %d", r.meanOpen, peak) + r.verdict(r.meanOpen/float64(max(peak, 1)), r.guide.targets.open)},
	}
}

// details are figures for finding causes.
func (r guideResult) details() []figure {
	bucket := r.last.bucketLogins - r.first.bucketLogins
	figures := []figure{
		{"Logins: clients' user / bucket's", fmt.Sprintf("%.1f / %.1f", r.perThousandCalls(r.last.logins-r.first.logins-bucket), r.perThousandCalls(bucket))},
		{"Closed server connections", r.increases("proxy_backend_closes_total", "reason")},
		{"Sluice's own round trips", r.increases("proxy_node_round_trips_total", "purpose")},
		{"Round trips waited for per 100 calls", r.waitedPerHundredCalls()},
		{"Inspected transactions", r.increases("proxy_inspected_transactions_total", "result")},
		{"p90 (ms): Sluice / direct", r.compared("%.0f", func(sorted []time.Duration) float64 { return milliseconds(sorted, 0.9) })},
		{"Max (ms): Sluice / direct", r.compared("%.0f", func(sorted []time.Duration) float64 { return milliseconds(sorted, 1) })},
		{"The slowest 1% of the calls", r.slowestCalls()},
		{"Waiting requests on average", r.waits.String()},
		{"The same during deployments", r.duringDeployments.waits.String()},
		{"Own round trips per call", fmt.Sprintf("%.2f", r.ownRoundTripsPerCall())},
		{"Node CPU per call (ms)", fmt.Sprintf("%.2f", r.total().cpuPerCall())},
		{"Cores used", r.cpuUse()},
		{"Measured peak / recommended limit", fmt.Sprintf("%d / %d", r.advice.Measured.Peak, r.advice.Recommended)},
	}
	if r.baseline != nil {
		figures = append(figures, figure{"Cores used by the direct run", r.baseline.cpuUse()}, figure{"Its slowest 1%", r.baseline.slowestCalls()})
	}
	return figures
}

func (r legacyResult) ownRoundTripsPerCall() float64 {
	total := func(c counters) int {
		return sumContaining(sumByLabel(c.nodes, "proxy_node_round_trips_total", "purpose", ""), "")
	}
	return r.total().perCall(float64(total(r.last) - total(r.first)))
}

// waitedPerHundredCalls lists Sluice's own round trips that have delayed a call, by purpose.
func (r guideResult) waitedPerHundredCalls() string {
	trips := r.waited()
	var all []string
	for _, purpose := range slices.Sorted(maps.Keys(trips)) {
		all = append(all, fmt.Sprintf("%s: %.1f", purpose, r.perThousandCalls(trips[purpose])/10))
	}
	return strings.Join(all, ", ")
}

// increases lists by how much a counter of the nodes rose in the measured period, by the value of a label.
func (r legacyResult) increases(metric, label string) string {
	counts := sumByLabel(r.last.nodes, metric, label, "")
	for value, n := range sumByLabel(r.first.nodes, metric, label, "") {
		counts[value] -= n
	}
	var list faults
	list.addErrors(counts)
	return strings.Join(list, ", ")
}

// text returns a result for the terminal.
func (r guideResult) text() string {
	if r.hasFaults() {
		return figureText(r.name, r.survival())
	}
	return figureText(r.name, slices.Concat(r.speed(), r.poolSize(), r.details())) +
		figureText("  Connections on average (of those, while a request waits on their node)", r.connectionTime.figures()) +
		figureText("  The same during deployments", r.duringDeployments.connectionTime.figures())
}

// survival returns the figures of the variant with faults.
func (r guideResult) survival() []figure {
	all := r.measuredLatencies()
	return []figure{
		{"Calls served", fmt.Sprintf("%d of %d", len(r.total().out.samples)-r.total().out.notServed(), len(r.total().out.samples))},
		{"Longest call (s)", fmt.Sprintf("%.0f", milliseconds(all, 1)/1000)},
		{"Programs disconnected with work on the failed server", strconv.Itoa(r.disconnects.unavoidable)},
		{"Other programs disconnected", strconv.Itoa(r.disconnects.total() - r.disconnects.unavoidable)},
		{"Lost updates", strconv.Itoa(r.updates.lost)},
		{"Result", r.faults().verdict()},
	}
}
