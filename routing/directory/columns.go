package directory

import (
	"fmt"
	"slices"
	"strings"
	"unicode"

	"sluice.internal/sluice.git/configs"
)

// columns are the positions of the name and the bucket in a row.
type columns struct{ name, bucket int }

// Column titles, in lower case and without separators.
var (
	bucketTitles  = []string{"bucket", "bucketid", "bucketname"}
	genericTitles = []string{"name", "tenant", "tenantname"}
	keyTitles     = map[configs.DirectoryKey][]string{
		configs.DirectoryByDatabase:   {"database", "databasename", "db", "dbname"},
		configs.DirectoryByUser:       {"user", "username", "login", "loginname"},
		configs.DirectoryByServerName: {"servername", "server"},
	}
)

func plainTitle(cell string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsLetter(r) || unicode.IsDigit(r) {
			return unicode.ToLower(r)
		}
		return -1
	}, cell)
}

// describe names the columns for an operator. header may be nil.
func (c columns) describe(header []string) string {
	column := func(i int) string {
		if i < len(header) && header[i] != "" {
			return fmt.Sprintf("column %d (%.70q)", i+1, header[i])
		}
		return fmt.Sprintf("column %d", i+1)
	}
	return "names from " + column(c.name) + ", buckets from " + column(c.bucket)
}

// findTitles returns the positions of the cells that are one of titles.
func findTitles(cells, titles []string) (found []int) {
	for i, cell := range cells {
		if slices.Contains(titles, plainTitle(cell)) {
			found = append(found, i)
		}
	}
	return found
}

// columnsOf finds the columns by their titles.
func columnsOf(header []string, key configs.DirectoryKey) (columns, error) {
	buckets, names := findTitles(header, bucketTitles), findTitles(header, keyTitles[key])
	if len(names) == 0 {
		for other, titles := range keyTitles {
			if at := findTitles(header, titles); len(header) == 2 && len(at) > 0 && len(buckets) > 0 {
				return columns{}, fmt.Errorf("the column %q does not fit directory.key %s: set directory.key to %s, or rename the column", header[at[0]], key, other)
			}
		}
		names = findTitles(header, genericTitles)
	}
	switch {
	case len(buckets) == 1 && len(names) == 1:
		return columns{names[0], buckets[0]}, nil
	case len(header) == 2 && len(buckets) == 1:
		return columns{1 - buckets[0], buckets[0]}, nil
	case len(header) == 2 && len(buckets) == 0 && len(names) == 1:
		return columns{names[0], 1 - names[0]}, nil
	case len(header) == 2 && len(buckets) == 0:
		return columns{0, 1}, nil
	}
	return columns{}, fmt.Errorf("exactly one column must be named %s and one bucket, but the columns are %.200q", key, strings.Join(header, ", "))
}
