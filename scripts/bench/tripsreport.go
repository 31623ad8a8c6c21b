package main

import (
	"cmp"
	"fmt"
	"maps"
	"runtime"
	"slices"
	"time"

	"sluice.internal/sluice.git/scripts/stats"
)

// tripsBlock holds the measurements of one plan on one target.
type tripsBlock struct {
	outcome
	counts    tripCounts
	lastDue   time.Duration
	linkDelay time.Duration // median of the link's actual delays
	cpu       cpuUse
}

type targetResult struct {
	name   string
	isNode bool
	blocks []tripsBlock
}

// tripsResult is one scenario of one driver. The first target is the direct connection.
type tripsResult struct {
	driver   string
	scenario scenario
	load     float64 // utilization of an ideal pool, if the scenario is paced
	targets  []targetResult
}

func (t targetResult) each(f func(tripsBlock) float64) []float64 {
	values := make([]float64, len(t.blocks))
	for i, b := range t.blocks {
		values[i] = f(b)
	}
	return values
}

func (t targetResult) total() (counts tripCounts, operations, failed float64) {
	for _, b := range t.blocks {
		counts = counts.plus(1, b.counts)
		operations += float64(len(b.latencies) + b.failed)
		failed += float64(b.failed)
	}
	return counts, operations, failed
}

func (b tripsBlock) p50() float64 { return stats.Median(b.latencies).Seconds() * 1000 }

// sentShare is the share of the offered load that the clients sent.
func (b tripsBlock) sentShare() float64 {
	return min(1, ratio(b.lastDue.Seconds(), b.lastStart.Seconds()))
}

// cpuShare is the share of the machine's CPU time that was in use.
func (b tripsBlock) cpuShare() float64 {
	return min(1, ratio(b.cpu.machine.Seconds(), b.length.Seconds()*float64(runtime.NumCPU())))
}

// Tables and columns of the report.
const (
	measureTrips    = "round trips per client request"
	measureOwnTrips = "the node's own round trips per 100 client requests"
	measureLoad     = "load and latency"

	columnWaited  = "waited for"
	columnExtra   = "extra per checkout"
	columnLatency = "p50, of haproxy"

	columnSaved       = "saved: answered locally"
	columnUnexplained = "not in its metrics"
)

// A block is reliable if the clients sent at least minReached of the planned load, and at most
// maxCPU of the machine's CPU time was used. Otherwise, the block measures the machine instead of
// the link.
const (
	minReached = 0.9
	maxCPU     = 0.85
)

func reportTrips(r *report, results []tripsResult) {
	for _, add := range []func(tripsResult, *report, targetResult){
		tripsResult.addTrips, tripsResult.addOwnTrips, tripsResult.addLoad, tripsResult.addGoals,
	} {
		for _, result := range results {
			for _, t := range result.targets {
				add(result, r, t)
			}
		}
	}
	failed := 0.0
	for _, result := range results {
		for _, t := range result.targets {
			_, _, n := t.total()
			failed += n
		}
	}
	if slices.ContainsFunc(results, func(res tripsResult) bool { return res.scenario.paced && res.load < minReached/2 }) {
		r.Warnings = append(r.Warnings, "where the offered load is below 50%, this machine has too little CPU time for half load; a longer --rtt needs less")
	}
	if len(results) > 0 {
		r.addMaximumGoal("errors and wrong results", failed, 0)
	}
}

func (res tripsResult) row(t targetResult) string {
	if t.name == targetSluice {
		return res.driver + ", " + res.scenario.title
	}
	return res.driver + ", " + res.scenario.title + " (" + t.name + ")"
}

// requests is the number of client requests, which equals the number of round trips on
// a direct connection.
func (res tripsResult) requests() float64 {
	direct, _, _ := res.targets[0].total()
	return direct.link
}

