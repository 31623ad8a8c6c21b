package tsql

import (
	"encoding/hex"
	"encoding/json"
	"strconv"
	"strings"
)

// Rows that are in no table are passed to SQLite as JSON, one array per row. They come
// from system views, functions and correlated queries. Binary values and numbers become
// text, because JSON has no binary type and would round numbers.

// fromJSON wraps a SQLite expression that yields a JSON value, so that it yields a stored value of
// type t.
func fromJSON(t typ, text string) string {
	switch {
	case storedAsBytes(t):
		return "unhex(" + text + ")"
	case t.isFloat():
		return "CAST(" + text + " AS REAL)"
	}
	return "(" + text + ")"
}

// intoJSON returns SQLite code that converts a column of type t for JSON.
func intoJSON(t typ, column string) string {
	switch {
	case storedAsBytes(t):
		return "CASE WHEN " + column + " IS NOT NULL THEN hex(" + column + ") END"
	case t.isFloat():
		return "CASE WHEN " + column + " IS NOT NULL THEN printf('%!.17g'," + column + ") END"
	}
	return column
}

func storedAsBytes(t typ) bool {
	return t.isDecimal() || t.isBinary() || t.kind == kGUID || t.kind == kDateTimeOffset
}

// jsonRows encodes rows as JSON for SQLite.
func jsonRows(cols []sourceColumn, rows [][]Value) (string, error) {
	data := make([][]any, len(rows))
	for i, row := range rows {
		out := make([]any, len(row))
		for j, v := range row {
			switch x := encode(v, cols[j].t).(type) {
			case []byte:
				out[j] = hex.EncodeToString(x)
			case float64:
				out[j] = strconv.FormatFloat(x, 'g', -1, 64)
			default:
				out[j] = x
			}
		}
		data[i] = out
	}
	text, err := json.Marshal(data)
	return string(text), err
}

// addRows adds a source of JSON rows to sc, and returns its text for the FROM clause. The text
// argument is a SQLite expression that yields those rows.
func (c *compiler) addRows(sc *scope, alias, text string, cols []sourceColumn) string {
	sql := c.addSource(sc, alias, tableName{}, "jsonb_each("+text+")", cols, nil)
	src := sc.sources[len(sc.sources)-1]
	for i := range src.cols {
		src.cols[i].sql = fromJSON(src.cols[i].t, src.sql+".value->>"+strconv.Itoa(i))
	}
	return sql
}

// queryRows returns SQLite code that computes the rows of a query as JSON.
func queryRows(q *query) string {
	parts := make([]string, len(q.cols))
	for i, col := range q.cols {
		parts[i] = intoJSON(col.t, "c"+strconv.Itoa(i+1))
	}
	limit := ""
	if !q.hasLimit {
		limit = " LIMIT -1" // without a LIMIT, SQLite might ignore the ORDER BY
	}
	return "(SELECT json_group_array(json_array(" + strings.Join(parts, ",") + ")) FROM (" + q.sql + limit + "))"
}

// parseRows is the reverse of jsonRows.
func parseRows(text string, types []typ) ([][]Value, error) {
	var data [][]any
	d := json.NewDecoder(strings.NewReader(text))
	d.UseNumber()
	if err := d.Decode(&data); err != nil {
		return nil, err
	}
	rows := make([][]Value, len(data))
	for i, row := range data {
		rows[i] = make([]Value, len(types))
		for j, t := range types {
			var v driverValue
			var err error
			switch x := row[j].(type) {
			case string:
				switch {
				case storedAsBytes(t):
					v, err = hex.DecodeString(x)
				case t.isFloat():
					v, err = strconv.ParseFloat(x, 64)
				default:
					v = x
				}
			case json.Number:
				v, err = x.Int64()
			case bool:
				v = boolInt(x)
			}
			if err != nil {
				return nil, err
			}
			rows[i][j] = decode(v, t)
		}
	}
	return rows, nil
}

// applySQL binds the query to the right of APPLY, which may use the columns to the left of it.
// SQLite accepts such a query as the argument of a table function.
func (c *compiler) applySQL(x *derivedTable, sc *scope) (string, error) {
	q, err := c.selectSQL(x.sel, sc, false)
	if err != nil {
		return "", err
	}
	cols, err := cteCols(cte{name: x.alias, cols: x.cols}, q.cols)
	if err != nil {
		return "", err
	}
	return c.addRows(sc, x.alias, queryRows(q), cols), nil
}
