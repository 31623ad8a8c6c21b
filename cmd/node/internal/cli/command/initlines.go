package command

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"sluice.internal/sluice.git/cmd/node/internal/routing/directory"
)

// inputLine is a line of a file that has a value.
type inputLine struct {
	number     int
	text       string
	underlined bool // by dashes, as sqlcmd writes a column title
}

var (
	// plainName matches a line that could be a column title as well as a server name.
	plainName = regexp.MustCompile(`^"?\(?\pL[\pL\d_ ]*\)?"?$`)
	// usualTitle matches the titles of a column of servers or connection strings.
	usualTitle = regexp.MustCompile(`(?i)^"?(.*conn(ection)?[_ ]?str(ings?)?|(sql[_ ]?)?(server|host|instance)([_ ]?name|s)?|data[_ ]?source|name|value|\(no column name\))"?$`)
)

// addLines adds the connection strings of a text file, which may be the saved result of a query.
func (p *plan) addLines(file io.Reader, name string) error {
	lines, err := readValues(file)
	if err != nil {
		return fmt.Errorf("cannot read the connection strings: %w", err)
	}
	for i, line := range lines {
		switch source := fmt.Sprint(name, " ", line.number); {
		case i == 0 && beginsWithTitle(lines):
			p.note(source, "Skipped as a column title. If it is a server, write it as Server=NAME.")
		case strings.EqualFold(strings.Trim(line.text, `"`), "NULL"):
			p.note(source, "Skipped, because the value is NULL.")
		default:
			if err := p.addText(line.text, source); err != nil {
				return err
			}
		}
	}
	return nil
}

// readValues returns the lines that are not empty, comments, or messages of sqlcmd and SSMS.
func readValues(file io.Reader) (lines []inputLine, err error) {
	in := bufio.NewReader(directory.Text(file))
	for number := 1; ; number++ {
		text, err := in.ReadString('\n')
		if errors.Is(err, io.EOF) {
			return lines, nil
		} else if err != nil {
			return nil, err
		}
		switch text = strings.TrimSpace(text); {
		case text == "", text == `""`, strings.HasPrefix(text, "#"), strings.HasPrefix(text, "//"):
		case strings.HasPrefix(text, "--"):
			if last := len(lines) - 1; last >= 0 && lines[last].number == number-1 {
				lines[last].underlined = strings.Trim(text, "-") == ""
			}
		case !strings.Contains(text, "=") && directory.IsToolMessage(text):
		default:
			lines = append(lines, inputLine{number: number, text: text})
		}
	}
}

// beginsWithTitle reports whether the first line is a column title. A plain name is one if it is
// underlined or a usual title, or if it heads a column of complete connection strings.
func beginsWithTitle(lines []inputLine) bool {
	first, rest := lines[0], lines[1:]
	isServer := func(l inputLine) bool {
		return !strings.Contains(l.text, "=") && !strings.Contains(l.text, "://") && !strings.EqualFold(strings.Trim(l.text, `"`), "NULL")
	}
	if len(rest) == 0 || !plainName.MatchString(first.text) {
		return false
	}
	// Server names often have a number, and titles rarely do.
	return first.underlined || usualTitle.MatchString(first.text) ||
		!strings.ContainsAny(first.text, "0123456789") && !strings.EqualFold(first.text, "localhost") && !slices.ContainsFunc(rest, isServer)
}
