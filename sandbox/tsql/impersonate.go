package tsql

// principal is the user that a session acts as. Any name is accepted as a user and a login.
type principal struct {
	name  string
	login bool // false for a database user
}

// impersonationStmt is EXECUTE AS, SETUSER or REVERT.
type impersonationStmt struct {
	stmtPos
	who    principal // the new principal; its name is empty for CALLER and when reverting
	revert bool
	all    bool // revert all levels of impersonation, as SETUSER does
}

// executeAs parses the rest of EXECUTE AS.
func (p *parser) executeAs(at stmtPos) (stmt, error) {
	s := &impersonationStmt{stmtPos: at}
	p.advance()
	switch {
	case p.acceptWords("CALLER"):
		return s, nil
	case p.acceptWords("LOGIN"):
		s.who.login = true
	case !p.acceptWords("USER"):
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
	p.acceptWords("WITH", "NO", "REVERT")
	return s, nil
}

// setUser parses SETUSER ['name' [WITH NORESET]].
func (p *parser) setUser() stmt {
	s := &impersonationStmt{stmtPos: p.at(), revert: true, all: true}
	p.advance()
	if t := p.cur(); t.kind == tokString {
		p.advance()
		s.revert, s.who.name = false, t.text
		p.acceptWords("WITH", "NORESET")
	}
	return s
}

func (r *runner) actAs(x *impersonationStmt) {
	s := r.s
	switch {
	case x.all && x.revert:
		s.impersonations = nil
	case x.revert:
		s.impersonations = s.impersonations[:max(0, len(s.impersonations)-1)]
	case x.who.name != "":
		s.impersonations = append(s.impersonations, x.who)
	}
	r.doneWithoutCount(cmdNone)
}

// Impersonates reports whether the session runs as a principal other than its login.
func (s *Session) Impersonates() bool { return len(s.impersonations) > 0 || s.role != "" }

// user is the name of the database user that the session acts as.
func (s *Session) user() Value {
	if n := len(s.impersonations); n > 0 {
		return s.impersonations[n-1].name
	}
	if s.role != "" {
		return s.role
	}
	return "dbo"
}

// loginName is the name of the login that the session acts as.
func (s *Session) loginName() Value {
	for i := len(s.impersonations) - 1; i >= 0; i-- {
		if s.impersonations[i].login {
			return s.impersonations[i].name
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
