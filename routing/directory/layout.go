package directory

import (
	"encoding/csv"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"sluice.internal/sluice.git/configs"
)

// layout is how a CSV file is arranged.
type layout struct {
	delimiter rune
	skip      int      // lines before the data: sep=, #TYPE, a title, the header
	header    []string // nil if there is none
	spaced    *spacing // nil if the delimiter separates the cells
	columns
}

var (
	delimiters = []rune{',', ';', '\t', '|'}
	// separatorLine declares the delimiter to Excel, which may quote or pad the line when it saves.
	separatorLine = regexp.MustCompile(`(?i)^"?sep=(.)"?[,;\t ]*$`)
)

// detectLayout finds the layout from the first lines of a file. The data begins after a header,
// or at the first line that names a bucket. Lines before a header are treated as a title.
func detectLayout(lines []string, key configs.DirectoryKey, isBucket func(string) bool) (layout, error) {
	l, candidates := layout{columns: columns{0, 1}}, delimiters
	for i, line := range lines {
		if m := separatorLine.FindStringSubmatch(line); m != nil {
			d, _ := utf8.DecodeRuneInString(m[1])
			candidates, l.skip = []rune{d}, i+1
			continue
		}
		for _, d := range candidates {
			cells := splitLine(line, d)
			switch {
			case len(cells) < 2:
			case slices.ContainsFunc(cells, isBucket) && !isHeader(cells, key):
				l.delimiter, l.skip = d, skipMessages(lines[:i], l.skip)
				return l, nil
			case len(findTitles(cells, bucketTitles)) > 0 && (isHeader(cells, key) || !strings.HasPrefix(line, "#")):
				found, err := columnsOf(cells, key)
				if err != nil {
					return l, fmt.Errorf("line %d: %w", i+1, err)
				}
				return layout{delimiter: d, skip: i + 1, header: cells, columns: found}, nil
			case l.delimiter == 0 && !strings.HasPrefix(line, "#"):
				l.delimiter = d
			}
		}
	}
	if spaced, err := detectSpacing(lines, key, isBucket); spaced.spaced != nil || err != nil {
		return spaced, err
	}
	if l.delimiter == 0 {
		l.delimiter = candidates[0]
	}
	return l, nil
}

// skipMessages returns the index of the first line, at or after lines[from], that is neither blank
// nor the message that USE prints.
func skipMessages(lines []string, from int) int {
	for from < len(lines) && (trim(lines[from]) == "" || contextChange.MatchString(trim(lines[from]))) {
		from++
	}
	return from
}

// isHeader reports whether both columns have their usual titles.
func isHeader(cells []string, key configs.DirectoryKey) bool {
	return len(findTitles(cells, bucketTitles)) > 0 && len(findTitles(cells, keyTitles[key])) > 0
}

func newCSVReader(r io.Reader, delimiter rune) *csv.Reader {
	c := csv.NewReader(r)
	c.Comma = delimiter
	c.FieldsPerRecord = -1
	c.ReuseRecord = true
	c.TrimLeadingSpace = delimiter != '\t' // with tabs, trimming would drop empty cells
	return c
}

// splitLine returns the cells of a line, or nil if it is not CSV with that delimiter.
func splitLine(line string, delimiter rune) []string {
	cells, err := newCSVReader(strings.NewReader(line), delimiter).Read()
	if err != nil {
		return nil
	}
	return trimCells(cells)
}

// trimCells trims each cell in place, and drops the empty cells at the end.
func trimCells(cells []string) []string {
	used := 0
	for i := range cells {
		if cells[i] = trim(cells[i]); cells[i] != "" {
			used = i + 1
		}
	}
	return cells[:used]
}
