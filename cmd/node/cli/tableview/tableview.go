// Package tableview prints console results for terminals, spreadsheets and scripts. Clients choose
// many of the values, so no format lets them act as escape sequences or formulas.
package tableview

import (
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"

	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/cmd/node/cli/terminal"
)

// Format is a way to print a table. It is also a flag value.
type Format string

// The formats.
const (
	Auto     Format = "auto" // a table if it can be made to fit the terminal, or else Vertical
	Wide     Format = "wide" // a table of all columns, one line per row
	Vertical Format = "vertical"
	CSV      Format = "csv"
	JSON     Format = "json"
	// Chosen is like Auto, but for columns that the user has selected, so it hides none.
	Chosen Format = "chosen"
)

// Formats are the names of all formats.
var Formats = []string{string(Auto), string(Wide), string(Vertical), string(CSV), string(JSON)}

// Set chooses a format by name.
func (f *Format) Set(name string) error {
	if name = strings.ToLower(name); !slices.Contains(Formats, name) {
		return fmt.Errorf("the format must be one of %s", strings.Join(Formats, ", "))
	}
	*f = Format(name)
	return nil
}

func (f *Format) String() string { return string(*f) }

// Type names the value in help texts.
func (*Format) Type() string { return "name" }

// Write prints the rows of t, without its message.
func Write(w io.Writer, t status.Table, f Format, screen terminal.Screen) error {
	var text string
	switch g := newGrid(t, screen); {
	case f == JSON:
		return WriteJSON(w, t, "  ")
	case f == CSV && len(t.Columns) == 0:
	case f == CSV:
		return t.WriteCSV(w)
	case len(t.Rows) == 0 && (f != Wide || len(t.Columns) == 0):
		text = "(no rows)\n"
	case f == Vertical:
		text = g.vertical()
	case f == Wide || screen.Width == 0:
		text = g.table()
	default:
		text = g.fitted(f != Chosen)
	}
	_, err := io.WriteString(w, text)
	return err
}

// Select returns the named columns of t, in that order. If names is empty or t has no columns, it returns t.
func Select(t status.Table, names []string) (status.Table, error) {
	if len(names) == 0 || len(t.Columns) == 0 {
		return t, nil
	}
	all := t.ColumnNames()
	out := status.Table{Message: t.Message, Rows: make([][]any, len(t.Rows))}
	for _, name := range names {
		at := slices.Index(all, strings.ToLower(strings.TrimSpace(name)))
		if at < 0 {
			return t, fmt.Errorf("the result has no column %q, only %s", name, status.Printable(strings.Join(all, ", ")))
		}
		out.Columns = append(out.Columns, t.Columns[at])
		for i, row := range t.Rows {
			out.Rows[i] = append(out.Rows[i], row[at])
		}
	}
	return out, nil
}

// WriteJSON prints a value, on one line if indent is empty. It also escapes the characters that
// JSON allows but terminals act on.
func WriteJSON(w io.Writer, v any, indent string) error {
	var encoded, safe strings.Builder
	e := json.NewEncoder(&encoded)
	e.SetIndent("", indent)
	e.SetEscapeHTML(false)
	if err := e.Encode(v); err != nil {
		return err
	}
	for _, r := range encoded.String() {
		if r >= 0x7f && status.Printable(string(r)) != string(r) {
			fmt.Fprintf(&safe, `\u%04x`, r)
		} else {
			safe.WriteRune(r)
		}
	}
	_, err := io.WriteString(w, safe.String())
	return err
}
