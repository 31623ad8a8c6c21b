package statement

// tablePosition tracks whether the next name may be a table that the statement writes. That includes
// the tables after FROM, because the target may be an alias, as in UPDATE a SET ... FROM orders a. In
// case of doubt, a name counts as a table.
type tablePosition struct {
	next  bool   // the next name may be a table
	depth int    // nesting of parentheses
	from  uint64 // bit n is set while a FROM clause is open at parenthesis depth n
	top   int    // inside the parentheses of TOP (n), 1 + the parenthesis depth of that clause
}

// step consumes the next token, and reports whether the token may begin a table name. For a multi-part
// name, the caller passes only the first part.
func (p *tablePosition) step(t *token) (table bool) {
	was, clause := p.next, uint64(1)<<min(p.depth, 63)
	p.next = false
	switch {
	case t.kind == tokPunct:
		p.punct(t.punct, was, clause)
		return false
	case t.kind != tokWord:
		return was && t.isName()
	}
	switch t.kw {
	case kwInsert, kwUpdate, kwDelete, kwMerge:
		p.next = true // INNER MERGE JOIN does not end a FROM clause
		if t.kw != kwMerge {
			p.endClause()
		}
	case kwInto, kwBulk:
		p.next = true
	case kwFrom:
		p.next, p.from = true, p.from|clause
	case kwSelect, kwSet, kwDeclare, kwExec:
		p.endClause()
	case kwValues, kwDefault, kwStatistics, kwWith, kwAs:
	case noKeyword:
		return p.word(t.text, was)
	default: // most keywords that this package knows are not reserved, so they can name a table
		return was
	}
	return false
}

func (p *tablePosition) word(text []byte, was bool) (table bool) {
	switch {
	case equalsWord(text, "JOIN"):
		p.next = true
	case equalsWord(text, "WHERE"), equalsWord(text, "GROUP"), equalsWord(text, "ORDER"):
		p.endClause()
	case was && equalsWord(text, "TOP"):
		p.top = p.depth + 1
	case was && equalsWord(text, "PERCENT"):
		p.next = true
	default:
		// USING and ODBC's {oj ...} are not reserved, so they may also be a table's name.
		p.next = equalsWord(text, "USING") || was && equalsWord(text, "OJ")
		return was
	}
	return false
}

func (p *tablePosition) punct(c byte, was bool, clause uint64) {
	switch c {
	case '(':
		p.depth++
		p.next = was
		if !was {
			p.endClause()
		}
	case ')':
		p.endClause()
		p.depth = max(p.depth-1, 0)
		if p.top == p.depth+1 {
			p.top, p.next = 0, true
		}
	case '{':
		p.next = was
	case ',':
		p.next = p.from&clause != 0
	case ';':
		*p = tablePosition{}
	}
}

// endClause ends the FROM clause at this depth. The highest bit of p.from stands for all
// greater depths too, and so is never cleared.
func (p *tablePosition) endClause() {
	if p.depth < 63 {
		p.from &^= 1 << p.depth
	}
}
