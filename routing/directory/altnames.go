package directory

import (
	"fmt"
	"slices"
	"strings"

	"sluice.internal/sluice.git/configs"
)

// altNameSuffixes are the title suffixes of columns that may contain the name used in logins.
var altNameSuffixes = map[configs.DirectoryKey][]string{
	configs.DirectoryByDatabase:   {"database", "databasename", "db", "dbname", "catalog", "catalogname"},
	configs.DirectoryByUser:       {"user", "username", "login", "loginname"},
	configs.DirectoryByServerName: {"servername", "host", "hostname"},
}

// An altNameColumn is a column that might hold the tenants' names, but was not chosen. For example, a
// source may have both TenantName and CatalogName. The choice is safe if the two columns are equal in
// every row. It is also safe if this column has duplicates, and so cannot identify a tenant. Otherwise
// the source is ambiguous.
type altNameColumn struct {
	column        int
	title, chosen string
	names         map[string]string // maps each value in this column to its row's name, both case-folded; nil once a duplicate is found
	difference    string            // the first name and value that differ; "" if there are none
}

type altNameColumns []altNameColumn

func findAltNameColumns(header []string, at columns, key configs.DirectoryKey) (found altNameColumns) {
	if len(header) <= 2 || !slices.Contains(genericTitles, plainTitle(header[at.name])) {
		return nil
	}
	for i, title := range header {
		if slices.ContainsFunc(altNameSuffixes[key], func(end string) bool { return strings.HasSuffix(plainTitle(title), end) }) {
			found = append(found, altNameColumn{column: i, title: title, chosen: header[at.name], names: map[string]string{}})
		}
	}
	return found
}

// recordValue records this column's value in the row of a name.
func (r *altNameColumn) recordValue(name, value string) {
	if r.names == nil || value == "" || value == null {
		return
	}
	nameKey, valueKey := Fold(name), Fold(value)
	if other, seen := r.names[valueKey]; seen && other != nameKey {
		r.names = nil
		return
	}
	r.names[strings.Clone(valueKey)] = strings.Clone(nameKey) // the strings may be slices of a long record
	if valueKey != nameKey && r.difference == "" {
		r.difference = fmt.Sprintf("%.130q or %.130q", name, value)
	}
}

// checkAmbiguity returns an error if one of the columns could be the real name column: its values are
// unique, and differ from the chosen names. Otherwise it adds a warning to m for each column.
func (all altNameColumns) checkAmbiguity(m *Mapping, key configs.DirectoryKey) error {
	for _, r := range all {
		if r.names != nil && r.difference != "" {
			return fmt.Errorf("the columns %.70q and %.70q are ambiguous: the %s could be %s; rename the right column to %[3]s", r.chosen, r.title, key, r.difference)
		}
		m.Warnings = append(m.Warnings, fmt.Sprintf("names are taken from the column %.70q, not %.70q: rename the right column to %s", r.chosen, r.title, key))
	}
	return nil
}
