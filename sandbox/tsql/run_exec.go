package tsql

import (
	"errors"
	"strings"
)

// procArg is an argument of a procedure call, from EXEC or from an RPC.
type procArg struct {
	name   string // includes the leading @; empty for a positional argument
	t      typ
	val    Value
	output bool
	deflt  bool
	table  *table                     // a table variable of the caller
	rows   *Table                     // a table-valued parameter of an RPC
	set    func(v Value, t typ) error // stores an output value
}

// prepared is a statement prepared by sp_prepare.
type prepared struct {
	sql    string
	params []procParam
	call   *execStmt // set by sp_prepexecrpc
	bound  preparedSettings
}

// preparedSettings holds the session settings that must not change between preparing a statement
// and running it.
type preparedSettings struct {
	db                *database
	ansiNulls, quoted bool
}

func (s *Session) binding() preparedSettings {
	return preparedSettings{s.db, s.opts.on("ANSI_NULLS"), s.opts.on("QUOTED_IDENTIFIER")}
}

// handle returns the prepared statement that a call is about to run.
func (s *Session) handle(h int64) (*prepared, error) {
	switch p := s.handles[h]; {
	case p == nil:
		return nil, errNoHandle(h)
	case p.bound != s.binding():
		return nil, errf(586, "The prepared statement handle %d is not valid in this context.  Please verify that current database, user default schema, and ANSI_NULLS and QUOTED_IDENTIFIER set options are not changed since the handle is prepared.", h)
	default:
		return p, nil
	}
}

// exec runs EXEC.
func (r *runner) exec(x *execStmt) error {
	if x.text != nil {
		v, t, err := r.eval(x.text, false)
		if err != nil {
			return err
		}
		if !t.isString() && v != nil {
			return errSyntax("EXECUTE")
		}
		return r.endExec(r.dynamic(str(v), nil, nil))
	}
	name := x.proc
	if x.procV != "" {
		v := r.f.vars[x.procV]
		if v == nil {
			return abortf(137, `Must declare the scalar variable "%s".`, x.procV).class(15).state(2)
		}
		n, err := splitName(str(v.val))
		if err != nil {
			return err
		}
		name = n
	}
	args := make([]procArg, len(x.args))
	for i, a := range x.args {
		args[i] = procArg{name: a.name, output: a.output, deflt: a.deflt}
		if a.deflt {
			continue
		}
		if ref, ok := a.e.(*varExpr); ok && r.f.vars[ref.name] == nil {
			if t, _, err := r.s.lookup(r.f, tableName{name: ref.name}); err == nil && t != nil {
				args[i].table = t
				continue
			}
		}
		v, t, err := r.eval(a.e, false)
		if err != nil {
			return err
		}
		args[i].val, args[i].t = v, t
		if ref, ok := a.e.(*varExpr); ok && a.output && !strings.HasPrefix(ref.name, "@@") {
			args[i].set = func(v Value, t typ) error { return r.store(ref.name, "=", v, t) }
		}
	}
	r.calls++
	status, err := r.call(name, args)
	r.calls--
	if err == nil && x.result != "" {
		if err := r.store(x.result, "=", status, tInt); err != nil {
			return err
		}
	}
	return r.endExec(status, err)
}

// endExec ends an EXEC. Only the outermost call reports its return status.
func (r *runner) endExec(status int64, err error) error {
	if !r.inCall() && (err == nil || status != 0 && r.tryDepth == 0) {
		r.sink.ReturnStatus(int32(status))
	}
	if err == nil {
		r.done(Done{CurCmd: cmdExecute})
	}
	return err
}

// splitName parses the text of an object name.
func splitName(s string) (tableName, error) {
	toks, err := tokenize(s, true)
	if err != nil {
		return tableName{}, err
	}
	p := &parser{src: s, toks: toks}
	n, err := p.tableName()
	if err != nil || p.cur().kind != tokEOF {
		return tableName{}, errNoProcedure(s)
	}
	return n, nil
}

// call runs a procedure: a built-in one or one of the database.
func (r *runner) call(name tableName, args []procArg) (int64, error) {
	if err := r.s.checkReference(name); err != nil {
		return 0, err
	}
	if p, _ := r.findProc(name); p != nil {
		if err := r.s.awaitSchema(r.ctx, lockedObject{p.db, p.id}); err != nil {
			return 0, err
		}
	}
	if p, _ := r.findProc(name); p != nil { // the procedure may have changed during the wait
		return r.callProc(p, args)
	}
	if name.schema == "" || strings.EqualFold(name.schema, "sys") || strings.EqualFold(name.schema, "dbo") {
		if b, ok := r.s.eng.procs[strings.ToLower(name.name)]; ok {
			status, err := b(r, args)
			if status == 0 {
				status = int64(numberOf(err))
			}
			return status, err
		}
		p, err := r.s.eng.systemProc(name.name)
		if err != nil {
			return 0, err
		}
		if p != nil {
			return r.callProc(p, args)
		}
	}
	if unsupportedProcs[strings.ToLower(name.name)] {
		return 0, errUnsupported(name.name)
	}
	return 0, errNoProcedure(name.full())
}

