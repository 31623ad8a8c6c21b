package tsql

import (
	"slices"
	"strings"
	"time"
)

// account is a user-created server login, database user or database role. Permissions are not
// enforced: every login may do everything.
type account struct {
	name        string
	id          int64
	role        bool
	members     []string
	created     time.Time
	credentials // logins only
}

// principalStmt is CREATE, ALTER or DROP of a LOGIN, USER or ROLE.
type principalStmt struct {
	stmtPos
	verb, kind, name string
	exists           bool
	renamed          string
	member           string // the member that ALTER ROLE adds or drops
	add              bool
	login            loginOptions
}

// principalStatement parses a principalStmt, after the keyword CREATE, ALTER or DROP.
func (p *parser) principalStatement(at stmtPos, verb string) (stmt, error) {
	s := &principalStmt{stmtPos: at, verb: verb, kind: p.advance().upper}
	if s.kind == "SERVER" {
		if err := p.expectWord("ROLE"); err != nil {
			return nil, err
		}
		s.kind = "SERVER ROLE"
	}
	s.exists = p.acceptWords("IF", "EXISTS")
	var err error
	if s.name, err = p.ident(); err != nil {
		return nil, err
	}
	switch {
	case verb == "ALTER" && (p.is("ADD", "MEMBER") || p.is("DROP", "MEMBER")):
		s.add = p.advance().upper == "ADD"
		p.advance()
		s.member, err = p.ident()
		return s, err
	case verb == "ALTER" && p.is("WITH", "NAME"):
		p.i += 3
		s.renamed, err = p.ident()
		return s, err
	case verb != "DROP" && s.kind == "LOGIN":
		from := p.i
		p.skipOptions()
		s.login, err = parseLoginOptions(p.toks[from:p.i])
		return s, err
	case verb != "DROP":
		p.skipOptions()
	}
	return s, nil
}

// skipOptions skips a principal's options, up to the next statement.
func (p *parser) skipOptions() {
	for t := p.cur(); t.kind != tokEOF && !p.isOp(";"); t = p.cur() {
		if t.kind == tokIdent && t.upper != "WITH" && t.upper != "FOR" && t.upper != "FROM" && t.upper != "AUTHORIZATION" && reserved[t.upper] && p.toks[p.i-1].text != "=" {
			return
		}
		p.advance()
	}
}

func findAccount(list []*account, name string) int {
	return slices.IndexFunc(list, func(a *account) bool { return strings.EqualFold(a.name, name) })
}

var (
	fixedRoles       = []string{"public", "db_owner", "db_datareader", "db_datawriter", "db_ddladmin", "db_accessadmin", "db_securityadmin", "db_backupoperator", "db_denydatareader", "db_denydatawriter"}
	fixedRoleIDs     = []int64{16384, 16390, 16391, 16387, 16385, 16386, 16389, 16392, 16393} // IDs of fixedRoles, except public
	fixedServerRoles = []string{"public", "sysadmin", "serveradmin", "securityadmin", "setupadmin", "processadmin", "diskadmin", "dbcreator", "bulkadmin"}
)

func (r *runner) principal(x *principalStmt) error {
	c := r.s.eng.cat
	if db := x.login.database; db != "" && c.db(db) == nil {
		return errf(15010, systemMessages[15010], db)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	list, fixed := &r.s.db.accounts, fixedRoles
	if x.kind == "LOGIN" || x.kind == "SERVER ROLE" {
		list, fixed = &c.logins, fixedServerRoles
	}
	at := findAccount(*list, x.name)
	known := at >= 0 || slices.Contains(fixed, strings.ToLower(x.name)) || strings.EqualFold(x.name, r.s.login.User) || strings.EqualFold(x.name, "dbo")
	configured := x.kind == "LOGIN" && slices.ContainsFunc(r.s.eng.opts.Logins, func(name string) bool { return strings.EqualFold(name, x.name) })
	known = known || configured
	absent := func(what, kind, name string) error {
		return errf(15151, "Cannot %s the %s '%s', because it does not exist or you do not have permission.", what, kind, name)
	}
	switch {
	case x.verb == "CREATE" && known && x.kind == "LOGIN":
		return errf(15025, "The server principal '%s' already exists.", x.name)
	case x.verb == "CREATE" && known:
		return errf(15023, "User, group, or role '%s' already exists in the current database.", x.name)
	case configured:
		return errUnsupported("changing a login that it was started with")
	case x.verb == "CREATE" && x.kind == "LOGIN" && x.login.password == nil:
		return errUnsupported("logins without PASSWORD")
	case x.verb == "CREATE":
		c.nextID++
		*list = append(*list, &account{name: x.name, id: c.nextID, role: strings.HasSuffix(x.kind, "ROLE"), created: time.Now().UTC()})
		(*list)[len(*list)-1].apply(x.login)
	case x.verb == "DROP" && at < 0:
		if x.exists {
			return nil
		}
		return absent("drop", strings.ToLower(x.kind), x.name)
	case x.verb == "DROP":
		*list = slices.Delete(*list, at, at+1)
		for _, a := range *list {
			a.members = slices.DeleteFunc(a.members, func(m string) bool { return strings.EqualFold(m, x.name) })
		}
	case !known:
		return absent("alter", strings.ToLower(x.kind), x.name)
	case x.renamed != "" && at >= 0:
		(*list)[at].name = x.renamed
	case x.kind == "LOGIN" && at >= 0:
		(*list)[at].apply(x.login)
	case x.member != "":
		if findAccount(*list, x.member) < 0 && !strings.EqualFold(x.member, r.s.login.User) {
			return absent("add", "principal", x.member)
		}
		if at < 0 { // a fixed role gets an entry when its first member is added
			*list = append(*list, &account{name: strings.ToLower(x.name), role: true})
			at = len(*list) - 1
		}
		role := (*list)[at]
		role.members = slices.DeleteFunc(role.members, func(m string) bool { return strings.EqualFold(m, x.member) })
		if x.add {
			role.members = append(role.members, x.member)
		}
	}
	return nil
}

// accountRows adds a list of accounts to the rows of a view of principals.
func (s *Session) accountRows(list []*account, kind string) (rows [][]Value) {
	for _, a := range list {
		if a.id == 0 {
			continue // a fixed role, which the view has already
		}
		code, desc := "S", "SQL_"+kind
		if a.role {
			code, desc = "R", map[string]string{"USER": "DATABASE_ROLE", "LOGIN": "SERVER_ROLE"}[kind]
		}
		rows = append(rows, []Value{a.name, a.id, code, desc, a.created, a.created, "master", "dbo", []byte{byte(a.id >> 8), byte(a.id)}, false, false, "us_english"})
	}
	return rows
}

// memberRows returns a (role ID, member ID) row for each role membership.
func (s *Session) memberRows(list []*account, principals [][]Value) (rows [][]Value) {
	id := func(name string) Value {
		for _, row := range principals {
			if strings.EqualFold(str(row[0]), name) {
				return row[1]
			}
		}
		return nil
	}
	for _, a := range list {
		for _, m := range a.members {
			rows = append(rows, []Value{id(a.name), id(m)})
		}
	}
	return rows
}
