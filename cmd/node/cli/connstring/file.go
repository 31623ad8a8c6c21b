package connstring

import (
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"sluice.internal/sluice.git/routing/directory"
)

// Entry is a connection string in a file.
type Entry struct {
	Connection
	Line    int
	Aliases string // the row's DNS aliases, for ParseAliases
	Skipped string // why there is no Connection, as a note for the user
}

const maxFileSize = 32 << 20 // bytes

// inputLine is a value in a file, with its line number.
type inputLine struct {
	number           int
	text             string
	underline        string // the dashes below a column title, as in sqlcmd's output
	indent           string // the white space before text
	trailingTabs     int    // the tabs after text, each of which begins an empty cell
	hasOtherProvider bool   // the value's XML element names another product's provider
	isConnection     bool   // the context shows that the value is meant as a connection string for SQL Server
	user, password   string // from neighboring settings, for a connection string without a login
}

var (
	// plainName matches a line that could be a column title as well as a server name.
	plainName = regexp.MustCompile(`^"?\(?\pL[\pL\d_ ]*\)?"?$`)
	// usualTitle matches the titles of a column of servers or connection strings.
	usualTitle = regexp.MustCompile(`(?i)^"?(.*conn(ection)?[_ ]?str(ings?)?|(sql[_ ]?)?(server|host|instance)([_ ]?name|s)?|data[_ ]?source|name|value|\(no column name\))"?$`)
)

// ReadFile returns the connection strings of an XML, JSON or YAML document, a settings file, a table,
// or a text file that has one per line. The content decides the format.
func ReadFile(file io.Reader) ([]Entry, error) {
	data, err := io.ReadAll(io.LimitReader(directory.Text(file), maxFileSize+1))
	if err != nil {
		return nil, err
	}
	if len(data) > maxFileSize {
		return nil, fmt.Errorf("the text is larger than %d MiB", maxFileSize>>20)
	}
	text := string(data)
	lines := readValues(text)
	if len(lines) == 0 {
		return nil, nil
	}
	if values, err := documentValues(text, lines[0].text); !errors.Is(err, errNotDocument) {
		return documentEntries(values), err
	}
	if t, ok := findTable(lines); ok {
		return t.entries()
	}
	if hasSections(lines) {
		return settingsEntries(text), nil
	}
	entries, err := listEntries(lines)
	if err != nil && lacksServerTitle(lines) {
		return nil, fmt.Errorf("line %d: %w", lines[0].number, errNoServerTitle)
	}
	if err != nil && slices.ContainsFunc(lines, func(l inputLine) bool {
		_, err := Parse(l.text)
		return err != nil && isSetting(l.text)
	}) {
		return settingsEntries(text), nil
	}
	return entries, err
}

const (
	skippedTitle = "Skipped as a column title. If it is a server, write it as Server=NAME."
	readAsHeader = "Read as the column titles."
	skippedNull  = "Skipped, because the value is NULL."
)

// listEntries reads one connection string or server from each line.
func listEntries(lines []inputLine) (entries []Entry, err error) {
	for i, line := range lines {
		e := Entry{Line: line.number}
		switch {
		case i == 0 && beginsWithTitle(lines):
			e.Skipped = skippedTitle
		case strings.EqualFold(strings.Trim(line.text, `"`), "NULL"):
			e.Skipped = skippedNull
		default:
			if e.Connection, err = Parse(line.text); err != nil {
				return nil, fmt.Errorf("line %d: %w", line.number, err)
			}
		}
		entries = append(entries, e)
	}
	return entries, nil
}

// readValues returns the lines that are not empty, comments, or messages of sqlcmd and SSMS.
func readValues(file string) (lines []inputLine) {
	number := 0
	for line := range strings.Lines(file) {
		number++
		switch text := strings.TrimSpace(line); {
		case text == "", text == `""`, strings.HasPrefix(text, "#"), strings.HasPrefix(text, "//"):
		case strings.HasPrefix(text, "--"):
			if last := len(lines) - 1; last >= 0 && lines[last].number == number-1 && strings.Trim(text, "- \t,;|") == "" {
				lines[last].underline = strings.TrimRight(line, "\r\n")
			}
		case !strings.Contains(text, "=") && directory.IsToolMessage(text):
		default:
			indent, after, _ := strings.Cut(line, text)
			lines = append(lines, inputLine{number: number, text: text, indent: indent, trailingTabs: strings.Count(after, "\t")})
		}
	}
	return lines
}

// beginsWithTitle reports whether the first line is a column title rather than a server name. A title
// must match plainName, and needs one more sign: dashes below it, a match with usualTitle, or no bare
// server name among the other lines.
func beginsWithTitle(lines []inputLine) bool {
	first, rest := lines[0], lines[1:]
	isServer := func(l inputLine) bool {
		return !strings.Contains(l.text, "=") && !strings.Contains(l.text, "://") && !strings.EqualFold(strings.Trim(l.text, `"`), "NULL")
	}
	if len(rest) == 0 || !plainName.MatchString(first.text) {
		return false
	}
	// Server names often have a number, and titles rarely do.
	return first.underline != "" || usualTitle.MatchString(first.text) ||
		!strings.ContainsAny(first.text, "0123456789") && !strings.EqualFold(first.text, "localhost") && !slices.ContainsFunc(rest, isServer)
}
