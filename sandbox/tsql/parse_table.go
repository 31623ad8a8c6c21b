package tsql

import "strings"

import (
	"math/big"
	"strconv"
)

func (p *parser) tableBody(s *createTableStmt) error {
	if err := p.expectOp("("); err != nil {
		return err
	}
	for {
		if p.isOp(")") && len(s.cols) > 0 {
			break
		}
		if p.startsConstraint() {
			c, err := p.constraint("")
			if err != nil {
				return err
			}
			s.constraints = append(s.constraints, c)
		} else if p.is("INDEX") {
			if err := p.inlineIndex(s, ""); err != nil {
				return err
			}
		} else {
			c, err := p.columnDef()
			if err != nil {
				return err
			}
			s.cols = append(s.cols, c)
			if p.is("INDEX") {
				if err := p.inlineIndex(s, c.name); err != nil {
					return err
				}
			}
		}
		if !p.acceptOp(",") {
			break
		}
	}
	if err := p.expectOp(")"); err != nil {
		return err
	}
	// Skip ON filegroup, TEXTIMAGE_ON filegroup and WITH (options).
	for p.is("ON") || p.is("TEXTIMAGE_ON") {
		p.advance()
		if _, err := p.anyIdent(); err != nil {
			return err
		}
	}
	options, err := p.indexOptions()
	s.compression = options.compression
	return err
}

func (p *parser) startsConstraint() bool {
	return p.is("CONSTRAINT") || p.is("PRIMARY") || p.is("UNIQUE") || p.is("CHECK") || p.is("FOREIGN") || p.is("DEFAULT")
}

func (p *parser) columnDef() (columnDef, error) {
	var c columnDef
	var err error
	if c.name, err = p.ident(); err != nil {
		return c, err
	}
	if p.acceptWords("AS") {
		start := p.i
		if c.computed, err = p.expression(); err != nil {
			return c, err
		}
		c.computedText = p.source(start)
		c.persisted = p.acceptWords("PERSISTED")
		return c, nil
	}
	c.rowversion = p.is("ROWVERSION") || p.is("TIMESTAMP")
	c.variant = p.is("SQL_VARIANT")
	if p.is("SYSNAME") {
		c.alias = sysNameTypeID
	}
	if start := p.i; p.types != nil {
		if a := p.aliasOf(); a != nil {
			c.alias, c.notNull, c.nullSet = a.id, a.notNull, a.notNull
		}
		p.i = start
	}
	if c.rowversion || !p.isOp(",") && !p.isOp(")") {
		if c.t, err = p.dataType(1); err != nil {
			return c, err
		}
		c.typeSet = true
	} else {
		return c, p.unexpected()
	}
	err = p.columnOptions(&c)
	return c, err
}

func (p *parser) columnOptions(c *columnDef) error {
	for {
		switch {
		case p.acceptWords("NOT", "NULL"):
			c.notNull, c.nullSet = true, true
		case p.acceptWords("NULL"):
			c.notNull, c.nullSet = false, true
		case p.acceptWords("IDENTITY"):
			c.identity, c.seed, c.inc = true, 1, 1
			if p.acceptOp("(") {
				var err error
				if c.seed, c.wideSeed, err = p.seed(); err != nil {
					return err
				}
				if err = p.expectOp(","); err != nil {
					return err
				}
				if c.inc, err = p.signedInt(); err != nil {
					return err
				}
				if err = p.expectOp(")"); err != nil {
					return err
				}
			}
			c.notForReplication = p.acceptWords("NOT", "FOR", "REPLICATION")
		case p.acceptWords("COLLATE"):
			name, err := p.anyIdent()
			if err != nil {
				return err
			}
			c.t.collation = collationNamed(name)
		case p.is("GENERATED"), p.is("ENCRYPTED"):
			return errUnsupported("columns that are " + p.cur().upper).line(p.line())
		case p.acceptWords("MASKED", "WITH"): // every login may see unmasked data
			c.masked = true
			if err := p.skipParens(); err != nil {
				return err
			}
		case p.acceptWords("ROWGUIDCOL"):
			c.rowGUID = true
		case p.acceptWords("SPARSE"):
			c.sparse = true
		case p.acceptWords("PERSISTED"):
		case p.is("DEFAULT"), p.is("CONSTRAINT") && p.peek(2).upper == "DEFAULT":
			d, err := p.constraint(c.name)
			if err != nil {
				return err
			}
			c.deflt, c.defltName, c.defltText = d.deflt, d.name, d.text
		case p.startsConstraint(), p.is("REFERENCES"):
			d, err := p.constraint(c.name)
			if err != nil {
				return err
			}
			c.constraints = append(c.constraints, d)
		default:
			return nil
		}
	}
}

