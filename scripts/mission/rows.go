package main

import (
	"errors"
	"slices"
	"strings"
)

// rowsLabel starts a note that names the table rows that were measured in a separate run. The note
// ends with that run's stamp (commit, date and machine). The section's own stamp applies to all
// other rows.
const rowsLabel = "Measured separately: "

// mergeRows updates a section of the results page after a partial run. It copies each table row of
// the fresh section into the old section, replacing any row of the same name. It then adds a note
// with the stamp of the copied rows, and removes their names from earlier notes.
func mergeRows(old, fresh, stamp string) (string, error) {
	merged := paragraphs(old)
	var names []string
	for _, p := range paragraphs(fresh) {
		if !strings.HasPrefix(p, "|") {
			continue
		}
		lines := strings.Split(p, "\n")
		i := slices.IndexFunc(merged, func(table string) bool { return strings.HasPrefix(table, lines[0]+"\n") })
		if i < 0 {
			return "", errors.New("the document has other columns; rewrite it with --only " + allGuide + ", " + allLegacy + ", " + allDay + ", " + allRealistic + " or " + allSimple)
		}
		for _, row := range lines[2:] {
			merged[i] = withRows(merged[i], rowName(row), lines[2:])
			if !slices.Contains(names, rowName(row)) {
				names = append(names, rowName(row))
			}
		}
	}
	for i, p := range merged {
		if rest, ok := strings.CutPrefix(p, rowsLabel); ok {
			list, earlier, _ := strings.Cut(rest, ". ")
			kept := slices.DeleteFunc(strings.Split(list, ", "), func(name string) bool { return slices.Contains(names, name) })
			merged[i] = stampOfRows(kept, earlier)
		}
	}
	merged = slices.DeleteFunc(append(merged, stampOfRows(names, stamp)), func(p string) bool { return p == "" })
	return strings.Join(merged, "\n\n") + "\n", nil
}

func paragraphs(text string) []string { return strings.Split(strings.TrimSpace(text), "\n\n") }

func rowName(row string) string {
	name, _, _ := strings.Cut(strings.TrimPrefix(row, "| "), " |")
	return name
}

// withRows replaces the table's rows of a name with the fresh rows of that name, or appends those. A variant has one
// row for each run.
func withRows(table, name string, fresh []string) string {
	hasName := func(row string) bool { return rowName(row) == name }
	rows := strings.Split(table, "\n")
	at := slices.IndexFunc(rows, hasName)
	if at < 0 {
		at = len(rows)
	}
	runs := slices.DeleteFunc(slices.Clone(fresh), func(row string) bool { return !hasName(row) })
	return strings.Join(slices.Insert(slices.DeleteFunc(rows, hasName), at, runs...), "\n")
}

func stampOfRows(names []string, stamp string) string {
	if len(names) == 0 {
		return ""
	}
	return rowsLabel + strings.Join(names, ", ") + ". " + stamp
}
