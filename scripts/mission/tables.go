package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os/exec"
	"slices"
	"strings"
)

const (
	allTables     = "all-tables"
	tablesHeading = "\n## Programs with temporary tables\n\n"
)

// tableOptions are the flags of the variants whose programs keep #tables.
type tableOptions struct {
	rowFactor, tableFactor int
	previous               string
}

func (o *tableOptions) register(f *flag.FlagSet) {
	f.IntVar(&o.rowFactor, "row-factor", 1, "guide-tables: multiplies the rows of each #table")
	f.IntVar(&o.tableFactor, "table-factor", 1, "guide-tables: multiplies the #tables of each program")
	f.StringVar(&o.previous, "previous", "", "guide-tables: binary of an earlier release with which to repeat the first variant; its failure does not fail the run")
}

// A tablePlan adds calls that name a #table to a working day.
type tablePlan struct {
	absent bool // the programs create no tables, and those calls read accounts instead
	each   int  // the number of tables of every program; 0: at random
}

// tableVariants are the recommended setup, with programs that keep committed #tables.
func tableVariants() []legacyVariant {
	variant := func(name, flags string) legacyVariant {
		return legacyVariant{
			name: name, flags: guideFlags + flags, drivers: []*legacyDriver{freeTDS(), jTDS()},
			day: workingDay(true), guide: new(guidePlan), tables: new(tablePlan),
		}
	}
	leftovers := variant("guide-tables-leftovers", shareFlags)
	leftovers.tables.each = leftoverTables
	return []legacyVariant{variant("guide-tables", ""), variant("guide-tables-half", "--rate 208 "), variant("guide-tables-share", shareFlags), leftovers}
}

func isTablesName(name string) bool {
	return name == allTables || slices.ContainsFunc(tableVariants(), func(v legacyVariant) bool { return v.name == name })
}

// selectTables returns the variants that --only names.
func selectTables(o options) ([]legacyVariant, error) {
	if o.rowFactor < 1 || o.tableFactor < 1 {
		return nil, errors.New("--row-factor and --table-factor must be positive")
	}
	names := strings.Split(o.only, ",")
	return withOptions(o, slices.DeleteFunc(tableVariants(), func(v legacyVariant) bool {
		return o.only != "" && !slices.Contains(names, allTables) && !slices.Contains(names, v.name)
	}))
}

// measureTables runs the variants, prints their results and writes their section of the page.
func measureTables(ctx context.Context, o options, selected []legacyVariant, dir string) error {
	if _, err := exec.LookPath("redis-server"); err != nil && len(selected) > 0 {
		fmt.Printf("%s: skipped: %v\n\n", allTables, err)
		return nil
	}
	var results []tablesResult
	var failed []error
	for i, v := range selected {
		v.sluice = o.sluice
		if i > 0 {
			v.previous = ""
		}
		rows, err := runTables(ctx, v, dir)
		for _, r := range rows {
			fmt.Println(r.text())
		}
		results = append(results, rows...)
		if err != nil {
			failed = append(failed, fmt.Errorf("%s: %w", v.name, err))
		} else if len(rows[0].faults()) > 0 {
			failed = append(failed, fmt.Errorf("workload %s failed", v.name))
		}
	}
	if len(results) > 0 && o.document != "" {
		failed = append(failed, updatePage(o, o.document, pageHeading, tablesHeading, tablesSection(o, results), len(selected) > 1))
	}
	return errors.Join(failed...)
}

// runTables makes the variant's calls without tables, with them, and with them through the binary of --previous.
// It returns the results of the last two.
func runTables(ctx context.Context, v legacyVariant, dir string) ([]tablesResult, error) {
	var baseline *legacyResult
	if !v.skipDirect {
		without := v
		without.name += "-without"
		without.tables = &tablePlan{absent: true}
		r, err := runLegacy(ctx, without, dir)
		if err != nil {
			return nil, fmt.Errorf("run without tables: %w", err)
		}
		if f := r.faults(); len(f) > 0 {
			return nil, fmt.Errorf("run without tables: %s", f.verdict())
		}
		baseline = &r
	}
	r, err := runLegacy(ctx, v, dir)
	if err != nil {
		return nil, err
	}
	results := []tablesResult{{r, baseline}}
	if v.previous == "" {
		return results, nil
	}
	version, err := releaseOf(ctx, v.previous)
	if err != nil {
		return results, err
	}
	v.name, v.sluice = v.name+"-"+version, v.previous
	if r, err = runLegacy(ctx, v, dir); err != nil {
		return results, fmt.Errorf("%s: %w", v.name, err)
	}
	return append(results, tablesResult{legacyResult: r}), nil
}

// releaseOf returns the release number of a binary.
func releaseOf(ctx context.Context, binary string) (string, error) {
	out, err := exec.CommandContext(ctx, binary, "version").Output()
	if err != nil {
		return "", fmt.Errorf("%s version: %w", binary, err)
	}
	words := strings.Fields(string(out))
	if len(words) < 2 {
		return "", fmt.Errorf("%s version: unexpected output %q", binary, out)
	}
	return words[1], nil
}
