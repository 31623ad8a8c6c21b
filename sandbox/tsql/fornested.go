package tsql

import (
	"reflect"
	"slices"
	"strings"
)

// nesting describes how FOR JSON AUTO nests the rows of joined tables. Tables nest in the order in
// which the select list first uses them. For SELECT a.x, b.y, the rows of b are nested in those of
// a.
type nesting struct {
	names  []string // table names, outermost first
	levels []int    // nesting level of each column
}

// nesting assigns q's columns to nesting levels for FOR JSON AUTO. It returns the zero
// value if a column comes from a source other than a table.
func (c *compiler) nesting(q *query) (n nesting) {
	var seen []*source
	for _, col := range q.cols {
		src, _ := c.origin(col)
		switch i := slices.Index(seen, src); {
		case src == nil && col.plain():
			return nesting{}
		case src == nil: // a computed value belongs to the preceding table
			n.levels = append(n.levels, max(len(seen)-1, 0))
		case i >= 0:
			n.levels = append(n.levels, i)
		default:
			seen = append(seen, src)
			n.names = append(n.names, src.shown)
			n.levels = append(n.levels, len(seen)-1)
		}
	}
	return n
}

// writeNested writes the objects of a level. Consecutive rows with equal values at that level share
// one object.
func (f *forClause) writeNested(b *strings.Builder, cols []outCol, rows [][]Value, level int) error {
	last := level == len(f.nest.names)-1
	same := func(x, y []Value) bool {
		for i, l := range f.nest.levels {
			if l == level && !reflect.DeepEqual(x[i], y[i]) {
				return false
			}
		}
		return !last
	}
	for from := 0; from < len(rows); {
		to := from + 1
		for to < len(rows) && same(rows[from], rows[to]) {
			to++
		}
		if from > 0 {
			b.WriteByte(',')
		}
		var own []*node
		for i, l := range f.nest.levels {
			if l == level {
				own = append(own, &node{name: cols[i].name, value: rows[from][i], col: &cols[i]})
			}
		}
		var object strings.Builder
		if err := f.writeObject(&object, own); err != nil {
			return err
		}
		if last {
			b.WriteString(object.String())
		} else {
			text := strings.TrimSuffix(object.String(), "}")
			if text != "{" {
				text += ","
			}
			b.WriteString(text + quoteJSON(f.nest.names[level+1]) + ":[")
			if err := f.writeNested(b, cols, rows[from:to], level+1); err != nil {
				return err
			}
			b.WriteString("]}")
		}
		from = to
	}
	return nil
}
