package directory

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"sluice.internal/sluice.git/configs"
)

// By default, sqlcmd and SSMS separate columns by a space and pad them to the width of the dashes
// below the header. sqlcmd -W omits the padding, and sqlcmd -h-1 omits the header and the dashes.

var ruler = regexp.MustCompile(`^-+( -+)+ *$`)

// spacing is the layout of text with space-separated columns.
type spacing struct {
	starts []int // character offsets of the columns after the first; nil without a header
}

// detectSpacing finds the layout of space-separated columns. For other text, the layout's spaced
// field is nil.
func detectSpacing(lines []string, key configs.DirectoryKey, isBucket func(string) bool) (layout, error) {
	l := layout{delimiter: ' ', columns: columns{0, 1}}
	if at := slices.IndexFunc(lines, ruler.MatchString); at > 0 {
		l.spaced, l.skip = &spacing{}, at+1
		for i, c := range strings.TrimSpace(lines[at]) {
			if c == ' ' {
				l.spaced.starts = append(l.spaced.starts, i+1)
			}
		}
		// A column without a name has a blank title, which an editor may have trimmed.
		l.header = l.spaced.cut(lines[at-1] + strings.Repeat(" ", len(lines[at])))
		if l.header == nil {
			l.header = strings.Fields(lines[at-1])
		}
		var err error
		if l.columns, err = columnsOf(l.header, key); err != nil {
			return l, fmt.Errorf("line %d: %w", at, err)
		}
		return l, nil
	}
	for _, line := range lines {
		if words := strings.Fields(line); len(words) == 2 && isBucket(words[1]) && !strings.HasPrefix(line, "#") {
			l.spaced, l.skip = &spacing{}, skipMessages(lines, 0)
			break
		}
	}
	return l, nil
}

// cut returns the cells of a padded line, or nil if it does not fit the columns.
func (s *spacing) cut(line string) (cells []string) {
	text, from := []rune(line), 0
	for _, start := range s.starts {
		if start > len(text) || text[start-1] != ' ' {
			return nil
		}
		cells, from = append(cells, trim(string(text[from:start]))), start
	}
	return append(cells, trim(string(text[from:])))
}

// splitSpaced returns the cells of a line, or nil if its spaces could be read in several ways.
func (p *csvParser) splitSpaced(line string) []string {
	if p.header == nil {
		if words := strings.Fields(line); len(words) == 2 {
			return words
		}
		return nil
	}
	if cells := p.spaced.cut(line); len(cells) == len(p.header) && (p.isBucket(cells[p.bucket]) || !strings.Contains(cells[p.bucket], " ")) {
		return cells
	}
	if len(p.header) > 2 {
		if cells := strings.Split(line, " "); len(cells) == len(p.header) {
			return cells
		}
		return nil
	}
	at := strings.LastIndexByte(line, ' ') // only the name can contain spaces
	if p.bucket == 0 {
		at = strings.IndexByte(line, ' ')
	}
	if at < 0 {
		return nil
	}
	return []string{line[:at], line[at+1:]}
}

func (p *csvParser) readSpaced(at position, line string) error {
	text, cells := trim(line), p.splitSpaced(line)
	if cells == nil || !p.isBucket(trim(cells[p.bucket])) {
		if text == "" || ruler.MatchString(text) || p.isFiller([]string{text}) {
			return nil
		}
	}
	if cells == nil {
		return p.errorf(at.line, "cannot tell the columns apart in %.130q: export with commas, as sqlcmd -s, -W does", strings.Join(strings.Fields(text), " "))
	}
	return p.addRow(at, cells)
}
