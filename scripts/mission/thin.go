package main

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"time"
)

// A thinPlan runs the legacy workload on a fleet with few slots per node.
type thinPlan struct {
	editTime    time.Duration // how long each long edit keeps its row locked; 0 if there are none
	redisOutage bool          // Redis is down for the measured time
	inspect     bool          // pool.inspect_transactions, with a bucket login
	targets     thinTargets
}

// thinTargets are upper limits. A missed target is reported, and does not fail the run.
type thinTargets struct {
	slowCalls float64 // per 1,000 calls
	logins    float64 // per 1,000 calls
	latency   float64 // median, relative to a direct connection
}

// noTarget is a value of thinTargets that sets no limit.
const noTarget = -1

const (
	thinDirect = "thin-direct"
	thinThird  = "thin-third"

	// thirdFlags are a third of the nodes, connections and load of one bucket in a nine-node fleet.
	thirdFlags = "--nodes 3 --connections 17 --tenants 833 --rate 139 "
	// editFlags leave about a third of the pool unused.
	editFlags = "--nodes 9 --tenants 600 --rate 100 --work-time 50ms --warm-up 15s --duration 1m --grace 10s"
)

func thinVariants() []legacyVariant {
	edits := func(name string, plan thinPlan) legacyVariant {
		plan.editTime = 30 * time.Second
		return legacyVariant{name: name, flags: editFlags, drivers: []*legacyDriver{freeTDS()}, noDDL: true, thin: &plan}
	}
	none := thinTargets{slowCalls: noTarget, logins: noTarget, latency: noTarget}
	return []legacyVariant{
		{name: thinDirect, flags: thirdFlags, drivers: mixedLegacyDrivers(), direct: true, thin: &thinPlan{targets: none}},
		{name: thinThird, flags: thirdFlags + "--warm-up 30s", drivers: mixedLegacyDrivers(), thin: &thinPlan{
			targets: thinTargets{slowCalls: noTarget, logins: 10, latency: 1.3},
		}},
		edits("thin-edits", thinPlan{targets: thinTargets{slowCalls: 0, logins: 20, latency: noTarget}}),
		edits("thin-edits-no-redis", thinPlan{redisOutage: true, targets: thinTargets{slowCalls: 1, logins: noTarget, latency: noTarget}}),
		edits("thin-edits-inspect", thinPlan{inspect: true, targets: none}),
	}
}

func isThinName(name string) bool {
	return name == allThin || slices.ContainsFunc(thinVariants(), func(v legacyVariant) bool { return v.name == name })
}

// selectThin returns the variants that --only names. The one with a latency target follows its baseline run without
// Sluice.
func selectThin(o options) ([]legacyVariant, error) {
	names := strings.Split(o.only, ",")
	if slices.Contains(names, thinThird) {
		names = append(names, thinDirect)
	}
	return withOptions(o, slices.DeleteFunc(thinVariants(), func(v legacyVariant) bool {
		return o.only != "" && !slices.Contains(names, allThin) && !slices.Contains(names, v.name)
	}))
}

// measureThin runs the variants, prints their results and writes their section of the page.
func measureThin(ctx context.Context, o options, selected []legacyVariant, dir string) error {
	if _, err := exec.LookPath("redis-server"); err != nil && len(selected) > 0 {
		fmt.Printf("%s: skipped: %v\n\n", allThin, err)
		return nil
	}
	var results []legacyResult
	var failed []error
	for _, v := range selected {
		v.sluice = o.sluice
		r, err := runLegacy(ctx, v, dir)
		if err != nil {
			failed = append(failed, fmt.Errorf("%s: %w", v.name, err))
			continue
		}
		results = append(results, r)
		fmt.Println(figureText(r.name, slices.Concat(r.correctness(), r.thinWaits(), r.thinLatency(results[0]))))
		if len(r.faults()) > 0 {
			failed = append(failed, fmt.Errorf("workload %s failed", v.name))
		}
	}
	if len(results) > 0 {
		failed = append(failed, writeSection(o, thinHeading, thinSection(o, results)))
	}
	return errors.Join(failed...)
}