func (p *parser) signedInt() (int64, error) {
	neg := p.acceptOp("-")
	t := p.cur()
	n, err := strconv.ParseInt(t.text, 10, 64)
	if t.kind != tokInt || err != nil {
		return 0, p.unexpected()
	}
	p.advance()
	if neg {
		n = -n
	}
	return n, nil
}

// seed parses an identity seed. A seed too large for bigint is returned as a big.Int.
func (p *parser) seed() (n int64, wide *big.Int, err error) {
	sign := ""
	if p.acceptOp("-") {
		sign = "-"
	}
	v, ok := new(big.Int).SetString(sign+p.cur().text, 10)
	if kind := p.cur().kind; !ok || kind != tokInt && kind != tokDecimal {
		return 0, nil, p.unexpected()
	}
	p.advance()
	if v.IsInt64() {
		return v.Int64(), nil, nil
	}
	return 0, v, nil
}

// constraint parses a constraint; col is the column whose definition it follows.
func (p *parser) constraint(col string) (constraintDef, error) {
	var c constraintDef
	var err error
	if p.acceptWords("CONSTRAINT") {
		if c.name, err = p.ident(); err != nil {
			return c, err
		}
	}
	if col != "" {
		c.cols = []string{col}
	}
	switch {
	case p.is("PRIMARY"), p.is("UNIQUE"):
		c.kind = "UNIQUE"
		if p.acceptWords("PRIMARY", "KEY") {
			c.kind = "PRIMARY KEY"
		} else {
			p.advance()
		}
		c.clustering = p.clustering()
		if p.isOp("(") {
			var items []orderItem
			if c.cols, items, err = p.indexColumns(); err != nil {
				return c, err
			}
			for _, it := range items {
				c.desc = append(c.desc, it.desc)
			}
		}
		if len(c.cols) == 0 {
			return c, p.unexpected()
		}
		if c.indexOptions, err = p.indexOptions(); err != nil {
			return c, err
		}
		if p.acceptWords("ON") {
			_, err = p.anyIdent()
		}
	case p.acceptWords("CHECK"):
		c.kind = "CHECK"
		start := p.i
		if err = p.expectOp("("); err != nil {
			return c, err
		}
		if c.check, err = p.expression(); err != nil {
			return c, err
		}
		err = p.expectOp(")")
		c.text = p.source(start)
	case p.acceptWords("DEFAULT"):
		c.kind = "DEFAULT"
		start := p.i
		if c.deflt, err = p.additive(); err != nil {
			return c, err
		}
		c.text = p.source(start)
		if p.acceptWords("FOR") {
			c.forCol, err = p.ident()
		}
		p.acceptWords("WITH", "VALUES")
	case p.is("FOREIGN"), p.is("REFERENCES"):
		c.kind = "FOREIGN KEY"
		if p.acceptWords("FOREIGN", "KEY") && p.isOp("(") {
			if c.cols, err = p.identList(); err != nil {
				return c, err
			}
		}
		if len(c.cols) == 0 {
			return c, p.unexpected()
		}
		err = p.references(&c)
	default:
		err = p.unexpected()
	}
	return c, err
}

