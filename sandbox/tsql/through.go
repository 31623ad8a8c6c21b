package tsql

import "strings"

// A statement can change rows through a view, or through a common table expression, that selects
// from one table. It then changes the table, joined to the query by rowid.

const (
	rowColumn = "\x00row"  // column name for a table's rowid, which no statement can spell
	baseAlias = "\x00base" // alias of the table that is changed; only qualified names refer to it
)

// updatableQuery is the query of a view or CTE through which a statement changes rows.
type updatableQuery struct {
	name  string
	cols  []string // column names from WITH name (cols) or CREATE VIEW name (cols)
	sel   *selectStmt
	table tableName
}

// findUpdatableQuery returns the single-table query of a view or CTE, or nil if n names a table.
func (r *runner) findUpdatableQuery(ctes []cte, n tableName, verb string) (*updatableQuery, error) {
	s := &updatableQuery{name: n.name}
	for _, c := range ctes {
		if n.schema == "" && strings.EqualFold(c.name, n.name) {
			s.cols, s.sel = c.cols, c.sel
		}
	}
	if s.sel == nil {
		_, v, err := r.s.lookup(r.f, n)
		if err != nil || v == nil || r.insteadOfTrigger(r.s.viewTable(v), verb) != nil {
			return nil, nil // the calling statement handles these cases
		}
		s.cols, s.sel = v.colNames, v.sel
	}
	spec, ok := s.sel.body.(*querySpec)
	if ok && !spec.distinct && spec.group == nil && spec.sets == nil && spec.having == nil && len(spec.from) == 1 && len(s.sel.ctes) == 0 {
		if from, named := spec.from[0].(*namedTable); named {
			if t, _, err := r.s.lookup(r.f, from.name); err == nil && t != nil {
				s.table = from.name
				return s, nil
			}
		}
	}
	return nil, errUnsupported("changing rows through '" + n.name + "', which shows more than the rows of one table")
}

// join returns the FROM clause that joins the query to its base table, aliased as baseAlias.
func (s *updatableQuery) join() []tableRef {
	spec, sel := *s.sel.body.(*querySpec), *s.sel //nolint:forcetypeassert // checked when s was built
	spec.items = append(spec.items[:len(spec.items):len(spec.items)], selectItem{e: &colExpr{[]string{rowColumn}}, alias: rowColumn})
	sel.body = &spec
	query := &derivedTable{sel: &sel, alias: s.name}
	if len(s.cols) > 0 {
		query.cols = append(s.cols[:len(s.cols):len(s.cols)], rowColumn)
	}
	on := &cmpExpr{"=", &colExpr{[]string{baseAlias, rowColumn}}, &colExpr{[]string{s.name, rowColumn}}}
	return []tableRef{&joinTable{kind: "INNER", l: &namedTable{name: s.table, alias: baseAlias}, r: query, on: on}}
}

// column maps a column name of the query to its name in the base table.
func (s *updatableQuery) column(r *runner, name string) (string, error) {
	cols, err := s.columns(r)
	if err != nil {
		return "", err
	}
	for _, c := range cols {
		if strings.EqualFold(c[0], name) {
			if c[1] == "" {
				return "", abortf(4406, "Update or insert of view or function '%s' failed because it contains a derived or constant field.", s.name)
			}
			return c[1], nil
		}
	}
	return "", errNoColumn(name)
}

// columns returns each column's name in the query and in the table. A computed value has no name in
// the table.
func (s *updatableQuery) columns(r *runner) (list [][2]string, err error) {
	t, _, err := r.s.lookup(r.f, s.table)
	if err != nil {
		return nil, err
	}
	for _, it := range s.sel.body.(*querySpec).items { //nolint:forcetypeassert // checked when s was built
		switch x := it.e.(type) {
		case *starExpr:
			for _, c := range t.cols {
				list = append(list, [2]string{c.name, c.name})
			}
		case *colExpr:
			name := x.parts[len(x.parts)-1]
			if it.alias == "" {
				it.alias = name
			}
			list = append(list, [2]string{it.alias, name})
		default:
			list = append(list, [2]string{it.alias, ""})
		}
	}
	for i := range min(len(s.cols), len(list)) {
		list[i][0] = s.cols[i]
	}
	return list, nil
}

func (r *runner) updateThrough(x *updateStmt) (*updateStmt, error) {
	if len(x.from) > 0 {
		return x, nil
	}
	s, err := r.findUpdatableQuery(x.ctes, x.target, "UPDATE")
	if s == nil || err != nil {
		return x, err
	}
	on := *x
	on.target, on.from, on.sets = tableName{name: baseAlias}, s.join(), append([]setClause(nil), x.sets...)
	for i, set := range on.sets {
		if set.col != "" {
			if on.sets[i].col, err = s.column(r, set.col); err != nil {
				return nil, err
			}
		}
	}
	return &on, nil
}

func (r *runner) deleteThrough(x *deleteStmt) (*deleteStmt, error) {
	if len(x.from) > 0 {
		return x, nil
	}
	s, err := r.findUpdatableQuery(x.ctes, x.target, "DELETE")
	if s == nil || err != nil {
		return x, err
	}
	on := *x
	on.target, on.from = tableName{name: baseAlias}, s.join()
	return &on, nil
}

func (r *runner) insertThrough(x *insertStmt) (*insertStmt, error) {
	s, err := r.findUpdatableQuery(nil, x.target, "INSERT")
	if s == nil || err != nil {
		return x, err
	}
	names := x.cols
	if names == nil {
		cols, err := s.columns(r)
		if err != nil {
			return nil, err
		}
		for _, c := range cols {
			names = append(names, c[0])
		}
	}
	on := *x
	on.target, on.cols = s.table, make([]string, len(names))
	for i, name := range names {
		if on.cols[i], err = s.column(r, name); err != nil {
			return nil, err
		}
	}
	return &on, nil
}
