package tsql

import (
	"slices"
	"strings"
)

// drop runs DROP of any object.
func (r *runner) drop(x *dropStmt) error {
	for i, n := range x.names {
		var err error
		switch x.what {
		case "INDEX":
			err = r.dropIndex(x, n, x.on[i])
		case "DATABASE":
			err = r.dropDatabase(n.name, x.exists)
		case "SCHEMA":
			err = r.dropSchema(n.name, x.exists)
		default:
			err = r.dropObject(x, n)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func errDrop(what, name string) error {
	return errf(3701, "Cannot drop the %s '%s', because it does not exist or you do not have permission.", strings.ToLower(what), name).class(11).state(5)
}

func (r *runner) dropDatabase(name string, exists bool) error {
	d := r.s.eng.cat.db(name)
	switch {
	case d == nil && exists:
		return nil
	case d == nil:
		return errDrop("database", name)
	case d.id <= 4:
		return errf(3708, "Cannot drop the database '%s' because it is a system database.", name)
	case d == r.s.db || !r.waitUntilEmpty(d, disconnectGrace):
		return errf(3702, `Cannot drop database "%s" because it is currently in use.`, name).state(3)
	}
	if err := r.dropRows(d); err != nil {
		return err
	}
	d.state.Store(stateOffline) // makes a login in progress fail
	r.s.eng.cat.dropDB(name)
	return nil
}

// dropRows drops the SQLite tables of a database.
func (r *runner) dropRows(d *database) error {
	var tables []*table
	r.s.eng.cat.each(d, func(o any) {
		if t, ok := o.(*table); ok {
			tables = append(tables, t)
		}
	})
	return r.s.write(r.ctx, true, func(st *store) error {
		st.dropStatements()
		for _, t := range tables { // otherwise foreign keys would prevent the drops
			if len(t.foreign) > 0 {
				n := t.clone()
				n.foreign = nil
				if err := r.redefine(st, n); err != nil {
					return err
				}
			}
		}
		for _, t := range tables {
			if err := st.control("DROP TABLE " + t.store); err != nil {
				return r.s.storeError(r.ctx, err)
			}
		}
		return nil
	})
}

func (r *runner) dropObject(x *dropStmt, n tableName) error {
	s := r.s
	if x.what == "TABLE" {
		t, v, err := s.lookup(r.f, n)
		if err != nil {
			return err
		}
		if v != nil {
			return errf(3705, "Cannot use DROP TABLE with '%s' because '%s' is a view. Use DROP VIEW.", n.full(), n.full())
		}
		if t == nil {
			if x.exists {
				return nil
			}
			return errDrop("table", n.full())
		}
		return r.dropTable(t)
	}
	d := s.homeOf(n)
	if d == nil {
		return errDrop(x.what, n.full())
	}
	key := n.name
	if x.what == "TYPE" {
		key = typeKey(n.name)
	}
	ok := false
	switch s.eng.cat.get(d, n.schema, key).(type) {
	case *tableType, *aliasType:
		ok = true
	case *view:
		ok = x.what == "VIEW"
	case *proc:
		ok = x.what == "PROCEDURE"
	case *trigger:
		ok = x.what == "TRIGGER"
	case *sequence:
		ok = x.what == "SEQUENCE"
	case *function:
		ok = x.what == "FUNCTION"
	case *synonym:
		ok = x.what == "SYNONYM"
	}
	if !ok {
		if x.exists {
			return nil
		}
		return errDrop(x.what, n.full())
	}
	return s.write(r.ctx, true, func(*store) error {
		s.onRollback(s.eng.cat.put(d, n.schema, key, nil))
		return nil
	})
}

// referenced reports whether a foreign key of another table refers to t.
func (c *catalog) referenced(t *table) (yes bool) {
	c.each(t.db, func(o any) {
		if child, ok := o.(*table); ok && child.id != t.id {
			yes = yes || slices.ContainsFunc(child.foreign, func(fk *foreignKey) bool { return fk.ref == t.id })
		}
	})
	return yes
}

func (r *runner) dropTable(t *table) error {
	s := r.s
	if s.eng.cat.referenced(t) {
		return errf(3726, "Could not drop object '%s' because it is referenced by a FOREIGN KEY constraint.", t.name)
	}
	return s.writeTable(r.ctx, t, func(st *store) error {
		st.dropStatements()
		if err := st.control("DROP TABLE " + t.store); err != nil {
			return s.storeError(r.ctx, err)
		}
		if t.session {
			level := s.tempLevel(t)
			s.forgetTemp(t)
			s.onRollback(func() { s.temps = append(s.temps, tempTable{t, level}) })
			return nil
		}
		s.onRollback(s.eng.cat.put(t.db, t.schema, t.name, nil))
		for _, g := range s.eng.cat.triggers(t) {
			s.onRollback(s.eng.cat.put(g.db, g.schema, g.name, nil))
		}
		return nil
	})
}

func (r *runner) truncate(x *truncateStmt) error {
	t, err := r.target(x.table)
	if err != nil {
		if numberOf(err) == 208 {
			return errf(4701, `Cannot find the object "%s" because it does not exist or you do not have permissions.`, x.table.full())
		}
		return err
	}
	if r.s.eng.cat.referenced(t) {
		return errf(4712, "Cannot truncate table '%s' because it is being referenced by a FOREIGN KEY constraint.", x.table.full())
	}
	return r.s.writeTable(r.ctx, t, func(st *store) error {
		if _, err := st.exec(r.ctx, "DELETE FROM "+t.store); err != nil {
			return r.deleteError(st, t, err)
		}
		if t.identity != nil {
			r.s.onRollback(t.identity.reset())
		}
		return nil
	})
}
