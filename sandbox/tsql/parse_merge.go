package tsql

type (
	mergeStmt struct {
		stmtPos
		ctes    []cte
		top     *topClause
		target  tableName
		alias   string
		source  tableRef
		on      expr
		clauses []mergeClause
		output  *outputClause
	}
	// mergeClause is a WHEN clause and its action.
	mergeClause struct {
		rows     mergeRows
		cond     expr
		verb     string // INSERT, UPDATE, DELETE
		sets     []setClause
		cols     []string
		values   []expr // nil elements for DEFAULT
		defaults bool
	}
	mergeRows uint8
)

const (
	rowsMatched     mergeRows = iota
	rowsNotInTarget           // NOT MATCHED [BY TARGET]
	rowsNotInSource
)

func (p *parser) merge(ctes []cte) (stmt, error) {
	s := &mergeStmt{stmtPos: p.at(), ctes: ctes}
	p.advance()
	var err error
	if s.top, s.target, err = p.dmlTarget("INTO"); err != nil {
		return nil, err
	}
	if !p.is("USING") {
		if s.alias, err = p.alias(false); err != nil {
			return nil, err
		}
	}
	if err = p.expectWord("USING"); err != nil {
		return nil, err
	}
	if s.source, err = p.joinedTable(); err != nil {
		return nil, err
	}
	if err = p.expectWord("ON"); err != nil {
		return nil, err
	}
	if s.on, err = p.expression(); err != nil {
		return nil, err
	}
	for p.acceptWords("WHEN") {
		c, err := p.mergeClause()
		if err != nil {
			return nil, err
		}
		s.clauses = append(s.clauses, c)
	}
	if s.output, err = p.output(); err != nil {
		return nil, err
	}
	if err = p.optionClause(); err != nil {
		return nil, err
	}
	if !p.isOp(";") {
		return nil, abortf(10713, "A MERGE statement must be terminated by a semi-colon (;).").class(15).line(s.line)
	}
	return s, nil
}

func (p *parser) mergeClause() (c mergeClause, err error) {
	if p.acceptWords("NOT") {
		c.rows = rowsNotInTarget
	}
	if err = p.expectWord("MATCHED"); err != nil {
		return c, err
	}
	if c.rows == rowsNotInTarget && p.acceptWords("BY") && !p.acceptWords("TARGET") {
		c.rows = rowsNotInSource
		if err = p.expectWord("SOURCE"); err != nil {
			return c, err
		}
	}
	if p.acceptWords("AND") {
		if c.cond, err = p.expression(); err != nil {
			return c, err
		}
	}
	if err = p.expectWord("THEN"); err != nil {
		return c, err
	}
	c.verb = p.cur().upper
	switch {
	case c.rows == rowsNotInTarget && c.verb == "INSERT":
		err = p.mergeInsert(&c)
		return c, err
	case c.rows != rowsNotInTarget && c.verb == "DELETE":
		p.advance()
		return c, nil
	case c.rows != rowsNotInTarget && c.verb == "UPDATE":
		p.advance()
		if err = p.expectWord("SET"); err != nil {
			return c, err
		}
		c.sets, err = commaList(p, p.setClause)
		return c, err
	}
	return c, p.unexpected()
}

func (p *parser) mergeInsert(c *mergeClause) (err error) {
	p.advance()
	if p.isOp("(") {
		if c.cols, err = p.insertColumns(); err != nil {
			return err
		}
	}
	if p.acceptWords("DEFAULT", "VALUES") {
		c.defaults = true
		return nil
	}
	if err = p.expectWord("VALUES"); err != nil {
		return err
	}
	if err = p.expectOp("("); err != nil {
		return err
	}
	c.values, err = commaList(p, func() (expr, error) {
		if p.acceptWords("DEFAULT") {
			return nil, nil
		}
		return p.expression()
	})
	if err != nil {
		return err
	}
	return p.expectOp(")")
}
