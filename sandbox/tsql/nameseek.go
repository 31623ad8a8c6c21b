package tsql

import (
	"slices"
	"strings"
	"unicode"
)

// SQL Server finds an object by its name with an index seek. The engine generates a system view's rows for each
// statement, so it omits the rows that such a test would reject. The WHERE clause still tests the others.

// nameSeek is a test of a table's column "name" for equality with a variable.
type nameSeek struct {
	table *namedTable // nil if there is no such test
	name  string
}

// findNameSeek returns the test that every row of a query on a single table must pass.
func (c *compiler) findNameSeek(spec *querySpec) nameSeek {
	if len(spec.from) != 1 {
		return nameSeek{}
	}
	table, ok := spec.from[0].(*namedTable)
	if !ok {
		return nameSeek{}
	}
	if name := c.requiredName(spec.where, table.alias); name != "" && isPrintableASCII(name) {
		return nameSeek{table, name}
	}
	return nameSeek{}
}

// requiredName returns the value of @v if a condition requires alias.name = @v, and otherwise "".
func (c *compiler) requiredName(condition expr, alias string) string {
	switch x := condition.(type) {
	case *logicExpr:
		if !x.and {
			return ""
		}
		if name := c.requiredName(x.l, alias); name != "" {
			return name
		}
		return c.requiredName(x.r, alias)
	case *cmpExpr:
		col, isColumn := x.l.(*colExpr)
		v, isVariable := x.r.(*varExpr)
		if x.op == "=" && isColumn && isVariable && slices.Equal(col.parts, []string{alias, "name"}) && c.f.vars[v.name] != nil {
			name, _ := c.f.vars[v.name].val.(string)
			return name
		}
	}
	return ""
}

// narrow returns the view without the rows whose name differs in every collation.
func (k nameSeek) narrow(v sysRows) sysRows {
	all, want := v.rows, strings.TrimRight(k.name, " ")
	v.rows = func(s *Session) [][]Value {
		return slices.DeleteFunc(all(s), func(row []Value) bool {
			name, _ := row[0].(string)
			return isPrintableASCII(name) && !strings.EqualFold(strings.TrimRight(name, " "), want)
		})
	}
	return v
}

func isPrintableASCII(s string) bool {
	return !strings.ContainsFunc(s, func(r rune) bool { return r < ' ' || r >= unicode.MaxASCII })
}
