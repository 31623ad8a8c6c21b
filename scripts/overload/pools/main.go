// Pools compares the writes that drivers' pools complete through an overloaded node, and lose afterwards, with
// those through an earlier release. See README.md.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"sluice.internal/sluice.git/internal/testing/releasetest"
	"sluice.internal/sluice.git/scripts/internal/cli"
	"sluice.internal/sluice.git/scripts/internal/loop"
	"sluice.internal/sluice.git/scripts/internal/publish"
	"sluice.internal/sluice.git/scripts/rig"
)

const baselineRelease = "0.20.0"

type options struct {
	sluice, baseline, keep string
	drivers                []driver
	duration               time.Duration
	onlyRecovery           bool
}

func parseOptions(args []string) (o options, err error) {
	f := flag.NewFlagSet("pools", flag.ContinueOnError)
	f.StringVar(&o.sluice, "sluice", "", "binary to measure (default: build this checkout)")
	f.StringVar(&o.baseline, "baseline", "", "binary to compare with (default: build release "+baselineRelease+")")
	names := f.String("drivers", "", "comma-separated drivers: HikariCP, SqlClient, Knex, Sequelize, Django (default: all)")
	f.BoolVar(&o.onlyRecovery, "only-recovery", false, "count only the writes that are lost after a stall")
	f.DurationVar(&o.duration, "duration", 80*time.Second, "time of the overload, for each driver")
	f.StringVar(&o.keep, "keep", "", "directory in which to keep configurations and logs")
	if err := f.Parse(args); err != nil {
		return o, err
	}
	if f.NArg() > 0 {
		return o, fmt.Errorf("unexpected argument %q", f.Arg(0))
	}
	if o.duration < 40*time.Second || o.duration > 10*time.Minute {
		return o, errors.New("--duration must be from 40s, which exceeds the default queue_timeout, to 10m")
	}
	if o.drivers, err = rig.Choose(drivers, *names, func(d driver) string { return d.name }); err != nil {
		return o, fmt.Errorf("--drivers: %w", err)
	}
	return o, nil
}

func main() { cli.Main("pools", run) }

func run(ctx context.Context, args []string) error {
	o, err := parseOptions(args)
	if err != nil {
		return err
	}
	stamp := publish.NewStamp(ctx, "go run ./scripts/overload/pools", args...)
	dir, _, err := rig.WorkDir(o.keep, "pools")
	if err != nil {
		return err
	}
	if o.keep == "" {
		defer os.RemoveAll(dir) //nolint:errcheck // a temporary directory
	}
	if err := o.buildBinaries(ctx, dir); err != nil {
		return err
	}
	var m measurement
	for _, d := range o.drivers {
		if err := m.measure(ctx, o, d, dir); err != nil {
			return err
		}
	}
	passed := writeRecoveries(os.Stdout, m.recoveries)
	if !o.onlyRecovery {
		fmt.Println()
		passed = writeReport(os.Stdout, m.overloads) && passed
	}
	fmt.Printf("\n%s\n", stamp.Sentence())
	if !passed {
		return errors.New("not all rows passed")
	}
	return nil
}

func (o *options) buildBinaries(ctx context.Context, dir string) (err error) {
	if o.baseline == "" {
		o.baseline = filepath.Join(dir, "sluice-"+baselineRelease)
		err = rig.BuildCommit(ctx, releasetest.Commit(baselineRelease), o.baseline)
	}
	if o.sluice == "" && err == nil {
		o.sluice, err = rig.Build(ctx, dir, false)
	}
	return err
}

// A measurement holds the rows of both tables.
type measurement struct {
	overloads  []comparison
	recoveries []recoveryPair
}

// measure adds the rows of a driver.
func (m *measurement) measure(ctx context.Context, o options, d driver, dir string) (err error) {
	a, err := startApplication(ctx, d, dir)
	if err != nil {
		return err
	}
	var sites []*site
	defer func() {
		err = errors.Join(err, a.close())
		for _, s := range sites {
			err = errors.Join(err, s.close())
		}
	}()
	start := func(md mode, load overload) (baseline, current *site, err error) {
		for _, b := range []struct{ name, path string }{{"baseline", o.baseline}, {"current", o.sluice}} {
			s, err := startSite(ctx, b.path, dir, fmt.Sprintf("%s-%s-%s-%s", d.name, md, load.name, b.name), nil)
			if err != nil {
				return nil, nil, err
			}
			sites = append(sites, s)
		}
		return sites[len(sites)-2], sites[len(sites)-1], nil
	}
	for _, md := range d.modes {
		baseline, current, err := start(md, busyPools)
		if err != nil {
			return err
		}
		p := recoveryPair{newRecovery(md, a, baseline), newRecovery(md, a, current)}
		if err := loop.All([]*recovery{p.baseline, p.current}, func(_ int, r *recovery) error { return r.run(ctx) }); err != nil {
			return err
		}
		m.recoveries = append(m.recoveries, p)
	}
	if o.onlyRecovery {
		return nil
	}
	var all []comparison
	for _, md := range d.modes {
		for _, load := range overloads {
			baseline, current, err := start(md, load)
			if err != nil {
				return err
			}
			all = append(all, comparison{newTrial(load, md, a, baseline), newTrial(load, md, a, current)})
		}
	}
	m.overloads = append(m.overloads, all...)
	return overloadAll(ctx, all, o.duration)
}

// overloadAll runs all trials at the same time, so that other work on the machine affects both binaries alike.
func overloadAll(ctx context.Context, all []comparison, duration time.Duration) error {
	var trials []*trial
	for _, c := range all {
		trials = append(trials, c.baseline, c.current)
	}
	if err := loop.All(trials, func(_ int, t *trial) error { return t.warmUp(ctx) }); err != nil {
		return err
	}
	timed, cancel := context.WithTimeout(ctx, duration)
	defer cancel()
	if err := loop.All(trials, func(_ int, t *trial) error { return t.load(timed, func() bool { return true }) }); err != nil {
		return err
	}
	audits := loop.All(all, func(_ int, c comparison) error { return errors.Join(c.current.site.stopNode(), c.current.audit()) })
	return errors.Join(ctx.Err(), audits)
}
