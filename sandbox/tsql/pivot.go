package tsql

import "strings"

// pivotTable is "source PIVOT (f(value) FOR column IN ([a], [b])) AS alias", or "source
// UNPIVOT (value FOR column IN (a, b)) AS alias".
type pivotTable struct {
	source tableRef
	f      *funcExpr // nil for UNPIVOT
	value  string    // UNPIVOT: the column of the values
	column string
	names  []string
	alias  string
	line   int32
}

func (p *parser) pivot(source tableRef) (tableRef, error) {
	t := &pivotTable{source: source, line: p.line()}
	back := p.advance().upper == "UNPIVOT"
	err := p.expectOp("(")
	if err != nil {
		return nil, err
	}
	if back {
		if t.value, err = p.ident(); err != nil {
			return nil, err
		}
	} else {
		e, err := p.primary()
		if err != nil {
			return nil, err
		}
		f, ok := e.(*funcExpr)
		if !ok || !aggregateNames[f.name] || len(f.args) == 0 {
			return nil, p.unexpected()
		}
		t.f = f
	}
	if err = p.expectWord("FOR"); err != nil {
		return nil, err
	}
	if t.column, err = p.ident(); err != nil {
		return nil, err
	}
	if err = p.expectWord("IN"); err != nil {
		return nil, err
	}
	if t.names, err = p.identList(); err != nil {
		return nil, err
	}
	if err = p.expectOp(")"); err != nil {
		return nil, err
	}
	if t.alias, err = p.alias(false); err == nil && t.alias == "" {
		err = p.unexpected() // the alias is required
	}
	return t, err
}

// pivotSQL binds a pivotTable by rewriting it as an equivalent query.
func (c *compiler) pivotSQL(x *pivotTable, sc *scope) (string, error) {
	probe := &scope{parent: sc.parent}
	if _, err := c.s.newCompiler(c.f).refSQL(x.source, probe); err != nil {
		return "", err
	}
	spec := &querySpec{from: []tableRef{x.source}}
	var err error
	if x.f != nil {
		err = x.applyPivot(spec, probe)
	} else {
		err = x.applyUnpivot(spec, probe)
	}
	if err != nil {
		return "", err
	}
	return c.derivedSQL(&derivedTable{sel: &selectStmt{body: spec}, alias: x.alias}, sc)
}

// otherColumns returns the source's columns except the given ones, which must all exist.
func (x *pivotTable) otherColumns(sc *scope, used []string) ([]expr, error) {
	left := map[string]bool{}
	for _, name := range used {
		if _, _, _, err := (&scope{sources: sc.sources}).find([]string{name}); err != nil {
			return nil, err
		}
		left[strings.ToLower(name)] = true
	}
	var list []expr
	for _, src := range sc.sources {
		for _, col := range src.cols {
			if left[strings.ToLower(col.name)] {
				continue
			}
			parts := []string{col.name}
			if src.alias != "" {
				parts = []string{src.alias, col.name}
			}
			list = append(list, &colExpr{parts})
		}
	}
	return list, nil
}

// applyPivot implements PIVOT: each name becomes a column that aggregates the matching rows.
func (x *pivotTable) applyPivot(spec *querySpec, sc *scope) error {
	value, ok := x.f.args[0].(*colExpr)
	if !ok {
		return errSyntax("*").line(x.line)
	}
	group, err := x.otherColumns(sc, []string{value.parts[len(value.parts)-1], x.column})
	if err != nil {
		return err
	}
	for _, e := range group {
		spec.items = append(spec.items, selectItem{e: e})
	}
	spec.group = group
	for _, name := range x.names {
		is := whenClause{&cmpExpr{"=", &colExpr{[]string{x.column}}, &litExpr{tokNString, name}}, value}
		f := *x.f
		f.args = append([]expr{&caseExpr{whens: []whenClause{is}}}, x.f.args[1:]...)
		spec.items = append(spec.items, selectItem{e: &f, alias: name})
	}
	return nil
}

// applyUnpivot implements UNPIVOT: each named column that is not NULL becomes a row.
func (x *pivotTable) applyUnpivot(spec *querySpec, sc *scope) error {
	rest, err := x.otherColumns(sc, x.names)
	if err != nil {
		return err
	}
	number := &colExpr{[]string{"unpivoted", "n"}}
	value, name := &caseExpr{operand: number}, &caseExpr{operand: number}
	rows := &valuesExpr{}
	var first typ
	for i, col := range x.names {
		source, _, _, err := sc.find([]string{col})
		if err != nil {
			return err
		}
		if i == 0 {
			first = source.t
		} else if source.t != first {
			return abortf(8167, `The type of column "%s" conflicts with the type of other columns specified in the UNPIVOT list.`, source.name)
		}
		n := &litExpr{tokInt, itoa(int64(i + 1))}
		rows.rows = append(rows.rows, []expr{n})
		value.whens = append(value.whens, whenClause{n, &colExpr{[]string{col}}})
		name.whens = append(name.whens, whenClause{n, &litExpr{tokNString, source.name}})
	}
	for _, e := range rest {
		spec.items = append(spec.items, selectItem{e: e})
	}
	spec.items = append(spec.items, selectItem{e: value, alias: x.value}, selectItem{e: &castExpr{e: name, t: tSysName}, alias: x.column})
	spec.from = []tableRef{&joinTable{kind: "CROSS", l: x.source, r: &derivedTable{sel: &selectStmt{body: rows}, alias: "unpivoted", cols: []string{"n"}}}}
	spec.where = &isNullExpr{value, true}
	return nil
}
