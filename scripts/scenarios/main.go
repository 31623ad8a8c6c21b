// Scenarios runs nine scenarios with real nodes, Redis, HAProxy and clients, and reports whether
// each met its pass conditions. See README.md.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"sluice.internal/sluice.git/scripts/internal/cli"
	"sluice.internal/sluice.git/scripts/internal/publish"
	"sluice.internal/sluice.git/scripts/rig"
)

func main() { cli.Main("scenarios", runAll) }

var (
	errFailed    = errors.New("a scenario failed")
	errUnnoticed = errors.New("a scenario passed although its condition was broken on purpose")
)

// row is a scenario with its outcome.
type row struct {
	scenario scenario
	record   Record
	checks   []Check
	err      error // the error that aborted the run
	took     time.Duration
}

func (r row) passed() bool { return r.err == nil && passed(r.checks) }

func runAll(ctx context.Context, args []string) error {
	o, err := parse(args, os.Stdout)
	if err != nil {
		return err
	}
	o.stamp = publish.NewStamp(ctx, "scripts/scenarios/run.sh", args...)
	base, done, err := rig.WorkDir(o.keep, "scenarios")
	if err != nil {
		return err
	}
	defer done()
	if err := o.prepareBinary(ctx, base); err != nil {
		return err
	}
	start := time.Now()
	var rows []row
	for _, s := range o.chosen {
		fmt.Printf("\n== %s: %s\n", s.name, s.title)
		if o.injectDefect {
			fmt.Println("   broken on purpose:", s.defect)
		}
		r := runOne(ctx, o, s, filepath.Join(base, s.name))
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		rows = append(rows, r)
		printChecks(os.Stdout, r)
		if r.passed() != o.injectDefect && o.keep == "" {
			if err := os.RemoveAll(filepath.Join(base, s.name)); err != nil {
				return err
			}
		} else {
			fmt.Println("   logs:", filepath.Join(base, s.name))
		}
	}
	fmt.Println()
	printTable(os.Stdout, rows)
	fmt.Printf("\n%d scenarios in %v\n", len(rows), time.Since(start).Round(time.Second))
	if o.out != "" {
		if err := writeReport(o, rows); err != nil {
			return err
		}
		fmt.Println("report:", filepath.Join(o.out, reportFile))
	}
	err = verdict(o, rows)
	if o.injectDefect && err == nil {
		fmt.Println("each failed, as it should")
	}
	return err
}

func runOne(ctx context.Context, o *options, s scenario, dir string) row {
	start := time.Now()
	if err := rig.RunDir(dir); err != nil {
		return row{scenario: s, err: err}
	}
	record, err := run(ctx, o, s, dir, func(format string, args ...any) { fmt.Printf(format+"\n", args...) })
	r := row{scenario: s, record: record, err: err}
	if err == nil {
		r.checks = s.judge(record)
	}
	r.took = time.Since(start)
	return r
}

// verdict returns the overall result of the rows. An aborted run is inconclusive, so it is an error
// even with --break.
func verdict(o *options, rows []row) error {
	for _, r := range rows {
		switch {
		case r.err != nil:
			return fmt.Errorf("%w: %s: the run broke: %w", errFailed, r.scenario.name, r.err)
		case o.injectDefect && r.passed():
			return fmt.Errorf("%w: %s", errUnnoticed, r.scenario.name)
		case !o.injectDefect && !r.passed():
			return fmt.Errorf("%w: %s", errFailed, r.scenario.name)
		}
	}
	return nil
}

// prepareBinary builds the node's binary if necessary, and reads its capabilities.
func (o *options) prepareBinary(ctx context.Context, base string) (err error) {
	if o.sluice == "" {
		if o.sluice, err = rig.Build(ctx, base, false); err != nil {
			return err
		}
	}
	if o.sluice, err = filepath.Abs(o.sluice); err != nil {
		return err
	}
	o.capabilities, err = rig.AskCapabilities(o.sluice)
	return err
}
