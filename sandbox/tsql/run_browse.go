package tsql

import "strings"

// browse adapts a bound query to SET NO_BROWSETABLE ON. It records each column's source table and
// column. If the query omits key columns, browse binds it again with those keys as hidden columns.
func (r *runner) browse(sel *selectStmt, c *compiler, q *query) (*compiler, *query, error) {
	shown := len(q.cols)
	spec, ok := sel.body.(*querySpec)
	if ok && !spec.distinct && len(spec.group) == 0 && spec.having == nil {
		if keys := r.missingKeys(spec.from, c, q); len(keys) > 0 {
			more, all := *spec, *sel
			more.items = append(spec.items[:len(spec.items):len(spec.items)], keys...)
			all.body = &more
			var err error
			c = r.s.newCompiler(r.f)
			if q, err = c.statementSQL(&all, false); err != nil {
				return nil, nil, err
			}
		}
	}
	for i := range q.cols {
		base := &BaseColumn{Expression: true}
		if src, col := c.origin(q.cols[i]); src != nil {
			base = &BaseColumn{Schema: src.table.schema, Table: src.table.name, Name: src.table.cols[col].name, Key: src.table.inKey(col)}
		}
		base.Hidden = i >= shown
		q.cols[i].base = base
	}
	return c, q, nil
}

// missingKeys are the columns of the tables' keys that a query does not select.
func (r *runner) missingKeys(from []tableRef, c *compiler, q *query) (items []selectItem) {
	have := map[string]bool{}
	for _, o := range q.cols {
		if src, col := c.origin(o); src != nil {
			have[src.label()+"\x00"+src.table.cols[col].name] = true
		}
	}
	for _, ref := range from {
		switch x := ref.(type) {
		case *joinTable:
			items = append(items, r.missingKeys([]tableRef{x.l, x.r}, c, q)...)
		case *namedTable:
			t, _, err := r.s.lookup(r.f, x.name)
			if err != nil || t == nil {
				continue
			}
			label := strings.ToLower(x.alias)
			if label == "" {
				label = strings.ToLower(x.name.name)
			}
			for i, col := range t.cols {
				if t.inKey(i) && !have[label+"\x00"+col.name] {
					items = append(items, selectItem{e: &colExpr{parts: []string{label, col.name}}})
				}
			}
		}
	}
	return items
}

// plain reports whether an output column comes directly from SQLite, with no computation in Go.
func (o outCol) plain() bool {
	return o.e != nil && len(o.e.leaves) == 1 && o.e.sql == o.e.leaves[0].sql
}

// origin returns the source table and column of an output column that is not computed.
func (c *compiler) origin(o outCol) (*source, int) {
	if !o.plain() {
		return nil, 0
	}
	alias, name, _ := strings.Cut(o.e.sql, ".")
	src := c.sources[alias]
	if src == nil {
		return nil, 0
	}
	for i, col := range src.table.cols {
		if col.sql == name {
			return src, i
		}
	}
	return nil, 0
}

// inKey reports whether a column is part of the primary key.
func (t *table) inKey(col int) bool {
	for _, k := range t.keys {
		for _, c := range k.cols {
			if k.primary && c == col {
				return true
			}
		}
	}
	return false
}
