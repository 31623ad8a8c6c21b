package tsql

import "strings"

// currentOf is the condition CURRENT OF a cursor, in an UPDATE or DELETE.
type currentOf struct {
	name   string
	global bool
}

// valueExpr is a constant that the engine inserts into a parsed statement.
type valueExpr struct {
	v Value
	t typ
}

func (p *parser) currentOf() (expr, error) {
	p.i += 2
	c := &currentOf{global: p.acceptWords("GLOBAL")}
	name, err := p.ident()
	c.name = strings.ToLower(name)
	return c, err
}

// resolveCurrentOf turns CURRENT OF into a condition on the key of the cursor's row.
func (r *runner) resolveCurrentOf(where expr) (expr, error) {
	x, ok := where.(*currentOf)
	if !ok {
		return where, nil
	}
	c, _ := r.cursorNamed(x.name, x.global)
	switch {
	case c == nil:
		return nil, errf(16916, "A cursor with the name '%s' does not exist.", x.name)
	case c.rows == nil:
		return nil, errf(16917, "Cursor is not open.")
	case c.keys == nil:
		return nil, errf(16929, "The cursor is READ ONLY.")
	case c.rows.fetched != 1:
		return nil, errf(16931, "There are no rows in the current fetch buffer.")
	}
	var cond expr
	for i, v := range c.keys[c.rows.first-1] {
		var is expr = &cmpExpr{"=", &colExpr{[]string{c.table.cols[c.table.primary().cols[i]].name}}, &valueExpr{v, c.table.cols[c.table.primary().cols[i]].t}}
		if cond != nil {
			is = &logicExpr{true, cond, is}
		}
		cond = is
	}
	return cond, nil
}

// withKeys returns a copy of a cursor's query that also selects the primary key, and the table that
// the query reads. Both are nil unless the rows come from one table with a primary key.
func (r *runner) withKeys(x *queryStmt) (*queryStmt, *table) {
	t := r.keyedTable(x.sel)
	if t == nil {
		return nil, nil
	}
	spec := *x.sel.body.(*querySpec)   //nolint:forcetypeassert // keyedTable has checked the type
	from := spec.from[0].(*namedTable) //nolint:forcetypeassert // as above
	name := from.alias
	if name == "" {
		name = from.name.name
	}
	spec.items = spec.items[:len(spec.items):len(spec.items)]
	for _, k := range t.primary().cols {
		spec.items = append(spec.items, selectItem{e: &colExpr{[]string{name, t.cols[k].name}}})
	}
	sel := *x.sel
	sel.body = &spec
	return &queryStmt{x.stmtPos, &sel}, t
}

// takeKeys moves the key columns that withKeys appended out of the rows and into c.keys.
func (c *declaredCursor) takeKeys(rows *cursor) {
	shown := len(rows.cols) - len(c.table.primary().cols)
	rows.cols = rows.cols[:shown]
	c.keys = make([][]Value, len(rows.rows))
	for i, row := range rows.rows {
		rows.rows[i], c.keys[i] = row[:shown], row[shown:]
	}
}
