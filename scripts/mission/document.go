package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
)

// Headings of the page in docs/results.
const (
	pageHeading      = "# Many tenants on one bucket\n"
	realisticHeading = "\n## Realistic workload\n\n"
	simpleHeading    = "\n## Simple workloads\n\n"
)

// replacesSection reports whether this run rewrites the whole section under heading, instead of
// updating single table rows. That is the case if --only is empty or names the section's whole
// group of workloads. --compare also rewrites the realistic section, because the comparison is a
// sentence outside the table.
func (o options) replacesSection(heading string) bool {
	names := strings.Split(o.only, ",")
	if heading == simpleHeading {
		return o.only == "" || slices.Contains(names, allSimple)
	}
	return o.only == "" || slices.Contains(names, allRealistic) || o.compare != ""
}

// writeSection updates one section of the page and keeps the other.
func writeSection(o options, heading, text string) error {
	old, err := os.ReadFile(o.document)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	sections := map[string]string{}
	rest, simple, _ := strings.Cut(string(old), simpleHeading)
	_, sections[realisticHeading], _ = strings.Cut(rest, realisticHeading)
	sections[simpleHeading] = simple
	if sections[heading] != "" && !o.replacesSection(heading) {
		if text, err = mergeRows(sections[heading], text, o.stamp.Sentence()); err != nil {
			return fmt.Errorf("%s: %w", o.document, err)
		}
	}
	sections[heading] = text
	page := pageHeading
	for _, h := range []string{realisticHeading, simpleHeading} {
		if sections[h] != "" {
			page += h + sections[h]
		}
	}
	return o.stamp.WritePage(o.document, page)
}

// provenance states how and where a section was measured.
func provenance(o options) string {
	return o.stamp.Sentence() + " Tenants, nodes and server share the machine."
}
