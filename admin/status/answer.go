package status

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/tds"
)

// ConsoleResponse is the response of POST /debug/console?format=json&envelope=1. Unlike plain rows it has
// the columns of empty results, messages, and the results that precede an error.
type ConsoleResponse struct {
	Results []Result `json:"results"`
	Error   string   `json:"error,omitempty"`
	// Nodes has each node's rows or node_error, if the error is that of a FLEET command.
	Nodes *Result `json:"nodes,omitempty"`
}

// Result is a table of a ConsoleResponse.
type Result struct {
	Columns []string        `json:"columns"`
	Rows    json.RawMessage `json:"rows"` // as Table.MarshalJSON writes them
	Message string          `json:"message,omitempty"`
}

// NewConsoleResponse converts a console response to its JSON form.
func NewConsoleResponse(a session.ConsoleAnswer) ConsoleResponse {
	out := ConsoleResponse{Results: []Result{}}
	for _, r := range a.Results {
		out.Results = append(out.Results, newResult(Table(r)))
	}
	if a.Err != nil {
		out.Error = a.Err.Detail
	}
	if a.Nodes != nil {
		out.Nodes = new(newResult(Table(*a.Nodes)))
	}
	return out
}

func newResult(t Table) Result {
	r := Result{Columns: t.ColumnNames(), Message: t.Message}
	var err error
	if r.Rows, err = t.MarshalJSON(); err != nil {
		r.Rows, r.Message = nil, "the rows cannot be written as JSON: "+err.Error()
	}
	return r
}

// Table decodes the result. Without Columns, the sorted keys of the first row are the columns. A column is
// numeric if its values are; numbers have the type json.Number.
func (r Result) Table() (Table, error) {
	var rows []map[string]any
	d := json.NewDecoder(bytes.NewReader(r.Rows))
	d.UseNumber()
	if err := d.Decode(&rows); err != nil {
		return Table{}, err
	}
	t, names := Table{Message: r.Message}, r.Columns
	if len(names) == 0 && len(rows) > 0 {
		names = slices.Sorted(maps.Keys(rows[0]))
	}
	for _, name := range names {
		t.Columns = append(t.Columns, tds.ResultColumn{Name: name})
	}
	for _, values := range rows {
		row := make([]any, len(names))
		for i, name := range names {
			switch row[i] = values[name]; row[i].(type) {
			case json.Number:
				t.Columns[i].Kind = tds.ResultFloat
			case nil, string, bool:
			default:
				return Table{}, fmt.Errorf("column %q has a nested value", name)
			}
		}
		t.Rows = append(t.Rows, row)
	}
	return t, nil
}
