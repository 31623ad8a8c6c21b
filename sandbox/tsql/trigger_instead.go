package tsql

import (
	"slices"
	"strings"
)

// An INSTEAD OF trigger receives the rows that the statement would have changed, and the statement
// itself changes nothing. Unlike a table, a view may need such a trigger to be updatable.

// insteadOfTrigger is the trigger that runs in place of an INSERT, UPDATE or DELETE on
// t; nil if there is none, or if the trigger itself is changing t.
func (r *runner) insteadOfTrigger(t *table, verb string) *trigger {
	for _, g := range r.s.eng.cat.triggers(t) {
		if g.instead && !g.disabled && slices.Contains(g.verbs, verb) && !slices.Contains(r.s.insteadOfTriggers, g.id) {
			return g
		}
	}
	return nil
}

// runInsteadOf runs an INSTEAD OF trigger for n rows.
func (r *runner) runInsteadOf(g *trigger, t *table, verb string, cmd uint16, rows *changedRows, n int64) error {
	r.s.insteadOfTriggers = append(r.s.insteadOfTriggers, g.id)
	r.s.rowcount = n
	err := r.runTrigger(g, t, verb, rows)
	r.s.insteadOfTriggers = r.s.insteadOfTriggers[:len(r.s.insteadOfTriggers)-1]
	if err != nil {
		return err
	}
	r.doneWithCount(cmd, n)
	return nil
}

// viewTable represents a view as a table without storage, for the view's triggers.
func (s *Session) viewTable(v *view) *table {
	t := &table{id: v.id, db: v.db, schema: v.schema, name: v.name}
	for i, c := range s.columnsOfObject(v) {
		t.cols = append(t.cols, &column{name: c.name, sql: "c" + itoa(int64(i+1)), t: c.t, nullable: true})
	}
	return t
}

// targetTableOrView returns the table that a statement changes. If n names a view with an INSTEAD
// OF trigger for verb, it returns a stand-in table for that view.
func (r *runner) targetTableOrView(n tableName, verb string) (*table, error) {
	if _, v, err := r.s.lookup(r.f, n); err == nil && v != nil {
		if t := r.s.viewTable(v); r.insteadOfTrigger(t, verb) != nil {
			return t, nil
		}
	}
	return r.target(n)
}

// insertInstead runs the INSTEAD OF trigger g with the rows that x would have inserted. It
// generates no identity values for them, and checks no keys.
func (r *runner) insertInstead(g *trigger, t *table, x *insertStmt) error {
	plain := t.clone()
	for i, c := range t.cols {
		col := *c
		col.identity, col.nullable, col.isRowVersion = false, true, false
		plain.cols[i] = &col
	}
	cols, err := r.insertColumns(x, t)
	if err != nil {
		return err
	}
	var rows [][]Value
	var types []typ
	if x.exec != nil {
		rows, types, err = r.capture(x.exec)
	} else {
		rows, types, err = r.insertRows(x, plain, cols)
	}
	if err != nil {
		return err
	}
	w := &rowWriter{r: r, t: plain}
	changed := &changedRows{}
	for _, row := range rows {
		full, err := w.fill(row, types, cols)
		if err != nil {
			return err
		}
		changed.add(nil, full)
	}
	return r.runInsteadOf(g, t, "INSERT", cmdInsert, changed, int64(len(rows)))
}

// enableStmt is ENABLE or DISABLE TRIGGER.
type enableStmt struct {
	stmtPos
	off   bool
	names []tableName // nil: all
	on    tableName
}

// enableTrigger parses the rest of ENABLE or DISABLE TRIGGER. table is set within ALTER
// TABLE.
func (p *parser) enableTrigger(at stmtPos, table *tableName) (stmt, error) {
	s := &enableStmt{stmtPos: at, off: p.advance().upper == "DISABLE"}
	if err := p.expectWord("TRIGGER"); err != nil {
		return nil, err
	}
	var err error
	if !p.acceptWords("ALL") {
		if s.names, err = commaList(p, p.tableName); err != nil {
			return nil, err
		}
	}
	if table != nil {
		s.on = *table
		return s, nil
	}
	if err = p.expectWord("ON"); err != nil {
		return nil, err
	}
	if p.is("DATABASE") || p.is("ALL", "SERVER") {
		return nil, errUnsupported("a trigger on " + p.cur().upper).line(at.line)
	}
	s.on, err = p.tableName()
	return s, err
}

func (r *runner) enableTriggers(x *enableStmt) error {
	t, v, err := r.s.lookup(r.f, x.on)
	if err != nil {
		return err
	}
	if v != nil {
		t = r.s.viewTable(v)
	}
	if t == nil {
		return errf(1088, `Cannot find the object "%s" because it does not exist or you do not have permissions.`, x.on.full())
	}
	all := r.s.eng.cat.triggers(t)
	for _, n := range x.names {
		if !slices.ContainsFunc(all, func(g *trigger) bool { return strings.EqualFold(g.name, n.name) }) {
			return errf(4920, "ALTER TABLE failed because trigger '%s' on table '%s' does not exist.", n.name, t.name)
		}
	}
	return r.s.write(r.ctx, true, func(*store) error {
		for _, g := range all {
			if x.names == nil || slices.ContainsFunc(x.names, func(n tableName) bool { return strings.EqualFold(g.name, n.name) }) {
				next := *g
				next.disabled = x.off
				r.s.onRollback(r.s.eng.cat.put(g.db, g.schema, g.name, &next))
			}
		}
		return nil
	})
}
