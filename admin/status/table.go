package status

import (
	"bytes"
	"encoding/csv"
	"encoding/json"
	"fmt"
	"io"
	"strconv"
	"strings"
	"unicode/utf8"

	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/tds"
)

// Table is the result of SHOW, over TDS or HTTP.
type Table session.ConsoleResult

// NewTable returns a table whose columns are given as name:type. The type is i (integer), f (float)
// or b (boolean), and is omitted for text.
func NewTable(columns ...string) Table {
	var t Table
	kinds := map[string]tds.ResultKind{"i": tds.ResultInt, "f": tds.ResultFloat, "b": tds.ResultBit}
	for _, c := range columns {
		name, kind, _ := strings.Cut(c, ":")
		t.Columns = append(t.Columns, tds.ResultColumn{Name: name, Kind: kinds[kind]})
	}
	return t
}

// Add appends a row. It accepts any integer type.
func (t *Table) Add(values ...any) {
	for i, v := range values {
		switch v := v.(type) {
		case int:
			values[i] = int64(v)
		case uint16:
			values[i] = int64(v)
		case uint64:
			values[i] = int64(v)
		}
	}
	t.Rows = append(t.Rows, values)
}

// ColumnNames returns the names of the columns.
func (t Table) ColumnNames() []string {
	names := make([]string, len(t.Columns))
	for i, c := range t.Columns {
		names[i] = c.Name
	}
	return names
}

// nullIfZero returns v as a cell that is NULL for the zero value.
func nullIfZero[T comparable](v T) any {
	var zero T
	if v == zero {
		return nil
	}
	return v
}

// Text formats a table cell as text.
func Text(v any) string {
	switch v := v.(type) {
	case nil:
		return ""
	case string:
		return v
	case float64:
		return strconv.FormatFloat(v, 'f', -1, 64)
	}
	return fmt.Sprint(v)
}

// WriteText writes the table in human-readable form.
func (t Table) WriteText(w io.Writer) {
	width := make([]int, len(t.Columns))
	for i, c := range t.Columns {
		width[i] = utf8.RuneCountInString(c.Name)
		for _, r := range t.Rows {
			width[i] = max(width[i], utf8.RuneCountInString(Printable(Text(r[i]))))
		}
	}
	line := func(text func(i int) string) {
		var b strings.Builder
		for i, c := range t.Columns {
			s := text(i)
			pad := strings.Repeat(" ", width[i]-utf8.RuneCountInString(s))
			if i > 0 {
				b.WriteString("  ")
			}
			if c.Kind == tds.ResultInt || c.Kind == tds.ResultFloat {
				s, pad = pad, s
			}
			b.WriteString(s + pad)
		}
		fmt.Fprintln(w, strings.TrimRight(b.String(), " "))
	}
	line(func(i int) string { return t.Columns[i].Name })
	line(func(i int) string { return strings.Repeat("-", width[i]) })
	for _, r := range t.Rows {
		line(func(i int) string { return Printable(Text(r[i])) })
	}
	if t.Message != "" {
		fmt.Fprintln(w, Printable(t.Message))
	}
}

// WriteCSV writes the table as CSV with a header line.
func (t Table) WriteCSV(w io.Writer) error {
	records := [][]string{t.ColumnNames()}
	for _, r := range t.Rows {
		record := make([]string, len(t.Columns))
		for i, v := range r {
			record[i] = csvCell(v)
		}
		records = append(records, record)
	}
	return csv.NewWriter(w).WriteAll(records)
}

// MarshalJSON writes the rows as objects with their keys in the order of the
// columns.
func (t Table) MarshalJSON() ([]byte, error) {
	var b bytes.Buffer
	b.WriteByte('[')
	for i, r := range t.Rows {
		if i > 0 {
			b.WriteByte(',')
		}
		b.WriteByte('{')
		for j, v := range r {
			if j > 0 {
				b.WriteByte(',')
			}
			name, err := json.Marshal(t.Columns[j].Name)
			if err != nil {
				return nil, err
			}
			value, err := json.Marshal(v)
			if err != nil {
				return nil, err
			}
			b.Write(name)
			b.WriteByte(':')
			b.Write(value)
		}
		b.WriteByte('}')
	}
	b.WriteByte(']')
	return b.Bytes(), nil
}
