package main

import (
	"slices"
	"strings"
)

// A summary selects what users need from a section with all variants.
type summary struct {
	explanation   string // follows the section's first paragraph
	rows, columns []string
}

func summaryOf(heading string) (summary, bool) {
	const p50, p99, cpu, result = "p50 (ms)", "p99 (ms)", "Node CPU per call (ms)", "Result"
	const tds74, tds71 = "TDS 7.4: p50 relative to direct", "TDS 7.1: p50 relative to direct"
	s, ok := map[string]summary{
		legacyHeading: {
			"Half of the programs use TDS 7.4, and half TDS 7.1. `legacy-direct` runs without Sluice, and `legacy` has one node. " +
				"The target is at most 1.25 times the direct median (p50) for TDS 7.4, and 1.2 times for TDS 7.1. The server is emulated.",
			[]string{"legacy-direct", "legacy", "legacy-three-nodes"},
			[]string{p50, p99, tds74, tds71, cpu, result},
		},
		dayHeading: {
			"`legacy-day` sets `pool.inspect_transactions`, and `legacy-day-no-inspect` does not. A call that was not served counts as lasting until the end of the run.",
			[]string{"legacy-day", "legacy-day-no-inspect"},
			[]string{"Calls served", p50, p99, "Lost updates", result},
		},
		thinHeading: {
			"`thin-third` is a third of a nine-node fleet, without open edits. `thin-direct` is its load without Sluice. The target is at most 1.3 times the direct median (p50).",
			[]string{thinDirect, thinThird},
			[]string{"TDS 7.4: p50 (ms)", tds74, "TDS 7.1: p50 (ms)", tds71, p99, result},
		},
		realisticHeading: {
			"`direct` runs without Sluice, and `realistic` has one node.",
			[]string{"direct", mainVariant},
			[]string{p50, p99, "p50 relative to direct", cpu, result},
		},
	}[heading]
	return s, ok
}

// summarize returns the short form of a newly measured section. There is none unless the section has all of the
// summary's rows, so a table never mixes runs.
func summarize(heading, section, stamp string) (string, bool) {
	s, ok := summaryOf(heading)
	if !ok {
		return "", false
	}
	table := []string{"| Variant | " + strings.Join(s.columns, " | ") + " |", "|---|" + strings.Repeat("--:|", len(s.columns))}
	for _, name := range s.rows {
		row := "| `" + name + "` |"
		for _, column := range s.columns {
			value, ok := cell(section, name, column)
			if !ok {
				return "", false
			}
			row += " " + value + " |"
		}
		table = append(table, row)
	}
	anchor := strings.ToLower(strings.ReplaceAll(strings.Trim(heading, "#\n "), " ", "-"))
	return strings.Join([]string{
		paragraphs(section)[0],
		s.explanation + " There are [more variants and figures](../../scripts/mission/results.md#" + anchor + ").",
		stamp,
		strings.Join(table, "\n"),
	}, "\n\n") + "\n", true
}

// cell returns a variant's value in the first table of a section that has it.
func cell(section, variant, column string) (string, bool) {
	for _, table := range paragraphs(section) {
		lines := strings.Split(table, "\n")
		at := slices.Index(strings.Split(lines[0], "|"), " "+column+" ")
		for _, line := range lines[1:] {
			if cells := strings.Split(line, "|"); at >= 0 && at < len(cells) && rowName(line) == "`"+variant+"`" {
				return strings.TrimSpace(cells[at]), true
			}
		}
	}
	return "", false
}
