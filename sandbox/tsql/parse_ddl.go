package tsql

import (
	"strings"
)

// ddl parses CREATE, ALTER, DROP and TRUNCATE.
func (p *parser) ddl(t *token) (stmt, error) {
	at := p.at()
	start := p.i
	p.advance()
	switch t.upper {
	case "TRUNCATE":
		if err := p.expectWord("TABLE"); err != nil {
			return nil, err
		}
		n, err := p.tableName()
		return &truncateStmt{at, n}, err
	case "DROP":
		return p.drop(at)
	}
	alter := t.upper == "ALTER"
	orNew := !alter && p.acceptWords("OR", "ALTER")
	switch {
	case p.acceptWords("TABLE"):
		if alter {
			return p.alterTable(at)
		}
		s := &createTableStmt{stmtPos: at}
		var err error
		if s.name, err = p.tableName(); err != nil {
			return nil, err
		}
		return s, p.tableBody(s)
	case p.acceptWords("VIEW"):
		return p.createView(at, start, alter, orNew)
	case p.acceptWords("PROC"), p.acceptWords("PROCEDURE"):
		return p.createProc(at, start, alter, orNew)
	case p.acceptWords("FUNCTION"):
		return p.createFunction(at, start, alter, orNew)
	case p.acceptWords("TRIGGER"):
		return p.createTrigger(at, start, alter, orNew)
	case p.acceptWords("SEQUENCE"):
		return p.createSequence(at, alter)
	case !alter && p.acceptWords("SYNONYM"):
		return p.createSynonym(at)
	case p.acceptWords("DATABASE"):
		if alter {
			return p.alterDatabase(at)
		}
		name, err := p.ident()
		if err == nil && p.acceptWords("COLLATE") {
			_, err = p.ident()
		}
		return &createDatabaseStmt{at, name}, err
	case !alter && p.acceptWords("TYPE"):
		return p.createType(at)
	case p.acceptWords("SCHEMA"):
		if alter {
			return p.alterSchema(at)
		}
		name, err := p.ident()
		if err == nil && p.acceptWords("AUTHORIZATION") {
			_, err = p.ident()
		}
		return &createSchemaStmt{at, name}, err
	case p.is("UNIQUE"), p.is("INDEX"), p.is("CLUSTERED"), p.is("NONCLUSTERED"):
		if alter {
			return p.alterIndex(at)
		}
		return p.createIndex(at)
	case p.is("LOGIN"), p.is("USER"), p.is("ROLE"), p.is("SERVER", "ROLE"):
		return p.principalStatement(at, t.upper)
	case !alter && p.acceptWords("STATISTICS"):
		return p.createStatistics(at)
	case p.is("AUTHORIZATION"):
		p.skipStatement()
		return &nopStmt{at}, nil
	}
	if p.cur().kind == tokIdent && !p.is("SELECT") {
		return nil, errUnsupported(t.upper + " " + p.cur().upper).line(at.line)
	}
	return nil, p.unexpected()
}

// skipStatement steps over the rest of a statement that has no effect here.
func (p *parser) skipStatement() {
	for p.cur().kind != tokEOF && !p.isOp(";") {
		p.advance()
	}
}

func (p *parser) createView(at stmtPos, start int, alter, orNew bool) (stmt, error) {
	s := &createViewStmt{stmtPos: at, alter: alter, orNew: orNew}
	var err error
	if s.name, err = p.tableName(); err != nil {
		return nil, err
	}
	if p.isOp("(") {
		if s.cols, err = p.identList(); err != nil {
			return nil, err
		}
	}
	if s.hidden, err = p.moduleOptions(); err != nil {
		return nil, err
	}
	if err = p.expectWord("AS"); err != nil {
		return nil, err
	}
	if s.sel, err = p.selectStatement(); err != nil {
		return nil, err
	}
	p.acceptWords("WITH", "CHECK", "OPTION")
	s.text = p.source(start)
	return s, nil
}

