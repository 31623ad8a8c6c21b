package tsql

import (
	"errors"
	"strings"
)

// errRowLimit stops a query at SET ROWCOUNT.
var errRowLimit = errors.New("tsql: enough rows")

// query runs a SELECT: rows to the client, into a new table, or to variables.
func (r *runner) query(x *queryStmt) error {
	sel := x.sel
	if sel.into != nil {
		return r.selectInto(x)
	}
	spec, _ := sel.body.(*querySpec)
	assign := spec != nil && len(spec.items) > 0 && spec.items[0].assign != ""
	if spec != nil {
		for _, it := range spec.items {
			if (it.assign != "") != assign {
				return abortf(141, "A SELECT statement that assigns a value to a variable must not be combined with data-retrieval operations.").class(15)
			}
		}
	}
	c := r.s.newCompiler(r.f)
	q, err := c.statementSQL(sel, assign)
	if err != nil {
		return err
	}
	if assign {
		return r.assign(c, q)
	}
	if r.s.opts.on("NO_BROWSETABLE") {
		if c, q, err = r.browse(sel, c, q); err != nil {
			return err
		}
	}
	if q.nofrom {
		return r.literalRow(q)
	}
	if err := r.beginForQuery(c); err != nil {
		return err
	}
	n, err := r.send(c, q)
	if err != nil {
		return err
	}
	r.doneWithCount(cmdSelect, n)
	return nil
}

func columnsOf(q *query) []Column {
	cols := make([]Column, len(q.cols))
	for i, o := range q.cols {
		cols[i] = Column{Name: o.name, Type: o.t.info(), Nullable: o.nullable || o.t.isNull(), Identity: o.identity, Computed: !o.plain(), RowVersion: o.isRowVersion, Base: o.base}
	}
	return cols
}

// literalRow runs a SELECT without FROM, which needs no SQLite.
func (r *runner) literalRow(q *query) error {
	x := r.s.newECtx(r.ctx, r.f)
	row := make([]Value, len(q.cols))
	var err error
	for i, o := range q.cols {
		if row[i], err = o.e.eval(x); err != nil {
			// SQL Server sends the column metadata before it computes the row.
			return errors.Join(r.columns(columnsOf(q)), err)
		}
	}
	if err := r.columns(columnsOf(q)); err != nil {
		return err
	}
	if r.s.opts.fmtOnly {
		r.doneWithCount(cmdSelect, 0)
		return nil
	}
	if err := r.sendRow(q.cols, row); err != nil {
		return err
	}
	r.doneWithCount(cmdSelect, 1)
	return nil
}

// send runs q and sends its rows.
func (r *runner) send(c *compiler, q *query) (int64, error) {
	if err := r.columns(columnsOf(q)); err != nil {
		return 0, err
	}
	if r.s.opts.fmtOnly {
		return 0, nil
	}
	row := make([]Value, len(q.cols))
	var n int64
	limit := r.s.opts.rowCount
	err := r.s.runQuery(r.ctx, c, q, len(q.cols), func(_ *execution, vals []driverValue) error {
		for i := range vals {
			row[i] = decode(vals[i], q.cols[i].t)
		}
		if err := r.sendRow(q.cols, row); err != nil {
			return err
		}
		n++
		if limit > 0 && n >= limit {
			return errRowLimit
		}
		return nil
	})
	if errors.Is(err, errRowLimit) {
		err = nil
	}
	return n, err
}

// collect runs q and keeps its rows.
func (r *runner) collect(c *compiler, q *query) ([][]Value, error) {
	var rows [][]Value
	if q.nofrom {
		x := r.s.newECtx(r.ctx, r.f)
		row := make([]Value, len(q.cols))
		for i, o := range q.cols {
			v, err := o.e.eval(x)
			if err != nil {
				return nil, err
			}
			row[i] = v
		}
		return [][]Value{row}, nil
	}
	limit := r.s.opts.rowCount
	err := r.s.runQuery(r.ctx, c, q, len(q.cols), func(_ *execution, vals []driverValue) error {
		row := make([]Value, len(vals))
		for i := range vals {
			row[i] = decode(vals[i], q.cols[i].t)
		}
		rows = append(rows, row)
		if limit > 0 && int64(len(rows)) >= limit {
			return errRowLimit
		}
		return nil
	})
	if errors.Is(err, errRowLimit) {
		err = nil
	}
	return rows, err
}

// assign runs SELECT @v = e: the variables take the values of the last row.
func (r *runner) assign(c *compiler, q *query) error {
	var n int64
	set := func(x *ectx) error {
		n++
		for _, o := range q.cols {
			v, err := o.e.eval(x)
			if err != nil {
				return err
			}
			if err := r.store(o.assign, o.op, v, o.t); err != nil {
				return err
			}
		}
		return nil
	}
	if q.nofrom {
		if err := set(r.s.newECtx(r.ctx, r.f)); err != nil {
			return err
		}
	} else {
		if err := r.beginForQuery(c); err != nil {
			return err
		}
		err := r.s.runQuery(r.ctx, c, q, max(1, len(q.raw)), func(ex *execution, vals []driverValue) error {
			for i, l := range q.raw {
				ex.leaf[l.slot] = decode(vals[i], l.t)
			}
			return set(&ex.ectx)
		})
		if err != nil {
			return err
		}
	}
	r.doneWithCount(cmdSelect, n)
	return nil
}

// store assigns to a variable with an operator like = or +=.
func (r *runner) store(name, op string, v Value, t typ) error {
	lv := r.f.vars[name]
	if lv == nil {
		return abortf(137, `Must declare the scalar variable "%s".`, name).class(15).state(2)
	}
	if op != "=" {
		c := r.s.newCompiler(r.f)
		e, err := c.arith(strings.TrimSuffix(op, "="), constant(lv.val, lv.t), constant(v, t))
		if err != nil {
			return err
		}
		if v, err = e.eval(r.s.newECtx(r.ctx, r.f)); err != nil {
			return err
		}
		t = e.t
	}
	if err := implicitOK(t, lv.t); err != nil && !t.isNull() {
		return err
	}
	v, err := convert(v, t, lv.t, convOpts{dateFormat: r.s.opts.dateFormat})
	if err != nil {
		return err
	}
	lv.val = v
	return nil
}

func (r *runner) setVar(x *setVarStmt) error {
	v, t, err := r.eval(x.e, false)
	if err != nil {
		return err
	}
	if err := r.store(x.name, x.op, v, t); err != nil {
		return err
	}
	r.doneWithCount(cmdSelect, 1)
	return nil
}

func (r *runner) declare(x *declareStmt) error {
	assigned := false
	for _, v := range x.vars {
		if v.table != nil || v.tableType != nil {
			if err := r.declareTable(v); err != nil {
				return err
			}
			continue
		}
		lv := &localVar{t: v.t}
		if old := r.f.vars[v.name]; old != nil && v.init == nil {
			continue // repeating a DECLARE in a loop keeps the variable's value
		}
		r.f.vars[v.name] = lv
		if v.init != nil {
			val, t, err := r.eval(v.init, false)
			if err != nil {
				return err
			}
			if err := r.store(v.name, "=", val, t); err != nil {
				return err
			}
			assigned = true
		}
	}
	if assigned {
		r.s.rowcount = 1
		r.s.lastErr = 0
	}
	return nil
}
