package tsql

import (
	"strings"
)

// function is a user-defined function. It returns a value, the rows of a query, or
// the rows that its body puts into a table variable.
type function struct {
	id     int64
	db     *database
	schema string
	name   string
	params []procParam
	returnsClause
	body []stmt
	text string
	module
}

// returnsClause is a function's RETURNS clause.
type returnsClause struct {
	value    typ
	query    *selectStmt      // RETURN (SELECT ...)
	variable string           // name of the table variable that the body fills
	rows     *createTableStmt // the definition of the table variable
}

func (f *function) kind() (code, desc string) {
	switch {
	case f.query != nil:
		return "IF", "SQL_INLINE_TABLE_VALUED_FUNCTION"
	case f.rows != nil:
		return "TF", "SQL_TABLE_VALUED_FUNCTION"
	}
	return "FN", "SQL_SCALAR_FUNCTION"
}

type createFunctionStmt struct {
	stmtPos
	name         tableName
	params       []procParam
	returns      returnsClause
	body         []stmt
	text         string
	alter, orNew bool
	hidden       bool
}

// createFunction parses CREATE FUNCTION, which is the whole batch.
func (p *parser) createFunction(at stmtPos, start int, alter, orNew bool) (stmt, error) {
	s := &createFunctionStmt{stmtPos: at, alter: alter, orNew: orNew}
	var err error
	if s.name, err = p.tableName(); err != nil {
		return nil, err
	}
	outer := p.vars
	p.vars = map[string]bool{}
	defer func() { p.vars = outer }()
	if err = p.expectOp("("); err != nil {
		return nil, err
	}
	if s.params, err = p.params(); err != nil {
		return nil, err
	}
	if err = p.expectOp(")"); err != nil {
		return nil, err
	}
	if err = p.returns(s); err != nil {
		return nil, err
	}
	s.text = p.source(start)
	return s, nil
}

func (p *parser) returns(s *createFunctionStmt) (err error) {
	if err = p.expectWord("RETURNS"); err != nil {
		return err
	}
	inline := false
	switch t := p.cur(); {
	case p.acceptWords("TABLE"):
		inline = true
	case t.kind == tokVar:
		s.returns.variable = strings.ToLower(p.advance().text)
		p.vars[s.returns.variable] = true
		p.noteTable(s.returns.variable)
		if err = p.expectWord("TABLE"); err != nil {
			return err
		}
		s.returns.rows = &createTableStmt{stmtPos: s.stmtPos, name: tableName{name: s.returns.variable}}
		if err = p.tableBody(s.returns.rows); err != nil {
			return err
		}
	default:
		if s.returns.value, err = p.dataType(1); err != nil {
			return err
		}
	}
	if s.hidden, err = p.moduleOptions(); err != nil {
		return err
	}
	p.acceptWords("AS")
	if !inline {
		s.body, err = p.statements(func() bool { return false })
		return err
	}
	if err = p.expectWord("RETURN"); err != nil {
		return err
	}
	if p.isOp("(") && p.startsSelect(1) && !p.opensUnion() {
		s.returns.query, err = p.subquery()
		return err
	}
	s.returns.query, err = p.selectStatement()
	return err
}

// opensUnion reports that the current parenthesis encloses only the first part of a query.
func (p *parser) opensUnion() bool { return p.peek(1).kind != tokIdent && p.opensQuery() }

func (r *runner) createFunction(x *createFunctionStmt) error {
	if err := r.checkDefinable(x.name, x.alter, x.orNew, func(o any) bool { _, ok := o.(*function); return ok }); err != nil {
		return err
	}
	d := r.s.database(x.name.db)
	f := &function{
		id: r.s.eng.cat.newID(), db: d, schema: orDBO(x.name.schema), name: x.name.name,
		params: x.params, returnsClause: x.returns, body: x.body, text: x.text, module: newModule(x.hidden),
	}
	if old, ok := r.s.eng.cat.get(d, f.schema, f.name).(*function); ok { // ALTER of an existing function
		f.id, f.dates = old.id, old.dates
	}
	return r.s.write(r.ctx, true, func(*store) error {
		r.s.onRollback(r.s.eng.cat.put(d, f.schema, f.name, f))
		return nil
	})
}

// nameOf builds a tableName from the parts of a multi-part name.
func nameOf(parts []string) (n tableName) {
	for i, part := range parts {
		switch len(parts) - i {
		case 1:
			n.name = part
		case 2:
			n.schema = part
		case 3:
			n.db = part
		}
	}
	return n
}

// function finds a user-defined function by its schema-qualified name; nil if there is none.
func (s *Session) function(n tableName) *function {
	d := s.database(n.db)
	if d == nil || n.name == "" {
		return nil
	}
	if f, ok := s.eng.cat.get(d, n.schema, n.name).(*function); ok || n.db == "" {
		return f
	}
	l, err := s.eng.library()
	if err != nil {
		return nil
	}
	return l.funcs[strings.ToLower(n.name)]
}

// synonym is another name for a table or view.
type synonym struct {
	id           int64
	db           *database
	schema, name string
	base         tableName
	dates
}

type createSynonymStmt struct {
	stmtPos
	name, base tableName
}

func (p *parser) createSynonym(at stmtPos) (stmt, error) {
	s := &createSynonymStmt{stmtPos: at}
	var err error
	if s.name, err = p.tableName(); err != nil {
		return nil, err
	}
	if err = p.expectWord("FOR"); err != nil {
		return nil, err
	}
	s.base, err = p.tableName()
	s.base.line = 0
	return s, err
}

func (r *runner) createSynonym(x *createSynonymStmt) error {
	if err := r.checkNewName(x.name); err != nil {
		return err
	}
	d := r.s.database(x.name.db)
	y := &synonym{id: r.s.eng.cat.newID(), db: d, schema: orDBO(x.name.schema), name: x.name.name, base: x.base, dates: newDates()}
	return r.s.write(r.ctx, true, func(*store) error {
		r.s.onRollback(r.s.eng.cat.put(d, y.schema, y.name, y))
		return nil
	})
}

func synonymRows(s *Session) (rows [][]Value) {
	s.eachVisible(func(o any) {
		if y, ok := o.(*synonym); ok {
			rows = append(rows, []Value{y.name, y.id, "[" + strings.ReplaceAll(y.base.full(), ".", "].[") + "]", s.schemaID(y.db, y.schema), "SN", "SYNONYM", y.created, y.modified})
		}
	})
	return rows
}
