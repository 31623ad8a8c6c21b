package tsql

// groupClause is the list of grouping sets of a GROUP BY. Without ROLLUP, CUBE or GROUPING SETS
// there is one set, of all expressions.
type groupClause [][]expr

func (p *parser) groupBy() (groupClause, error) {
	sets := groupClause{nil}
	for {
		more, err := p.groupItem()
		if err != nil {
			return nil, err
		}
		if sets, err = p.cross(sets, more); err != nil {
			return nil, err
		}
		if !p.acceptOp(",") {
			break
		}
	}
	switch {
	case p.acceptWords("WITH", "ROLLUP"):
		return rollup(single(sets[0])), nil
	case p.acceptWords("WITH", "CUBE"):
		return p.cube(single(sets[0]))
	}
	return sets, nil
}

// maxGroupingSets is SQL Server's limit.
const maxGroupingSets = 4096

func (p *parser) cross(a, b groupClause) (groupClause, error) {
	if len(a)*len(b) > maxGroupingSets {
		return nil, abortf(10702, "The GROUP BY clause has too many grouping sets. The maximum number is %d.", maxGroupingSets).class(15).line(p.line())
	}
	var out groupClause
	for _, x := range a {
		for _, y := range b {
			out = append(out, append(x[:len(x):len(x)], y...))
		}
	}
	return out, nil
}

// groupItem parses one GROUP BY element, which expands to one or more grouping sets.
func (p *parser) groupItem() (groupClause, error) {
	open := p.peek(1).text == "("
	switch {
	case open && (p.is("ROLLUP") || p.is("CUBE")):
		all := p.advance().upper == "CUBE"
		p.advance()
		parts, err := commaList(p, p.groupPart)
		if err != nil {
			return nil, err
		}
		if err := p.expectOp(")"); err != nil {
			return nil, err
		}
		if all {
			return p.cube(parts)
		}
		return rollup(parts), nil
	case p.is("GROUPING", "SETS"):
		p.i += 2
		if err := p.expectOp("("); err != nil {
			return nil, err
		}
		lists, err := commaList(p, p.groupItem)
		if err != nil {
			return nil, err
		}
		var sets groupClause
		for _, list := range lists {
			sets = append(sets, list...)
		}
		return sets, p.expectOp(")")
	}
	part, err := p.groupPart()
	return groupClause{part}, err
}

// groupPart parses an expression, or a parenthesized list that is grouped as a unit.
func (p *parser) groupPart() ([]expr, error) {
	if p.isOp("(") && p.peek(1).text == ")" {
		p.i += 2
		return []expr{}, nil
	}
	if start := p.i; p.acceptOp("(") && !p.startsSelect(0) {
		list, err := commaList(p, p.expression)
		if err == nil && p.acceptOp(")") && (p.isOp(",") || p.isOp(")") || p.cur().kind != tokOp) {
			return list, nil
		}
		p.i = start // backtrack: the parenthesis began an expression such as (a + b) * c
	} else {
		p.i = start
	}
	e, err := p.expression()
	return []expr{e}, err
}

func single(list []expr) [][]expr {
	parts := make([][]expr, len(list))
	for i, e := range list {
		parts[i] = []expr{e}
	}
	return parts
}

func rollup(parts [][]expr) (sets groupClause) {
	for n := len(parts); n >= 0; n-- {
		set := []expr{}
		for _, part := range parts[:n] {
			set = append(set, part...)
		}
		sets = append(sets, set)
	}
	return sets
}

func (p *parser) cube(parts [][]expr) (groupClause, error) {
	if len(parts) > 12 {
		return nil, abortf(10702, "The GROUP BY clause has too many grouping sets. The maximum number is %d.", maxGroupingSets).class(15).line(p.line())
	}
	var sets groupClause
	for mask := 1<<len(parts) - 1; mask >= 0; mask-- {
		set := []expr{}
		for i, part := range parts {
			if mask>>i&1 == 1 {
				set = append(set, part...)
			}
		}
		sets = append(sets, set)
	}
	return sets, nil
}

// groupingSetsSQL binds a query with several grouping sets. It makes one copy of the query per set,
// and binds the union of the copies.
func (c *compiler) groupingSetsSQL(spec *querySpec, outer *scope, sel *selectStmt, exists, raw bool) (*query, error) {
	var each []*querySpec
	for i, set := range spec.sets {
		one := *spec
		one.sets, one.group, one.absent = nil, set, []expr{}
		for j, other := range spec.sets {
			if j != i {
				one.absent = append(one.absent, other...)
			}
		}
		each = append(each, &one)
	}
	return c.enclosedSQL(each, outer, sel, exists, raw)
}

// bindGrouping binds GROUPING and GROUPING_ID. The result has one bit per argument. The bit is 1 if
// the current grouping set omits that argument.
func bindGrouping(c *compiler, x *funcExpr, sc *scope) (*boundExpr, error) {
	t, most := tTinyInt, 1
	if x.name == "GROUPING_ID" {
		t, most = tInt, 31
	}
	if err := argCount(x, 1, most); err != nil {
		return nil, err
	}
	bits := int64(0)
	for i, arg := range x.args {
		found := false
		if sc != nil {
			k := c.key(arg, sc)
			for _, g := range sc.groups {
				if g.key == k && k != "" {
					bits = bits<<1 | map[bool]int64{true: 1}[g.absent]
					found = true
					break
				}
			}
		}
		if !found {
			return nil, abortf(8161, "Argument %d of the %s function does not match any of the expressions in the GROUP BY clause.", i+1, x.name)
		}
	}
	return constant(bits, t), nil
}
