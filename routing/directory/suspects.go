package directory

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

var (
	excelNumber = regexp.MustCompile(`^\d[.,]\d+e\+\d+$`)
	// misdecoded matches an accented letter in UTF-8 that was read as Windows-1252, and then folded.
	misdecoded = regexp.MustCompile(`Ã[\x{a0}-\x{bf}]`)
)

// suspectNameKinds are the kinds of case-folded names that are valid but probably mistakes,
// because no login is likely to use them.
var suspectNameKinds = []struct {
	matches func(name string) bool
	problem string
}{
	{func(n string) bool { return strings.Contains(n, "?") }, "contain ?, which is not a wildcard here and may be a letter that the export lost; export as UTF-8"},
	{func(n string) bool { return strings.Contains(n, "*") || strings.Contains(n, "%") }, "contain * or %, which are not wildcards here; put patterns in routes"},
	{isQuoted, "are in brackets or quotes, which count as part of the name; remove them"},
	{func(n string) bool { return strings.Contains(n, "+") && excelNumber.MatchString(n) }, "look like numbers that Excel has rounded; format the column as text"},
	{func(n string) bool { return strings.Contains(n, "Ã") && misdecoded.MatchString(n) }, "look like UTF-8 that was read in another encoding; export again"},
}

func isSuspect(name string) bool {
	if isASCIIWord(name) {
		return false
	}
	for _, s := range suspectNameKinds {
		if s.matches(name) {
			return true
		}
	}
	return false
}

// isASCIIWord reports whether a name has only ASCII letters, digits and underscores. Most names do, and
// need no other check.
func isASCIIWord(name string) bool {
	for _, c := range []byte(name) {
		switch {
		case 'a' <= c && c <= 'z', '0' <= c && c <= '9', c == '_', 'A' <= c && c <= 'Z':
		default:
			return false
		}
	}
	return true
}

func isQuoted(name string) bool {
	return len(name) > 2 && slices.Contains([]string{"[]", "''", `""`}, string([]byte{name[0], name[len(name)-1]}))
}

// suspectWarnings returns a warning for each kind of suspect name in m.
func (m *Mapping) suspectWarnings() (warnings []string) {
	found := make([][]string, len(suspectNameKinds))
	for _, in := range []*rows{m.base, m.extra} {
		for _, at := range in.suspects {
			for i, s := range suspectNameKinds {
				if name := in.name(at); (in == m.extra || m.kept.has(at)) && s.matches(name) {
					found[i] = append(found[i], name)
				}
			}
		}
	}
	for i, names := range found {
		if len(names) > 0 {
			warnings = append(warnings, fmt.Sprintf("names such as %s (%d in all) %s", QuoteExamples(slices.Values(names)), len(names), suspectNameKinds[i].problem))
		}
	}
	return warnings
}
