package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
)

// Headings of the page in docs/results, and of the page with all variants.
const (
	pageHeading      = "# Many tenants on one bucket\n"
	detailsHeading   = "# Results of all variants\n"
	guideHeading     = "\n## The recommended setup\n\n"
	legacyHeading    = "\n## Legacy workload\n\n"
	dayHeading       = "\n## A working day\n\n"
	realisticHeading = "\n## Realistic workload\n\n"
	simpleHeading    = "\n## Simple workloads\n\n"
)

// replacesSection reports whether this run rewrites the whole section under heading, instead of
// updating single table rows. That is the case if --only is empty or names the section's whole
// group of workloads. --compare also rewrites the realistic section, because the comparison is a
// sentence outside the table.
func (o options) replacesSection(heading string) bool {
	group := map[string]string{
		guideHeading: allGuide, tablesHeading: allTables, locksHeading: allLocks,
		legacyHeading: allLegacy, dayHeading: allDay, realisticHeading: allRealistic, simpleHeading: allSimple,
	}[heading]
	return o.only == "" || slices.Contains(strings.Split(o.only, ","), group) || heading == realisticHeading && o.compare != ""
}

// writeSection writes a section to the page with all variants, and its summary to the page for users.
func writeSection(o options, heading, text string) error {
	if o.details != "" {
		if err := updatePage(o, o.details, detailsHeading, heading, text, o.replacesSection(heading)); err != nil {
			return err
		}
	}
	if short, ok := summarize(heading, text, provenance(o)); ok && o.document != "" {
		return updatePage(o, o.document, pageHeading, heading, short, true)
	}
	return nil
}

// updatePage replaces one section of a page, or only its rows, and keeps the other sections.
func updatePage(o options, path, title, heading, text string, replace bool) error {
	old, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	sections := map[string]string{}
	headings := []string{guideHeading, tablesHeading, locksHeading, legacyHeading, dayHeading, realisticHeading, simpleHeading}
	rest := string(old)
	for _, h := range slices.Backward(headings) {
		rest, sections[h], _ = strings.Cut(rest, h)
	}
	if sections[heading] != "" && !replace {
		if text, err = mergeRows(sections[heading], text, o.stamp.Sentence()); err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
	}
	sections[heading] = text
	page := title
	for _, h := range headings {
		if sections[h] != "" {
			page += h + sections[h]
		}
	}
	return o.stamp.WritePage(path, page)
}

// provenance states how and where a section was measured.
func provenance(o options) string {
	return o.stamp.Sentence() + " Tenants, nodes and server share the machine."
}