func (res tripsResult) addTrips(r *report, t targetResult) {
	if !t.isNode {
		return
	}
	c, operations, failed := t.total()
	row, requests := res.row(t), res.requests()
	r.add(measureTrips, row, "total", "", ratio(c.link, requests))
	r.add(measureTrips, row, columnWaited, "", ratio(c.waited(), requests))
	r.add(measureTrips, row, columnExtra, "", ratio(c.waited()-requests, operations))
	r.add(measureTrips, row, "requests per checkout", "", ratio(requests, operations))
	if i := slices.IndexFunc(res.targets, func(t targetResult) bool { return t.name == targetHAProxy }); i >= 0 && res.scenario.paced {
		r.add(measureTrips, row, columnLatency, "", pairwise(t.each(tripsBlock.p50), res.targets[i].each(tripsBlock.p50), ratio)...)
	}
	if res.scenario.paced {
		r.add(measureTrips, row, "offered load", "%", 100*res.load)
	}
	r.add(measureTrips, row, "queued", "%", 100*ratio(c.queued, c.acquired))
	r.add(measureTrips, row, "errors", "", failed)
	if c.logins > 0 {
		r.Warnings = append(r.Warnings, fmt.Sprintf("%s: %.0f checkouts caused %.0f server logins, whose round trips are not counted", row, operations, c.logins))
	}
}

func (res tripsResult) addOwnTrips(r *report, t targetResult) {
	if !t.isNode {
		return
	}
	c, _, _ := t.total()
	add := func(name string, count float64) {
		r.add(measureOwnTrips, res.row(t), name, "", 100*ratio(count, res.requests()))
	}
	add(columnSaved, res.requests()-c.forwarded)
	add(columnUnexplained, c.unexplained())
	for _, k := range slices.SortedFunc(maps.Keys(c.own), func(a, b ownTrip) int { return cmp.Compare(a.label(), b.label()) }) {
		if c.own[k] > 0 {
			add(k.label(), c.own[k])
		}
	}
}

func (k ownTrip) label() string {
	if k.waited {
		return k.purpose
	}
	return k.purpose + ", background"
}

func (res tripsResult) addLoad(r *report, t targetResult) {
	if t.name == targetDirect || len(t.blocks) == 0 {
		return
	}
	add := func(name, unit string, f func(tripsBlock) float64) {
		r.add(measureLoad, res.row(t), name, unit, stats.Median(t.each(f)))
	}
	add("checkouts", "1/s", tripsBlock.rate)
	add("in progress", "", tripsBlock.inProgress)
	add("p50", "ms", tripsBlock.p50)
	add("link", "ms", func(b tripsBlock) float64 { return b.linkDelay.Seconds() * 1000 })
	add("machine's CPU", "%", func(b tripsBlock) float64 { return 100 * b.cpuShare() })
	perCheckout := func(name string, used func(cpuUse) time.Duration) {
		add(name, "µs", func(b tripsBlock) float64 {
			return ratio(float64(used(b.cpu).Microseconds()), float64(len(b.latencies)))
		})
	}
	perCheckout("driver's CPU", func(u cpuUse) time.Duration { return u.driver })
	perCheckout("proxy's", func(u cpuUse) time.Duration { return u.proxy })
	perCheckout("link's", func(u cpuUse) time.Duration { return u.link })
	perCheckout("server's", func(u cpuUse) time.Duration { return u.server })
	if !res.scenario.paced {
		return
	}
	if reached := stats.Median(t.each(tripsBlock.sentShare)); reached < minReached {
		r.Warnings = append(r.Warnings, fmt.Sprintf("%s: only %.0f%% of the offered load was reached", res.row(t), 100*reached))
	} else if cpu := stats.Median(t.each(tripsBlock.cpuShare)); cpu > maxCPU {
		r.Warnings = append(r.Warnings, fmt.Sprintf("%s: the CPUs were %.0f%% busy, which inflates latency", res.row(t), 100*cpu))
	}
}

func (res tripsResult) addGoals(r *report, t targetResult) {
	if t.name != targetSluice {
		return
	}
	goal := func(text, column string, bound float64) {
		if v, ok := r.median(measureTrips, res.row(t), column); ok {
			r.addMaximumGoal(res.row(t)+": "+text, v, bound)
		}
	}
	if res.scenario.paced && res.scenario.databases == 1 {
		goal("round trips waited for, relative to direct", columnWaited, 1.05)
		goal("median latency, relative to HAProxy", columnLatency, 1.10)
	} else {
		goal("extra round trips per checkout", columnExtra, 1)
	}
}

// addMaximumGoal adds a goal that is met if value does not exceed bound.
func (r *report) addMaximumGoal(text string, value, bound float64) {
	r.Goals = append(r.Goals, goal{Text: text, Value: value, Bound: bound, Inclusive: true, Met: value <= bound})
}