func (r *runner) findProc(n tableName) (*proc, error) {
	d := r.s.homeOf(n)
	if d == nil {
		return nil, errNoProcedure(n.full())
	}
	p, _ := r.s.eng.cat.get(d, n.schema, n.name).(*proc)
	return p, nil
}

// runInFrame calls work in a new frame, for a procedure or a dynamic batch.
func (r *runner) runInFrame(f *frame, work func() error) error {
	if r.nested >= maxNesting {
		return abortf(217, "Maximum stored procedure, function, trigger, or view nesting level exceeded (limit 32).")
	}
	old, before := r.f, r.s.tran.count
	oldOpts, acting := r.s.opts, r.s.impersonations
	r.f = f
	r.nested++
	err := work()
	r.s.dropTemps(r.level())
	r.nested--
	r.f = old
	counts := (f.isProc || f.isDynamic) && !r.s.opts.on("IMPLICIT_TRANSACTIONS")
	restoreOptions(&r.s.opts, &oldOpts)
	r.s.impersonations = acting
	if errors.Is(err, errScopeEnd) {
		err = nil
	}
	if err == nil && counts && r.s.tran.count != before {
		mismatch := errf(266, "Transaction count after EXECUTE indicates a mismatching number of BEGIN and COMMIT statements. Previous count = %d, current count = %d.", before, r.s.tran.count).state(2)
		mismatch.raised = true // XACT_ABORT ignores this error
		return mismatch
	}
	return err
}

// restoreOptions restores the SET options, including the isolation level, at the end of
// a scope.
func restoreOptions(o, old *options) {
	*o = *old
}

// dynamic runs the text of EXEC('..') or sp_executesql; a USE lasts only until the text ends.
func (r *runner) dynamic(sql string, params []procParam, args []procArg) (int64, error) {
	db := r.s.db
	status, err := r.runDynamic(sql, params, args)
	if used := r.s.db; db != used {
		r.s.db = db
		r.sink.EnvChange(EnvChange{Kind: EnvDatabase, New: db.name, Old: used.name})
	}
	return status, err
}

// runDynamic runs dynamic SQL. Its status is the error number of its last statement.
func (r *runner) runDynamic(sql string, params []procParam, args []procArg) (status int64, err error) {
	f := &frame{s: r.s, vars: map[string]*localVar{}, isDynamic: true}
	if err := r.bindArgs("sp_executesql", f, params, args); err != nil {
		return 0, err
	}
	names := make([]string, len(params))
	for i, p := range params {
		names[i] = strings.ToLower(p.name)
	}
	if err := r.runInFrame(f, func() error { return r.batch(sql, names) }); err != nil {
		return 0, err
	}
	if f.failure == r.s.lastErr {
		status = int64(f.failure)
	}
	return status, r.outputs(f, params, args)
}

// callProc runs a stored procedure.
func (r *runner) callProc(p *proc, args []procArg) (int64, error) {
	f := &frame{s: r.s, vars: map[string]*localVar{}, proc: p.name, isProc: true}
	if err := r.bindArgs(p.name, f, p.params, args); err != nil {
		return 0, err
	}
	db := r.s.db
	if !strings.HasPrefix(p.name, "#") && p.db != nil { // system procedures have no database
		r.s.db = p.db
	}
	err := r.runInFrame(f, func() error {
		_, err := r.block(p.body)
		return err
	})
	r.s.db = db
	if err != nil {
		return 0, err
	}
	err = r.outputs(f, p.params, args)
	return f.status, err
}

// captureSink keeps the rows of INSERT ... EXEC and passes messages on.
type captureSink struct {
	Sink
	rows  [][]Value
	types []typ
}

func (c *captureSink) Columns(cols []Column) error {
	c.types = make([]typ, len(cols))
	for i, col := range cols {
		t, err := typeOf(col.Type)
		if err != nil {
			return err
		}
		c.types[i] = t
	}
	return nil
}

func (c *captureSink) Row(v []Value) error {
	c.rows = append(c.rows, append([]Value(nil), v...))
	return nil
}

func (c *captureSink) Done(Done)          {}
func (c *captureSink) ReturnStatus(int32) {}

// capture runs EXEC and keeps its rows.
func (r *runner) capture(x *execStmt) ([][]Value, []typ, error) {
	outer, done := r.sink, r.anyDone
	c := &captureSink{Sink: outer}
	r.sink = c
	err := r.exec(x)
	r.sink, r.anyDone = outer, done
	return c.rows, c.types, err
}
