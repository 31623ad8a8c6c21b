package tsql

// principal is the user that a session acts as. Any name is accepted as a user and a login.
type principal struct {
	name  string
	login bool // false for a database user
}

// asStmt is EXECUTE AS, SETUSER or REVERT.
type asStmt struct {
	stmtPos
	who  principal // the new principal; its name is empty for CALLER and when reverting
	back bool
	all  bool // revert all levels of impersonation, as SETUSER does
}

// executeAs parses the rest of EXECUTE AS.
func (p *parser) executeAs(at stmtPos) (stmt, error) {
	s := &asStmt{stmtPos: at}
	p.advance()
	switch {
	case p.word("CALLER"):
		return s, nil
	case p.word("LOGIN"):
		s.who.login = true
	case !p.word("USER"):
		return nil, p.unexpected()
	}
	if err := p.expectOp("="); err != nil {
		return nil, err
	}
	t := p.advance()
	if t.kind != tokString {
		p.i--
		return nil, p.unexpected()
	}
	s.who.name = t.text
	p.word("WITH", "NO", "REVERT")
	return s, nil
}

// setUser parses SETUSER ['name' [WITH NORESET]].
func (p *parser) setUser() stmt {
	s := &asStmt{stmtPos: p.at(), back: true, all: true}
	p.advance()
	if t := p.cur(); t.kind == tokString {
		p.advance()
		s.back, s.who.name = false, t.text
		p.word("WITH", "NORESET")
	}
	return s
}

func (r *runner) actAs(x *asStmt) {
	s := r.s
	switch {
	case x.all && x.back:
		s.acting = nil
	case x.back:
		s.acting = s.acting[:max(0, len(s.acting)-1)]
	case x.who.name != "":
		s.acting = append(s.acting, x.who)
	}
	r.doneWithoutCount(cmdNone)
}

// Impersonates reports whether the session runs as a principal other than its login.
func (s *Session) Impersonates() bool { return len(s.acting) > 0 || s.role != "" }

// user is the name of the database user that the session acts as.
func (s *Session) user() Value {
	if n := len(s.acting); n > 0 {
		return s.acting[n-1].name
	}
	if s.role != "" {
		return s.role
	}
	return "dbo"
}

// loginName is the name of the login that the session acts as.
func (s *Session) loginName() Value {
	for i := len(s.acting) - 1; i >= 0; i-- {
		if s.acting[i].login {
			return s.acting[i].name
		}
	}
	return s.login.User
}

// setAppRole is sp_setapprole. Without a cookie the role lasts until the session ends.
func setAppRole(r *runner, args []procArg) (int64, error) {
	r.s.role = str(arrangeArgs(args, 4, "@rolename", "@password", "@encrypt", "@fCreateCookie")[0].val)
	return 0, nil
}

func userFuncs(m map[string]scalarFunc, text func(t typ, get func(s *Session) Value) scalarFunc) {
	m["USER_NAME"] = text(tSysName, (*Session).user)
	m["SUSER_SNAME"], m["SUSER_NAME"] = text(tSysName, (*Session).loginName), text(tSysName, (*Session).loginName)
	m["ORIGINAL_LOGIN"] = text(tSysName, func(s *Session) Value { return s.login.User })
}
