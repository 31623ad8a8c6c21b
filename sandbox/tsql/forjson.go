package tsql

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"strings"
	"time"
)

// writeJSON formats rows as FOR JSON does.
func (f *forClause) writeJSON(cols []outCol, rows [][]Value) (Value, error) {
	var b strings.Builder
	if f.root != "" {
		b.WriteString("{" + quoteJSON(f.root) + ":")
	}
	if !f.withoutArrayWrapper {
		b.WriteByte('[')
	}
	sep := "."
	if f.mode == "AUTO" {
		sep = "\x00" // do not split the names
	}
	if f.nest.names != nil {
		if err := f.writeNested(&b, cols, rows, 0); err != nil {
			return nil, err
		}
		rows = nil
	}
	for i, row := range rows {
		if i > 0 {
			b.WriteByte(',')
		}
		if err := f.writeObject(&b, tree(cols, row, sep)); err != nil {
			return nil, err
		}
	}
	if !f.withoutArrayWrapper {
		b.WriteByte(']')
	}
	if f.root != "" {
		b.WriteByte('}')
	}
	return b.String(), nil
}

func (f *forClause) writeObject(b *strings.Builder, list []*node) error {
	b.WriteByte('{')
	first := true
	for _, n := range list {
		if n.col != nil && n.value == nil && !f.nulls {
			continue
		}
		if !first {
			b.WriteByte(',')
		}
		first = false
		b.WriteString(quoteJSON(n.name) + ":")
		if n.col == nil {
			if err := f.writeObject(b, n.children); err != nil {
				return err
			}
			continue
		}
		text, err := jsonText(n.value, n.col)
		if err != nil {
			return err
		}
		b.WriteString(text)
	}
	b.WriteByte('}')
	return nil
}

// jsonText formats a column's value as JSON.
func jsonText(v Value, col *outCol) (string, error) {
	switch x := v.(type) {
	case nil:
		return "null", nil
	case bool:
		return fmt.Sprint(x), nil
	case float64:
		return floatText(x), nil
	case []byte:
		return quoteJSON(base64.StdEncoding.EncodeToString(x)), nil
	case time.Time:
		return quoteJSON(isoTime(x, col.t)), nil
	case string:
		if col.e != nil && col.e.json {
			return x, nil
		}
		return quoteJSON(x), nil
	}
	text, err := toText(v, col.t, convOpts{})
	if err != nil || col.t.isNumeric() {
		return text, err
	}
	return quoteJSON(text), nil
}

// floatText is a float as the server writes it in JSON and XML.
func floatText(f float64) string {
	text := fmt.Sprintf("%.15e", f)
	if i := len(text) - 2; text[i-1] == '+' || text[i-1] == '-' { // pad the exponent to three digits
		text = text[:i] + "0" + text[i:]
	}
	return text
}

// isoTime formats a date or time as ISO 8601, and omits a zero fraction.
func isoTime(x time.Time, t typ) string {
	switch t.kind {
	case kDate:
		return x.Format("2006-01-02")
	case kTime:
		return x.Format("15:04:05.9999999")
	case kDateTimeOffset:
		return x.Format("2006-01-02T15:04:05.9999999Z07:00")
	}
	return x.Format("2006-01-02T15:04:05.9999999")
}

// quoteJSON quotes s as a JSON string. Like SQL Server, it also escapes slashes.
func quoteJSON(s string) string {
	var b strings.Builder
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	if e.Encode(s) != nil { // encoding a string cannot fail
		return `""`
	}
	return strings.ReplaceAll(strings.TrimSuffix(b.String(), "\n"), "/", `\/`)
}
