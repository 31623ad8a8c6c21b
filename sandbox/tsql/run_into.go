package tsql

import "strings"

// selectInto makes a table of the result's columns and fills it.
func (r *runner) selectInto(x *queryStmt) error {
	sel := *x.sel
	name := *sel.into
	sel.into = nil
	if err := r.beginImplicit(); err != nil {
		return err
	}
	c := r.s.newCompiler(r.f)
	q, err := c.statementSQL(&sel, false)
	if err != nil {
		return err
	}
	def := &createTableStmt{stmtPos: x.stmtPos, name: name}
	identityAt := -1
	seen := map[string]bool{}
	for i, o := range q.cols {
		if o.name == "" {
			return abortf(1038, "An object or column name is missing or empty. For SELECT INTO statements, verify each column has a name. For other statements, look for empty alias names. Aliases defined as \"\" or [] are not allowed. Change the alias to a valid name.").class(15).state(5)
		}
		if seen[strings.ToLower(o.name)] {
			return abortf(2705, "Column names in each table must be unique. Column name '%s' in table '%s' is specified more than once.", o.name, name.name).state(3)
		}
		seen[strings.ToLower(o.name)] = true
		t := o.t
		if t.isNull() {
			t = tInt
		}
		col := columnDef{name: o.name, t: t, typeSet: true, notNull: !o.nullable, nullSet: true}
		if o.identity && len(c.tables) == 1 && c.tables[0].identity != nil && identityAt < 0 { // a join passes on no identity
			source := c.tables[0].identity
			col.identity, col.seed, col.inc, identityAt = true, source.seed, source.inc, i
		}
		q.cols[i].t = t
		def.cols = append(def.cols, col)
	}
	rows, err := r.collect(c, q)
	if err != nil {
		return err
	}
	if err := r.checkNewName(name); err != nil {
		return err
	}
	t, err := r.newTable(def, isTemp(name.name))
	if err != nil {
		return err
	}
	err = r.s.writeTable(r.ctx, t, func(st *store) error {
		w := &rowWriter{r: r, st: st, t: t, hasAllColumns: true}
		for _, row := range rows {
			if _, err := w.insert(row); err != nil {
				return err
			}
			if identityAt >= 0 {
				n, _ := toInt(row[identityAt])
				t.identity.recordExplicit(n)
			}
		}
		for i, o := range q.cols { // set only now, so that the rows keep their versions
			t.cols[i].isRowVersion = o.isRowVersion && t.session
		}
		return nil
	})
	if err != nil {
		return err
	}
	r.doneWithCount(cmdSelectInto, int64(len(rows)))
	return nil
}
