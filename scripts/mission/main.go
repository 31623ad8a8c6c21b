// Mission measures the workload that Sluice is built for: thousands of mostly idle
// tenants on a small pool. See README.md.
package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"

	"sluice.internal/sluice.git/scripts/internal/cli"
	"sluice.internal/sluice.git/scripts/internal/publish"
	"sluice.internal/sluice.git/scripts/rig"
)

func main() { cli.Main("mission", measure) }

func measure(ctx context.Context, args []string) error {
	o, err := parseOptions(args)
	if err != nil {
		return err
	}
	o.stamp = publish.NewStamp(ctx, "go run ./scripts/mission", args...)
	realistic, simple, err := selectWorkloads(o)
	if err != nil {
		return err
	}
	guide, err := selectGuide(o)
	if err != nil {
		return err
	}
	tables, err := selectTables(o)
	if err != nil {
		return err
	}
	locks, err := selectLocks(o)
	if err != nil {
		return err
	}
	legacy, err := selectLegacy(o)
	if err != nil {
		return err
	}
	days, err := selectDays(o)
	if err != nil {
		return err
	}
	dir, cleanUp, err := rig.WorkDir(o.keep, "mission")
	if err != nil {
		return err
	}
	defer cleanUp()
	pooled := len(guide)+len(tables)+len(locks)+len(legacy)+len(days)+len(simple) > 0 || slices.ContainsFunc(realistic, func(v variant) bool { return !v.direct })
	if o.sluice == "" && pooled {
		if o.sluice, err = rig.Build(ctx, dir, false); err != nil {
			return err
		}
	}
	failed := []error{
		measureGuide(ctx, o, guide, dir), measureTables(ctx, o, tables, dir), measureLocks(ctx, o, locks, dir),
		measureLegacy(ctx, o, legacy, dir), measureDays(ctx, o, days, dir),
	}
	// finish writes a section as soon as it is measured, so that a later error does not lose it.
	finish := func(heading, text string) { failed = append(failed, writeSection(o, heading, text)) }
	check := func(name string, f faults) {
		if len(f) > 0 {
			failed = append(failed, fmt.Errorf("workload %s failed", name))
		}
	}

	var measurements []measurement
	for _, v := range realistic {
		if _, err := exec.LookPath("haproxy"); v.haproxy && err != nil {
			fmt.Printf("%s: skipped: %v\n\n", v.name, err)
			continue
		}
		v.sluice = cmp.Or(v.sluice, o.sluice)
		m, err := runVariant(ctx, v, dir)
		if err != nil {
			return errors.Join(append(failed, fmt.Errorf("%s: %w", v.name, err))...)
		}
		if i := slices.IndexFunc(measurements, func(o measurement) bool { return o.name == mainVariant }); v.haproxy && i >= 0 {
			m.nodeCPU = measurements[i].cpuPerCall()
		}
		measurements = append(measurements, m)
		fmt.Println(m.text(measurements[0]))
		check(v.name, m.faults())
	}
	if len(realistic) > 0 {
		fmt.Print(cpuComparison(measurements))
		finish(realisticHeading, realisticSection(o, measurements))
	}

	var results []result
	for i, w := range simple {
		if i == 0 {
			fmt.Print(tableHeader)
		}
		r, err := run(ctx, o, w, dir)
		if err != nil {
			return errors.Join(append(failed, fmt.Errorf("%s: %w", w.name, err))...)
		}
		fmt.Print(r.tableRow())
		results = append(results, r)
		check(w.name, r.faults())
	}
	if len(simple) > 0 {
		finish(simpleHeading, simpleSection(o, results))
	}
	return errors.Join(failed...)
}
