package tsql

import (
	"slices"
	"strings"
)

// A query that describes one #table must not cost more for each other table of the session. So a system view
// generates only that table's rows of #tables if the query would reject the others anyway.

// findTempSeeks records the tables of a FROM clause that the query ties to one #table: the first by
// "WHERE object_id = @v", and a table that is joined to it by an equality of object IDs.
func (c *compiler) findTempSeeks(spec *querySpec) {
	if len(c.s.temps) == 0 || len(spec.from) != 1 {
		return
	}
	join, _ := spec.from[0].(*joinTable)
	first, _ := spec.from[0].(*namedTable)
	if join != nil && (join.kind == "INNER" || join.kind == "LEFT") {
		first, _ = join.l.(*namedTable)
	}
	if first == nil {
		return
	}
	var sought *table
	eachEquality(spec.where, func(l, r expr) {
		if v, ok := r.(*varExpr); ok && c.f.vars[v.name] != nil && (isObjectID(l, first.alias) || join == nil && isObjectID(l, "")) {
			sought = c.s.tempByID(c.f.vars[v.name].val)
		}
	})
	if sought == nil {
		return
	}
	if c.tempSeeks == nil {
		c.tempSeeks = map[*namedTable]*table{}
	}
	c.tempSeeks[first] = sought
	if join == nil {
		return
	}
	second, _ := join.r.(*namedTable)
	eachEquality(join.on, func(l, r expr) {
		if second != nil && isObjectID(l, second.alias) && isObjectID(r, first.alias) {
			c.tempSeeks[second] = sought
		}
	})
}

// eachEquality calls f for the equalities that a condition requires, once with each order of the operands.
func eachEquality(condition expr, f func(l, r expr)) {
	switch x := condition.(type) {
	case *logicExpr:
		if x.and {
			eachEquality(x.l, f)
			eachEquality(x.r, f)
		}
	case *cmpExpr:
		if x.op == "=" {
			f(x.l, x.r)
			f(x.r, x.l)
		}
	}
}

// isObjectID reports whether e is a column with the ID of a table or of its constraint, qualified by alias.
func isObjectID(e expr, alias string) bool {
	col, ok := e.(*colExpr)
	if !ok {
		return false
	}
	last := len(col.parts) - 1
	return strings.Join(col.parts[:last], ".") == alias && slices.Contains([]string{"object_id", "parent_object_id", "default_object_id"}, col.parts[last])
}

func (s *Session) tempByID(id Value) *table {
	for _, x := range s.temps {
		if id == x.t.id && strings.HasPrefix(x.t.name, "#") {
			return x.t
		}
	}
	return nil
}

// onlyTemp returns the view without the rows of #tables other than t.
func (v sysRows) onlyTemp(t *table) sysRows {
	all := v.rows
	v.rows = func(s *Session) [][]Value {
		s.soughtTemp = t
		defer func() { s.soughtTemp = nil }()
		return all(s)
	}
	return v
}

// describedTemps returns the #tables whose columns, indexes and constraints the catalog shows.
func (s *Session) describedTemps() []*table {
	switch {
	case s.db != s.eng.tempdb:
		return nil
	case s.soughtTemp != nil:
		return []*table{s.soughtTemp}
	}
	return s.ownTemps()
}