func (p *parser) references(c *constraintDef) error {
	if err := p.expectWord("REFERENCES"); err != nil {
		return err
	}
	var err error
	if c.refTable, err = p.tableName(); err != nil {
		return err
	}
	if p.isOp("(") {
		if c.refCols, err = p.identList(); err != nil {
			return err
		}
	}
	for p.is("ON") {
		p.advance()
		which := p.advance().upper
		action := ""
		switch {
		case p.acceptWords("CASCADE"):
			action = "CASCADE"
		case p.acceptWords("SET", "NULL"):
			action = "SET NULL"
		case p.acceptWords("SET", "DEFAULT"):
			action = "SET DEFAULT"
		case p.acceptWords("NO", "ACTION"):
		default:
			return p.unexpected()
		}
		if which == "DELETE" {
			c.onDelete = action
		} else {
			c.onUpdate = action
		}
	}
	return nil
}

func (p *parser) alterTable(at stmtPos) (stmt, error) {
	s := &alterTableStmt{stmtPos: at}
	var err error
	if s.name, err = p.tableName(); err != nil {
		return nil, err
	}
	check := p.acceptWords("WITH", "CHECK")
	s.unchecked = !check && p.acceptWords("WITH", "NOCHECK")
	switch {
	case p.acceptWords("ADD"):
		return s, p.alterAdd(s)
	case p.acceptWords("DROP"):
		return s, p.alterDrop(s)
	case p.acceptWords("ALTER", "COLUMN"):
		c, err := p.columnDef()
		s.alter = &c
		return s, err
	case p.is("ENABLE", "TRIGGER"), p.is("DISABLE", "TRIGGER"):
		return p.enableTrigger(at, &s.name)
	case p.is("CHECK", "CONSTRAINT"), p.is("NOCHECK", "CONSTRAINT"):
		s.enforce = &constraintSwitch{on: p.is("CHECK"), check: check}
		p.i += 2
		if p.acceptWords("ALL") {
			return s, nil
		}
		for {
			name, err := p.ident()
			if err != nil {
				return nil, err
			}
			s.enforce.names = append(s.enforce.names, name)
			if !p.acceptOp(",") {
				return s, nil
			}
		}
	case p.is("REBUILD") && strings.EqualFold(p.peek(1).text, "WITH"):
		p.advance()
		s.indexOptions, err = p.indexOptions()
		s.nop = s.ignoreDuplicates == nil
		return s, err
	case p.is("SET") && p.peek(1).text == "(":
		return s, p.setTableOptions(s)
	case p.is("ENABLE"), p.is("DISABLE"), p.is("SET"), p.is("REBUILD"):
		p.skipStatement()
		s.nop = true
		return s, nil
	}
	return nil, p.unexpected()
}

func (p *parser) alterAdd(s *alterTableStmt) error {
	p.acceptWords("COLUMN")
	for {
		if p.startsConstraint() {
			c, err := p.constraint("")
			if err != nil {
				return err
			}
			s.addCons = append(s.addCons, c)
		} else {
			c, err := p.columnDef()
			if err != nil {
				return err
			}
			s.add = append(s.add, c)
		}
		if !p.acceptOp(",") {
			return nil
		}
	}
}

func (p *parser) alterDrop(s *alterTableStmt) error {
	column := false
	for {
		if p.acceptWords("COLUMN") {
			column = true
		} else if p.acceptWords("CONSTRAINT") {
			column = false
		}
		s.dropExists = p.acceptWords("IF", "EXISTS") || s.dropExists
		id, err := p.ident()
		if err != nil {
			return err
		}
		if column {
			s.dropCols = append(s.dropCols, id)
		} else {
			s.dropCons = append(s.dropCons, id)
		}
		if !p.acceptOp(",") {
			return nil
		}
	}
}
