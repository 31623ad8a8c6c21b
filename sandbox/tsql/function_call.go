package tsql

import (
	"context"
	"strings"
)

// bindCall binds the call of a function that returns a value.
func (c *compiler) bindCall(f *function, x *funcExpr, sc *scope) (*boundExpr, error) {
	if f.query != nil || f.rows != nil {
		return nil, abortf(4121, `Cannot find either column "%s" or the user-defined function or aggregate "%s.%s", or the name is ambiguous.`, f.schema, f.schema, f.name)
	}
	args, err := c.bindAll(x.args, sc)
	if err != nil {
		return nil, err
	}
	if args, err = c.functionArgs(f, args); err != nil {
		return nil, err
	}
	return compose(f.value, args, func(e *ectx) (Value, error) {
		v, _, err := f.run(e, args)
		return v, err
	}), nil
}

// functionArgs converts the arguments to the types of the parameters.
func (c *compiler) functionArgs(f *function, args []*boundExpr) ([]*boundExpr, error) {
	if len(args) != len(f.params) {
		if len(args) < len(f.params) {
			return nil, abortf(313, "An insufficient number of arguments were supplied for the procedure or function %s.%s.", f.schema, f.name).state(2)
		}
		return nil, abortf(8144, "Procedure or function %s.%s has too many arguments specified.", f.schema, f.name).state(2)
	}
	out := make([]*boundExpr, len(args))
	for i, a := range args {
		var err error
		if out[i], err = c.coerce(a, f.params[i].t); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// tableCallSQL binds the call of a function that returns rows.
func (c *compiler) tableCallSQL(f *function, x *funcTable, args []*boundExpr, sc *scope) (string, error) {
	args, err := c.functionArgs(f, args)
	if err != nil {
		return "", err
	}
	cols, err := f.columns(c.s)
	if err != nil {
		return "", err
	}
	if len(x.cols) == len(cols) {
		for i := range cols {
			cols[i].name = x.cols[i]
		}
	}
	rows := compose(tNVarCharMax, args, func(e *ectx) (Value, error) {
		_, rows, err := f.run(e, args)
		if err != nil {
			return nil, err
		}
		return jsonRows(cols, rows)
	})
	alias := x.alias
	if alias == "" {
		alias = f.name
	}
	return c.addRows(sc, alias, c.sqlOf(rows), cols), nil
}

// columns returns the result columns of a table-valued function.
func (f *function) columns(s *Session) ([]sourceColumn, error) {
	if f.rows != nil {
		cols := make([]sourceColumn, len(f.rows.cols))
		for i, c := range f.rows.cols {
			cols[i] = sourceColumn{name: c.name, t: c.t, nullable: true, index: i}
		}
		return cols, nil
	}
	frame := &frame{s: s, vars: map[string]*localVar{}}
	for _, p := range f.params {
		frame.vars[strings.ToLower(p.name)] = &localVar{t: p.t}
	}
	q, err := f.bindQuery(s, s.newCompiler(frame))
	if err != nil {
		return nil, err
	}
	return cteCols(cte{name: f.name}, q.cols)
}

func (f *function) bindQuery(s *Session, c *compiler) (*query, error) {
	db := s.db
	s.db = f.db
	defer func() { s.db = db }()
	return c.statementSQL(f.query, false)
}

// run runs the body of f, or its query, and returns its value or its rows.
func (f *function) run(e *ectx, args []*boundExpr) (v Value, rows [][]Value, err error) {
	s := e.s
	if s.calls >= maxNesting {
		return nil, nil, abortf(217, "Maximum stored procedure, function, trigger, or view nesting level exceeded (limit 32).")
	}
	in := &frame{s: s, vars: map[string]*localVar{}, proc: f.name, result: &localVar{t: f.value}}
	for i, a := range args {
		v, err := a.eval(e)
		if err != nil {
			return nil, nil, err
		}
		in.vars[strings.ToLower(f.params[i].name)] = &localVar{t: f.params[i].t, val: v}
	}
	ctx := e.ctx
	if ctx == nil {
		ctx = context.Background()
	}
	s.calls++
	db, rowcount := s.db, s.rowcount
	if f.db != nil { // system functions have no database
		s.db = f.db
	}
	defer func() {
		s.calls--
		s.db, s.rowcount = db, rowcount
	}()
	r := &runner{ctx: ctx, s: s, f: in, sink: functionSink{s.requestSink}, tryDepth: 1, callerDepth: s.calls * (maxNesting + 1)}
	err = r.runInFrame(in, func() error {
		if f.query != nil {
			c := s.newCompiler(in)
			q, err := f.bindQuery(s, c)
			if err == nil {
				rows, err = r.collect(c, q)
			}
			return err
		}
		if f.rows != nil {
			if err := r.declareTable(declareVar{name: f.variable, table: f.rows}); err != nil {
				return err
			}
		}
		if _, err := r.block(f.body); err != nil || f.rows == nil {
			return err
		}
		rows, err = r.rowsOf(f.variable)
		return err
	})
	return in.result.val, rows, err
}

// rowsOf reads a table variable.
func (r *runner) rowsOf(variable string) ([][]Value, error) {
	c := r.s.newCompiler(r.f)
	q, err := c.statementSQL(&selectStmt{body: &querySpec{items: []selectItem{{e: &starExpr{}}}, from: []tableRef{&namedTable{name: tableName{name: variable}}}}}, false)
	if err != nil {
		return nil, err
	}
	return r.collect(c, q)
}

// functionSink is a sink that discards the output of a function's body. The client still learns of
// an implicit transaction that the body begins.
type functionSink struct{ request Sink }

func (functionSink) Columns([]Column) error { return nil }
func (functionSink) Row([]Value) error      { return nil }
func (functionSink) Done(Done)              {}
func (functionSink) Message(Message)        {}
func (functionSink) ReturnStatus(int32)     {}
func (functionSink) ReturnValue(int, Param) {}

func (k functionSink) EnvChange(e EnvChange) {
	if k.request != nil {
		k.request.EnvChange(e)
	}
}
