package tsql

func (p *parser) indexColumns() (names []string, items []orderItem, err error) {
	if err = p.expectOp("("); err != nil {
		return nil, nil, err
	}
	for {
		id, err := p.ident()
		if err != nil {
			return nil, nil, err
		}
		it := orderItem{desc: p.acceptWords("DESC")}
		if !it.desc {
			p.acceptWords("ASC")
		}
		names, items = append(names, id), append(items, it)
		if !p.acceptOp(",") {
			return names, items, p.expectOp(")")
		}
	}
}

// clustering parses an optional CLUSTERED or NONCLUSTERED.
func (p *parser) clustering() string {
	if p.is("CLUSTERED") || p.is("NONCLUSTERED") {
		return p.advance().upper
	}
	return ""
}

func (p *parser) createIndex(at stmtPos) (stmt, error) {
	s := &createIndexStmt{stmtPos: at, unique: p.acceptWords("UNIQUE")}
	s.clustered = p.clustering() == "CLUSTERED"
	var err error
	if err = p.expectWord("INDEX"); err != nil {
		return nil, err
	}
	if s.name, s.table, err = p.nameOnTable(); err != nil {
		return nil, err
	}
	return s, p.indexBody(s)
}

// nameOnTable parses "name ON table".
func (p *parser) nameOnTable() (name string, table tableName, err error) {
	if name, err = p.ident(); err != nil {
		return name, table, err
	}
	if err = p.expectWord("ON"); err != nil {
		return name, table, err
	}
	table, err = p.tableName()
	return name, table, err
}

// inlineIndex parses an INDEX in a table's definition; col is the column whose definition it follows.
func (p *parser) inlineIndex(table *createTableStmt, col string) (err error) {
	s := &createIndexStmt{stmtPos: table.stmtPos}
	p.advance()
	if s.name, err = p.ident(); err != nil {
		return err
	}
	s.unique = p.acceptWords("UNIQUE")
	s.clustered = p.clustering() == "CLUSTERED"
	if p.is("COLUMNSTORE") {
		return errUnsupported("columnstore indexes").line(p.line())
	}
	if col != "" {
		s.names, s.cols = []string{col}, []orderItem{{}}
	}
	table.indexes = append(table.indexes, s)
	return p.indexBody(s)
}

// indexBody parses an index's columns, filter and options.
func (p *parser) indexBody(s *createIndexStmt) (err error) {
	if s.names == nil || p.isOp("(") {
		if s.names, s.cols, err = p.indexColumns(); err != nil {
			return err
		}
	}
	if p.acceptWords("INCLUDE") {
		if s.included, err = p.identList(); err != nil {
			return err
		}
	}
	if p.acceptWords("WHERE") {
		start := p.i
		if s.where, err = p.expression(); err != nil {
			return err
		}
		s.whereText = p.source(start)
	}
	if s.indexOptions, err = p.indexOptions(); err != nil {
		return err
	}
	if p.acceptWords("ON") {
		_, err = p.anyIdent()
	}
	return err
}

// alterIndex parses ALTER INDEX. Only DISABLE and REBUILD have an effect.
func (p *parser) alterIndex(at stmtPos) (stmt, error) {
	s := &alterIndexStmt{stmtPos: at}
	err := p.expectWord("INDEX")
	if err == nil && !p.acceptWords("ALL") {
		s.name, err = p.ident()
	}
	if err == nil {
		err = p.expectWord("ON")
	}
	if err == nil {
		s.table, err = p.tableName()
	}
	if s.disable = p.acceptWords("DISABLE"); err != nil || s.disable {
		return s, err
	}
	if p.acceptWords("REBUILD") && !p.is("PARTITION") {
		_, err = p.indexOptions()
		return s, err
	}
	p.skipStatement()
	return &nopStmt{at}, nil
}