// moduleOptions steps over WITH and the options of a module, EXECUTE AS among them,
// and reports whether one is ENCRYPTION.
func (p *parser) moduleOptions() (hidden bool, err error) {
	if !p.acceptWords("WITH") {
		return false, nil
	}
	for {
		first := p.cur()
		if first.kind != tokIdent || first.upper == "AS" {
			return false, p.unexpected()
		}
		p.advance()
		switch first.upper {
		case "ENCRYPTION":
			hidden = true
		case "EXEC", "EXECUTE":
			if err := p.expectWord("AS"); err != nil {
				return false, err
			}
			p.advance() // CALLER, SELF, OWNER or a name
		default:
			for p.cur().kind == tokIdent && !p.is("AS") && !p.is("BEGIN") && !p.is("RETURN") || p.isOp("=") { // options such as RETURNS NULL ON NULL INPUT, INLINE = ON
				p.advance()
			}
		}
		if !p.acceptOp(",") {
			return hidden, nil
		}
	}
}

// createProc parses CREATE PROCEDURE; the body goes to the end of the batch.
func (p *parser) createProc(at stmtPos, start int, alter, orNew bool) (stmt, error) {
	s := &createProcStmt{stmtPos: at, alter: alter, orNew: orNew}
	var err error
	if s.name, err = p.tableName(); err != nil {
		return nil, err
	}
	outer := p.vars
	p.vars = map[string]bool{}
	defer func() { p.vars = outer }()
	paren := p.acceptOp("(")
	if s.params, err = p.params(); err != nil {
		return nil, err
	}
	if paren {
		if err = p.expectOp(")"); err != nil {
			return nil, err
		}
	}
	if s.hidden, err = p.moduleOptions(); err != nil {
		return nil, err
	}
	p.acceptWords("FOR", "REPLICATION")
	if err = p.expectWord("AS"); err != nil {
		return nil, err
	}
	if s.body, err = p.statements(func() bool { return false }); err != nil {
		return nil, err
	}
	s.text = p.source(start)
	return s, nil
}

// params parses the parameters of a procedure or function, of which there may be
// none.
func (p *parser) params() (list []procParam, err error) {
	for p.cur().kind == tokVar {
		prm, err := p.param(p.advance().text)
		if err != nil {
			return nil, err
		}
		p.vars[strings.ToLower(prm.name)] = true
		list = append(list, prm)
		if !p.acceptOp(",") {
			break
		}
	}
	return list, nil
}

func (p *parser) drop(at stmtPos) (stmt, error) {
	if p.is("LOGIN") || p.is("USER") || p.is("ROLE") || p.is("SERVER", "ROLE") {
		return p.principalStatement(at, "DROP")
	}
	s := &dropStmt{stmtPos: at}
	switch w := p.advance().upper; w {
	case "TABLE", "VIEW", "PROCEDURE", "TRIGGER", "INDEX", "DATABASE", "SCHEMA":
		s.what = w
	case "PROC":
		s.what = "PROCEDURE"
	case "STATISTICS":
		p.skipStatement()
		return &nopStmt{at}, nil
	case "FUNCTION", "TYPE", "SEQUENCE", "SYNONYM":
		s.what = w
	default:
		p.i--
		return nil, p.unexpected()
	}
	s.exists = p.acceptWords("IF", "EXISTS")
	for {
		n, err := p.tableName()
		if err != nil {
			return nil, err
		}
		if s.what == "INDEX" && p.acceptWords("ON") {
			t, err := p.tableName()
			if err != nil {
				return nil, err
			}
			s.on = append(s.on, t)
		} else if s.what == "INDEX" {
			s.on = append(s.on, tableName{db: n.server, schema: n.db, name: n.schema})
		}
		s.names = append(s.names, n)
		if !p.acceptOp(",") {
			return s, nil
		}
	}
}
