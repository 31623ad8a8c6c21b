package main

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// deploymentLength is how long calls count as made during a deployment, from its start.
const deploymentLength = 1500 * time.Millisecond

// deploymentStarts returns when the deployments begin, relative to the start of the load.
func (v legacyVariant) deploymentStarts() (starts []time.Duration) {
	every, measured := v.slowed(v.day.deployEvery), v.measured()
	for at := measured.from + every/2; at < measured.to; at += every {
		starts = append(starts, at)
	}
	return starts
}

// deploymentTest returns a function that reports whether a time of the load is part of a deployment.
func (v legacyVariant) deploymentTest() func(time.Duration) bool {
	starts, length := v.deploymentStarts(), v.slowed(deploymentLength)
	return func(t time.Duration) bool {
		return slices.ContainsFunc(starts, func(start time.Duration) bool { return period{start, start + length}.contains(t) })
	}
}

// deploymentMedian returns the median latency of the calls that were due during a deployment, in milliseconds.
func (r legacyResult) deploymentMedian() float64 {
	deploying := r.deploymentTest()
	return milliseconds(r.total().out.latencies(func(s sample) bool { return deploying(s.due) }), 0.5)
}

// slowestCalls says when the slowest 1% of the measured calls were due.
func (r legacyResult) slowestCalls() string {
	const secondsShown = 8
	calls := slices.DeleteFunc(r.total().out.samples, func(s sample) bool { return !r.measured().contains(s.due) })
	slices.SortFunc(calls, func(a, b sample) int { return cmp.Compare(b.end-b.due, a.end-a.due) })
	calls = calls[:len(calls)/100]
	deploying, duringDeployments, bySecond := r.deploymentTest(), 0, map[time.Duration]int{}
	for _, s := range calls {
		bySecond[s.due.Truncate(time.Second)]++
		if deploying(s.due) {
			duringDeployments++
		}
	}
	seconds := slices.Sorted(maps.Keys(bySecond))
	slices.SortStableFunc(seconds, func(a, b time.Duration) int { return bySecond[b] - bySecond[a] })
	var worst []string
	for _, second := range seconds[:min(len(seconds), secondsShown)] {
		worst = append(worst, fmt.Sprintf("%d at %v", bySecond[second], second))
	}
	return fmt.Sprintf("%d of %d during deployments; %s", duringDeployments, len(calls), strings.Join(worst, ", "))
}

// waitCounts is the average number of the fleet's waiting requests, by their wait_type in SHOW QUEUE.
type waitCounts map[string]float64

func (w waitCounts) String() string {
	var all []string
	for _, reason := range slices.Sorted(maps.Keys(w)) {
		all = append(all, fmt.Sprintf("%s: %.2f", reason, w[reason]))
	}
	return cmp.Or(strings.Join(all, ", "), "none")
}
