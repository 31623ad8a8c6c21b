package tsql

import "strings"

// dbccStmt is DBCC command (arguments).
type dbccStmt struct {
	stmtPos
	cmd  string
	args []expr
}

func (p *parser) dbcc(at stmtPos) (stmt, error) {
	p.advance()
	s := &dbccStmt{stmtPos: at, cmd: strings.ToUpper(p.advance().text)}
	if p.isOp("(") && s.takesArguments() {
		p.advance()
		var err error
		if s.args, err = p.arguments(); err != nil {
			return nil, err
		}
	} else if p.isOp("(") {
		if err := p.skipParens(); err != nil {
			return nil, err
		}
	}
	if p.is("WITH") {
		for p.advance(); p.cur().kind == tokIdent && !reserved[p.cur().upper] || p.isOp(","); {
			p.advance()
		}
	}
	return s, nil
}

func (s *dbccStmt) takesArguments() bool { return s.cmd == "CHECKIDENT" || s.cmd == "INPUTBUFFER" }

// runDBCC runs the DBCC commands that report or change something in this engine. The others succeed
// without findings.
func (r *runner) runDBCC(x *dbccStmt) error {
	var err error
	switch x.cmd {
	case "USEROPTIONS":
		err = r.userOptions()
	case "CHECKIDENT":
		err = r.checkIdentity(x)
	case "INPUTBUFFER":
		err = r.inputBuffer(x)
	case "SQLPERF":
		var rows [][]Value
		for _, d := range r.s.eng.cat.databases() {
			rows = append(rows, []Value{d.name, 8.0, 1.0, int64(0)})
		}
		err = r.result([]sourceColumn{{name: "Database Name", t: tSysName}, {name: "Log Size (MB)", t: tReal}, {name: "Log Space Used (%)", t: tReal}, {name: "Status", t: tInt}}, rows)
	case "OPENTRAN":
		defer r.doneWithoutCount(cmdNone)
		r.openTransaction()
	default:
		defer r.doneWithoutCount(cmdNone)
	}
	if err == nil {
		r.message(errf(2528, "DBCC execution completed. If DBCC printed error messages, contact your system administrator.").class(0))
	}
	return err
}

// checkIdentity is DBCC CHECKIDENT (table [, NORESEED | RESEED [, value]]).
func (r *runner) checkIdentity(x *dbccStmt) error {
	if len(x.args) == 0 {
		return errSyntax(")")
	}
	var name string
	if col, ok := x.args[0].(*colExpr); ok { // a name without quotes
		name = strings.Join(col.parts, ".")
	} else {
		v, _, err := r.eval(x.args[0], false)
		if err != nil {
			return err
		}
		name = str(v)
	}
	n, err := splitName(name)
	if err != nil {
		return err
	}
	t, _, err := r.s.lookup(r.f, n)
	switch {
	case err != nil:
		return err
	case t == nil:
		return errf(2501, "Cannot find a table or object with the name \"%s\". Check the system catalog.", name).state(45)
	case t.identity == nil:
		return errf(7997, "'%s' does not contain an identity column.", name)
	}
	was := "NULL"
	last, used := t.identity.current()
	if used {
		was = itoa(last)
	}
	if len(x.args) < 3 {
		max, err := r.largestIdentity(t)
		if err != nil {
			return err
		}
		if word, ok := x.args[len(x.args)-1].(*colExpr); max != "NULL" && !(len(x.args) == 2 && ok && strings.EqualFold(word.parts[0], "NORESEED")) {
			if v, err := convert(max, tVarCharMax, tBigInt, convOpts{}); err == nil {
				t.identity.recordExplicit(num(v))
			}
		}
		r.message(errf(7998, "Checking identity information: current identity value '%s', current column value '%s'.", was, max).class(0))
		r.doneWithoutCount(cmdNone)
		return nil
	}
	v, vt, err := r.eval(x.args[2], false)
	if err != nil {
		return err
	}
	if v, err = convert(v, vt, tBigInt, convOpts{}); err != nil {
		return err
	}
	t.identity.reseed(num(v))
	r.message(errf(7998, "Checking identity information: current identity value '%s'.", was).class(0))
	r.doneWithoutCount(cmdNone)
	return nil
}

func (r *runner) largestIdentity(t *table) (string, error) {
	st, err := r.s.open()
	if err != nil {
		return "", err
	}
	row, err := st.firstRow(r.ctx, "SELECT CAST(max("+t.cols[t.identityCol()].sql+") AS TEXT) FROM "+t.store)
	if err != nil || len(row) == 0 || row[0] == nil {
		return "NULL", err
	}
	return row[0].(string), nil //nolint:forcetypeassert // the query returns text
}

// reseed implements DBCC CHECKIDENT with RESEED. The next identity value is n plus the increment,
// or n itself if no value has been generated yet.
func (i *identity) reseed(n int64) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if !i.used {
		n -= i.inc
	}
	i.used, i.last = true, n
}

// inputBuffer is DBCC INPUTBUFFER (session).
func (r *runner) inputBuffer(x *dbccStmt) error {
	if len(x.args) == 0 {
		return errSyntax(")")
	}
	v, _, err := r.eval(x.args[0], false)
	if err != nil {
		return err
	}
	info, ok := r.s.eng.sessionInfo(num(v))
	if !ok {
		return errf(7955, "Invalid SPID %d specified.", num(v))
	}
	return r.result(colList("EventType:n Parameters:s EventInfo:m"), [][]Value{{"Language Event", int64(0), info.Text}})
}

// kill runs KILL through Options.Kill, because the server owns the connection.
func (r *runner) kill(x *killStmt) error {
	v, _, err := r.eval(x.e, false)
	if err != nil {
		return err
	}
	id, ok := toInt(v)
	switch info, known := r.s.eng.sessionInfo(id); {
	case !ok:
		return errf(6101, "Session ID is not valid.")
	case info.ID == r.s.spid && known:
		return errf(6104, "Cannot use KILL to kill your own process.")
	case !known || r.s.eng.opts.Kill == nil:
		return errf(6106, "Process ID %d is not an active process ID.", id).state(2)
	}
	r.s.eng.opts.Kill(int(id))
	r.doneWithoutCount(cmdNone)
	return nil
}

// sessionInfo looks up a session by its ID.
func (e *Engine) sessionInfo(id int64) (SessionInfo, bool) {
	for _, i := range e.sessionInfos() {
		if int64(i.ID) == id {
			return i, true
		}
	}
	return SessionInfo{}, false
}

// openTransaction runs DBCC OPENTRAN. It reports the first listed session with an
// open transaction in the current database as the oldest.
func (r *runner) openTransaction() {
	for _, i := range r.s.eng.sessionInfos() {
		if i.OpenTransactions > 0 && i.Database == r.s.db.name {
			r.message(errf(7969, "Transaction information for database '%s'. Oldest active transaction: SPID (server process ID): %d", i.Database, i.ID).class(0))
			return
		}
	}
	r.message(errf(7969, "No active open transactions.").class(0))
}
