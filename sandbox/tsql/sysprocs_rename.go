package tsql

import "strings"

// rename implements sp_rename for tables, modules, synonyms, columns and indexes.
func rename(r *runner, args []procArg) (int64, error) {
	a := arrangeArgs(args, 3, "@objname", "@newname", "@objtype")
	kind, to := strings.ToUpper(str(a[2].val)), str(a[1].val)
	n, err := splitName(str(a[0].val))
	if err != nil || to == "" {
		return 1, errf(15225, "No item by the name of '%s' could be found in the current database '%s', given that @itemtype was input as '%s'.", str(a[0].val), r.s.db.name, kind)
	}
	part := ""
	if kind == "COLUMN" || kind == "INDEX" { // the name is schema.table.column or schema.table.index
		part, n = n.name, tableName{schema: n.db, name: n.schema}
	}
	db := r.s.db
	o := r.s.eng.cat.get(db, n.schema, n.name)
	renamed, schema := renamedObject(o, kind, part, to)
	if renamed == nil {
		return 1, errf(15248, "Either the parameter @objname is ambiguous or the claimed @objtype (%s) is wrong.", kind)
	}
	err = r.s.write(r.ctx, true, func(*store) error {
		if part != "" {
			r.s.onRollback(r.s.eng.cat.put(db, schema, n.name, renamed))
			return nil
		}
		if r.s.eng.cat.get(db, schema, to) != nil {
			return errf(15335, "Error: The new name '%s' is already in use as a OBJECT name and would cause a duplicate that is not permitted.", to)
		}
		r.s.onRollback(r.s.eng.cat.put(db, schema, n.name, nil))
		r.s.onRollback(r.s.eng.cat.put(db, schema, to, renamed))
		return nil
	})
	if err != nil {
		return 1, err
	}
	r.message(errf(15477, "Caution: Changing any part of an object name could break scripts and stored procedures.").class(0))
	return 0, nil
}

// renamedObject returns a renamed copy of o. If part is not empty, it renames that
// column or index instead. It returns nil if the rename is not possible.
func renamedObject(o any, kind, part, to string) (renamed any, schema string) {
	switch x := o.(type) {
	case *table:
		t := x.clone()
		switch {
		case part == "":
			t.name = to
		case kind == "COLUMN":
			i, c := t.col(part)
			if other, _ := t.col(to); c == nil || other >= 0 {
				return nil, ""
			}
			next := *c
			next.name = to
			t.cols[i] = &next
		default:
			found := false
			for i, k := range t.keys {
				if strings.EqualFold(k.name, part) {
					next := *k
					next.name, found = to, true
					t.keys[i] = &next
				}
			}
			if !found {
				return nil, ""
			}
		}
		return t, x.schema
	case *view:
		v := *x
		v.name = to
		return &v, x.schema
	case *proc:
		p := *x
		p.name = to
		return &p, x.schema
	case *function:
		f := *x
		f.name = to
		return &f, x.schema
	case *synonym:
		y := *x
		y.name = to
		return &y, x.schema
	case *trigger:
		g := *x
		g.name = to
		return &g, x.schema
	}
	return nil, ""
}
