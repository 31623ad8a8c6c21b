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

// summaryOf returns false for a section that docs/results does not publish.
func summaryOf(heading string) (summary, bool) {
	const p50, p99, cpu, result = "p50 (ms)", "p99 (ms)", "Node CPU per call (ms)", "Result"
	s, ok := map[string]summary{
		dayHeading: {
			"`legacy-day` sets `pool.inspect_transactions`, and `legacy-day-no-inspect` does not. A call that was not served counts as lasting until the end of the run.",
			[]string{"legacy-day", "legacy-day-no-inspect"},
			[]string{"Calls served", p50, p99, "Lost updates", result},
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
		s.explanation + " The server is emulated. [scripts/mission](../../scripts/mission/README.md#" + anchor + ") explains the method.",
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
