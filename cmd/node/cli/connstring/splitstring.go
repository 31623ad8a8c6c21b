package connstring

import (
	"errors"
	"regexp"
	"slices"
	"strings"
)

// A spreadsheet that opens a list of connection strings splits each at its semicolons or commas.

var errSplitString = errors.New("the connection string is spread over several cells, and one of them is not KEYWORD=VALUE; put the whole string in one cell")

// serverInLaterCell matches a row of quoted cells that has a server or database after another keyword.
var serverInLaterCell = regexp.MustCompile(`(?i)^".*=.*"[,;\t]"(server|data source|database|initial catalog)\s*=`)

// assignedKeywords returns the recognized keywords to which a cell assigns a value.
func (c cell) assignedKeywords() (found []string) {
	for pair := range strings.SplitSeq(c.text, ";") {
		if name, _, ok := strings.Cut(pair, "="); ok && keywords[normalize(name)] != "" {
			found = append(found, keywords[normalize(name)])
		}
	}
	return found
}

// isSplit reports whether the connection string in the first cell continues in the other cells. It does not if they
// hold another connection string, or if column titles give them another meaning.
func (t table) isSplit(cells []cell) bool {
	first := cells[0].assignedKeywords()
	var later []string
	for _, c := range cells[1:] {
		later = append(later, c.assignedKeywords()...)
	}
	hasServer := slices.Contains(first, "server") || scheme.MatchString(cells[0].text)
	isWhole := hasServer && (slices.Contains(later, "server") || t.titles != nil && len(first) > 1)
	return len(later) > 0 && !isWhole && !slices.ContainsFunc(cells[1:], func(c cell) bool { return scheme.MatchString(c.text) })
}

// rejoin returns the connection string that begins in the first cell.
func (t table) rejoin(cells []cell) (string, error) {
	if !t.isSplit(cells) {
		return cells[0].text, nil
	}
	var text strings.Builder
	text.WriteString(cells[0].text)
	for i, c := range cells[1:] {
		start, _, _ := strings.Cut(c.text, ";")
		before := cells[i].assignedKeywords()
		switch {
		case c.text == "":
		case firstKeyword.MatchString(c.text):
			text.WriteString(";" + c.text)
		case isNumber(start) && len(before) > 0 && before[len(before)-1] == "server": // HOST,PORT
			text.WriteString("," + c.text)
		default:
			return "", errSplitString
		}
	}
	return text.String(), nil
}
