package main

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
)

const (
	allLocks     = "all-locks"
	locksHeading = "\n## Lock queues\n\n"

	// The shares of the calls that use each contended table.
	hotPercent     = 2
	alteredPercent = 5
)

// A lockPlan adds long locks, and calls that need them, to a working day.
type lockPlan struct {
	factor     int // multiplies the shares of those calls
	hasTargets bool
}

// lockVariants are the recommended setup with lock queues.
func lockVariants() []legacyVariant {
	variant := func(name, flags string, plan lockPlan) legacyVariant {
		return legacyVariant{
			name: name, flags: guideFlags + "--duration 1m --grace 30s " + flags, drivers: []*legacyDriver{freeTDS(), jTDS()},
			day: workingDay(true), guide: new(guidePlan), locks: &plan,
		}
	}
	return []legacyVariant{
		variant("guide-locks", "", lockPlan{factor: 1, hasTargets: true}),
		variant("guide-locks-x5", "--skip-direct", lockPlan{factor: 5}),
		variant("guide-locks-share", shareFlags+"--skip-direct", lockPlan{factor: 1, hasTargets: true}),
	}
}

func isLocksName(name string) bool {
	return name == allLocks || slices.ContainsFunc(lockVariants(), func(v legacyVariant) bool { return v.name == name })
}

// selectLocks returns the variants that --only names.
func selectLocks(o options) ([]legacyVariant, error) {
	names := strings.Split(o.only, ",")
	selected, err := withOptions(o, slices.DeleteFunc(lockVariants(), func(v legacyVariant) bool {
		return o.only != "" && !slices.Contains(names, allLocks) && !slices.Contains(names, v.name)
	}))
	if slices.ContainsFunc(selected, func(v legacyVariant) bool { return v.blockTime <= 0 || v.duration < v.lockCycle() }) {
		return nil, errors.New("--block-time must be positive, and at most a third of --duration")
	}
	return selected, err
}

// measureLocks runs the variants, prints their results and writes their section of the page.
func measureLocks(ctx context.Context, o options, selected []legacyVariant, dir string) error {
	if _, err := exec.LookPath("redis-server"); err != nil && len(selected) > 0 {
		fmt.Printf("%s: skipped: %v\n\n", allLocks, err)
		return nil
	}
	var results []locksResult
	var failed []error
	for _, v := range selected {
		v.sluice = o.sluice
		r, err := runGuide(ctx, v, dir)
		if err != nil {
			failed = append(failed, fmt.Errorf("%s: %w", v.name, err))
			continue
		}
		results = append(results, locksResult{r})
		fmt.Println(locksResult{r}.text())
		if len(r.faults()) > 0 {
			failed = append(failed, fmt.Errorf("workload %s failed", v.name))
		}
	}
	if len(results) > 0 && o.document != "" {
		failed = append(failed, updatePage(o, o.document, pageHeading, locksHeading, locksSection(o, results), o.replacesSection(locksHeading)))
	}
	return errors.Join(failed...)
}
