package status

import "encoding/json"

// Row is a row of a result, by column name. A missing or NULL value is empty.
type Row map[string]string

// Int returns a column's value as an integer, or 0.
func (r Row) Int(column string) int64 {
	n, _ := json.Number(r[column]).Int64()
	return n
}

// NodeError is the column in which a FLEET command reports why a node has no rows.
const NodeError = "node_error"

// Rows returns the rows of all tables, with values keyed by column name.
func Rows(tables ...Table) (rows []Row) {
	for _, t := range tables {
		for _, values := range t.Rows {
			row := Row{}
			for i, c := range t.Columns {
				row[c.Name] = Text(values[i])
			}
			rows = append(rows, row)
		}
	}
	return rows
}
