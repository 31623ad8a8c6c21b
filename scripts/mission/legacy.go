package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// A legacyVariant is one run of the legacy workload: a model of desktop programs that share one database, and do
// not keep their own locks in a table.
type legacyVariant struct {
	options
	name    string
	flags   string
	drivers []*legacyDriver // assigned to the programs in rotation
	direct  bool

	day    *dayPlan   // nil unless the variant is a working day
	guide  *guidePlan // nil unless the variant follows the AWS guide; it then also has day
	tables *tablePlan // nil unless the programs keep #tables; it then also has guide
	locks  *lockPlan  // nil unless the variant has lock queues; it then also has guide
}

func (v legacyVariant) layout() layout {
	return layout{
		nodes: v.nodes, console: true, serverTLS: v.guide != nil && !v.direct,
		bucketLogin: v.day != nil, inspect: v.day != nil && v.day.inspect, guide: v.guide != nil, editedAccounts: v.longEdits(),
		tables: v.tables != nil, lockQueues: v.locks != nil,
	}
}

// loadOptions returns the options of the whole load, with its warm-up.
func (v legacyVariant) loadOptions() options {
	o := v.options
	o.duration = v.measured().to
	o.grace += extraGrace
	o.connected = 0 // programs never reconnect
	return o
}

// legacyFlags are the defaults of all legacy variants.
const legacyFlags = "--warm-up 5s --duration 30s "

func mixedLegacyDrivers() []*legacyDriver {
	return []*legacyDriver{microsoftODBC(), freeTDS(), microsoftODBC(), jTDS()}
}

// legacyVariants includes runs with a single TDS version, because a node does not count its round
// trips by version.
func legacyVariants() []legacyVariant {
	tds74 := []*legacyDriver{microsoftODBC()}
	tds71 := []*legacyDriver{freeTDS(), jTDS()}
	return []legacyVariant{
		{name: "legacy", drivers: mixedLegacyDrivers()},
		{name: "legacy-7.4", drivers: tds74},
		{name: "legacy-7.1", drivers: tds71},
		{name: "legacy-three-nodes", flags: "--nodes 3", drivers: mixedLegacyDrivers()},
		{name: "legacy-three-nodes-7.4", flags: "--nodes 3", drivers: tds74},
		{name: "legacy-three-nodes-7.1", flags: "--nodes 3", drivers: tds71},
	}
}

func (v legacyVariant) selectedBy(name string) bool {
	return name == v.name || name == allLegacy
}

func isLegacyName(name string) bool {
	return slices.ContainsFunc(legacyVariants(), func(v legacyVariant) bool { return v.selectedBy(name) })
}

// selectLegacy returns the legacy variants that --only names, if any, preceded by a baseline run without Sluice.
func selectLegacy(o options) ([]legacyVariant, error) {
	selected := slices.DeleteFunc(legacyVariants(), func(v legacyVariant) bool {
		return o.only != "" && !slices.ContainsFunc(strings.Split(o.only, ","), v.selectedBy)
	})
	if len(selected) == 0 {
		return nil, nil
	}
	selected = slices.Insert(selected, 0, legacyVariant{name: "legacy-direct", drivers: mixedLegacyDrivers(), direct: true})
	return withOptions(o, selected)
}

// withOptions gives each variant its options.
func withOptions(o options, selected []legacyVariant) ([]legacyVariant, error) {
	for i, v := range selected {
		// The command line overrides the variant's flags.
		own, err := parseOptions(slices.Concat(strings.Fields(legacyFlags+v.flags), o.args))
		if err != nil {
			return nil, fmt.Errorf("%s: %w", v.name, err)
		}
		selected[i].options = own
	}
	return selected, nil
}

// measureLegacy runs the variants, prints their results and writes their section of the page.
func measureLegacy(ctx context.Context, o options, selected []legacyVariant, dir string) error {
	var results []legacyResult
	var failed []error
	for _, v := range selected {
		v.sluice = o.sluice
		r, err := runLegacy(ctx, v, dir)
		if err != nil {
			return errors.Join(append(failed, fmt.Errorf("%s: %w", v.name, err))...)
		}
		results = append(results, r)
		fmt.Println(r.text(results[0]))
		if len(r.faults()) > 0 {
			failed = append(failed, fmt.Errorf("workload %s failed", v.name))
		}
	}
	if len(results) > 0 {
		failed = append(failed, writeSection(o, legacyHeading, legacySection(o, results)))
	}
	return errors.Join(failed...)
}

// scratchCalls returns the calls of a schedule that use a scratch table: the first of each second.
func scratchCalls(calls [][]call) map[call]bool {
	first := map[time.Duration]call{}
	for _, c := range slices.Concat(calls...) {
		second := c.due.Truncate(time.Second)
		if earliest, ok := first[second]; !ok || c.due < earliest.due {
			first[second] = c
		}
	}
	chosen := map[call]bool{}
	for _, c := range first {
		chosen[c] = true
	}
	return chosen
}
