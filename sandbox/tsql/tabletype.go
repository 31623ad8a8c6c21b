package tsql

import (
	"strings"
	"time"
)

// tableType is a type made by CREATE TYPE ... AS TABLE.
type tableType struct {
	id           int64
	db           *database
	schema, name string
	def          *createTableStmt
	created      time.Time
}

// typeKey returns a type's key among a schema's objects. Types and objects have separate
// namespaces.
func typeKey(name string) string { return "type " + name }

type createTypeStmt struct {
	stmtPos
	name tableName
	def  *createTableStmt
}

// createType parses the rest of CREATE TYPE.
func (p *parser) createType(at stmtPos) (stmt, error) {
	n, err := p.tableName()
	if err != nil {
		return nil, err
	}
	if p.acceptWords("FROM") {
		return p.createAlias(at, n)
	}
	if !p.acceptWords("AS", "TABLE") {
		return nil, p.unexpected()
	}
	s := &createTypeStmt{at, n, &createTableStmt{stmtPos: at}}
	return s, p.tableBody(s.def)
}

// noteTable remembers the name of a declared table variable.
func (p *parser) noteTable(name string) {
	if p.tables == nil {
		p.tables = map[string]bool{}
	}
	p.tables[name] = true
}

// typeOrTable parses the type of a parameter or variable: a scalar type, or the name of a table
// type.
func (p *parser) typeOrTable() (t typ, table *tableName, err error) {
	start := p.i
	if t, err = p.dataType(1); numberOf(err) != 2715 {
		return t, nil, err
	}
	p.i = start
	n, bad := p.tableName()
	if bad != nil {
		return t, nil, err
	}
	return t, &n, nil
}

// param parses a parameter declaration, after its name.
func (p *parser) param(name string) (procParam, error) {
	prm := procParam{name: name}
	p.acceptWords("AS")
	var err error
	if prm.t, prm.table, err = p.typeOrTable(); err != nil {
		return prm, err
	}
	p.acceptWords("NULL")
	if p.acceptOp("=") {
		if prm.deflt, err = p.unary(); err != nil {
			return prm, err
		}
	}
	prm.output = p.acceptWords("OUTPUT") || p.acceptWords("OUT")
	if !p.acceptWords("READONLY") && prm.table != nil {
		return prm, abortf(352, `The table-valued parameter "%s" must be declared with the READONLY option.`, name).class(15).line(p.line())
	}
	return prm, nil
}

func (r *runner) createType(x *createTypeStmt) error {
	d := r.s.database(x.name.db)
	if d == nil {
		return errNoDatabase(x.name.db)
	}
	if r.s.eng.cat.get(d, x.name.schema, typeKey(x.name.name)) != nil {
		return errf(219, "The type '%s' already exists, or you do not have permission to create it.", x.name.full())
	}
	t := &tableType{id: r.s.eng.cat.newID(), db: d, schema: orDBO(x.name.schema), name: x.name.name, def: x.def, created: time.Now().UTC()}
	return r.s.write(r.ctx, true, func(*store) error {
		r.s.onRollback(r.s.eng.cat.put(d, t.schema, typeKey(t.name), t))
		return nil
	})
}

// tableTypeOf finds a table type by its name.
func (r *runner) tableTypeOf(variable string, n tableName) (*tableType, error) {
	if d := r.s.database(n.db); d != nil {
		if t, ok := r.s.eng.cat.get(d, n.schema, typeKey(n.name)).(*tableType); ok {
			return t, nil
		}
	}
	return nil, abortf(2715, "Column, parameter, or variable %s: Cannot find data type %s.", variable, n.full()).state(3)
}

// tableOf creates an empty table of a table type, for a variable at the given
// nesting level.
func (r *runner) tableOf(variable string, n tableName, level int) (*table, error) {
	tt, err := r.tableTypeOf(variable, n)
	if err != nil {
		return nil, err
	}
	def := *tt.def
	def.name = tableName{name: strings.ToLower(variable)}
	t, err := r.newTable(&def, true)
	if err != nil {
		return nil, err
	}
	r.s.temps = append(r.s.temps, tempTable{t, level})
	return t, nil
}

// declareTable makes a table variable.
func (r *runner) declareTable(v declareVar) (err error) {
	var t *table
	if v.tableType != nil {
		t, err = r.tableOf(v.name, *v.tableType, r.level()+1)
	} else if t, err = r.newTable(v.table, true); err == nil {
		r.s.temps = append(r.s.temps, tempTable{t, r.level() + 1})
	}
	if err != nil {
		return err
	}
	if r.f.tables == nil {
		r.f.tables = map[string]*table{}
	}
	r.f.tables[v.name] = t
	return nil
}

// tableParam is the table that a procedure sees as its parameter p: the
// caller's variable, the rows that a client sent, or an empty one.
func (r *runner) tableParam(p procParam, a procArg) (*table, error) {
	if a.table != nil {
		t := a.table.clone()
		t.readOnly = true
		return t, nil
	}
	t, err := r.tableOf(p.name, *p.table, r.level()+2) // dropped when the procedure ends
	if err != nil {
		return nil, err
	}
	if a.rows != nil {
		if err := r.fillTable(t, a.rows); err != nil {
			return nil, err
		}
	}
	t.readOnly = true
	return t, nil
}

// bindTableParam makes a table-valued parameter a variable of frame f.
func (r *runner) bindTableParam(f *frame, p procParam, a procArg) error {
	t, err := r.tableParam(p, a)
	if err != nil {
		return err
	}
	if f.tables == nil {
		f.tables = map[string]*table{}
	}
	f.tables[strings.ToLower(p.name)] = t
	return nil
}

// fillTable stores the rows of a table-valued parameter.
func (r *runner) fillTable(t *table, in *Table) error {
	if len(in.Columns) == 0 {
		return nil // NULL is an empty table
	}
	if len(in.Columns) != len(t.cols) {
		return errf(500, "Trying to pass a table-valued parameter with %d column(s) where the corresponding user-defined table type requires %d column(s).", len(in.Columns), len(t.cols))
	}
	types := make([]typ, len(in.Columns))
	cols := make([]int, len(in.Columns))
	for i, c := range in.Columns {
		cols[i] = i
		if c.Default {
			continue
		}
		var err error
		if types[i], err = typeOf(c.Type); err != nil {
			return err
		}
	}
	return r.s.write(r.ctx, false, func(st *store) error {
		w := &rowWriter{r: r, st: st, t: t}
		for _, row := range in.Rows {
			for i, c := range in.Columns {
				if c.Default {
					row[i] = useDefault{}
				}
			}
			full, err := w.fill(row, types, cols)
			if err != nil {
				return err
			}
			if _, err := w.insert(full); err != nil {
				return err
			}
		}
		return nil
	})
}
