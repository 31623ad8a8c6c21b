package tsql

import (
	"strconv"
	"strings"
)

// SQLite needs two steps for some queries: an inner query computes the select list and the sort
// keys, and an outer query does the rest.

// queryWrapper describes an inner query's columns, and the outer query that selects from them.
type queryWrapper struct {
	items  []selectItem // select list of the outer query
	order  []orderItem
	names  []string // generated names of all columns of the inner query
	titles []string // column names that the client sees
	extra  []selectItem
}

// wrapQuery builds the select list and ORDER BY of a query that selects from inner. Sort keys that
// inner does not select become extra columns. To learn inner's columns, wrapQuery binds it with a
// throwaway compiler.
func (c *compiler) wrapQuery(inner *querySpec, outer *scope, order []orderItem) (*queryWrapper, error) {
	bare := *inner
	bare.top, bare.distinct = nil, false
	q, err := c.s.newCompiler(c.f).specSQL(&bare, outer, &selectStmt{}, false, false)
	if err != nil {
		return nil, err
	}
	e := &queryWrapper{}
	column := func() expr {
		e.names = append(e.names, "i"+strconv.Itoa(len(e.names)+1))
		return &colExpr{[]string{e.names[len(e.names)-1]}}
	}
	for _, col := range q.cols {
		e.items = append(e.items, selectItem{e: column(), assign: col.assign, assignOp: col.op})
		e.titles = append(e.titles, col.name)
	}
	for _, it := range order {
		at, ok := ordinal(it.e, len(q.cols))
		if col, named := it.e.(*colExpr); named && len(col.parts) == 1 {
			for i, title := range e.titles {
				if !ok && title != "" && strings.EqualFold(title, col.parts[0]) {
					at, ok = i, true
				}
			}
		}
		if ok {
			e.order = append(e.order, orderItem{e.items[at].e, it.desc})
			continue
		}
		e.extra = append(e.extra, selectItem{e: it.e})
		e.order = append(e.order, orderItem{column(), it.desc})
	}
	return e, nil
}

// derived returns the inner query as a derived table for the outer one.
func (e *queryWrapper) derived(specs []*querySpec) *derivedTable {
	var body queryExpr
	for _, spec := range specs {
		one := *spec
		one.top, one.distinct = nil, false
		one.items = append([]selectItem{}, one.items...)
		for i := range one.items {
			one.items[i].assign, one.items[i].assignOp = "", ""
		}
		one.items = append(one.items, e.extra...)
		if body == nil {
			body = &one
		} else {
			body = &setOp{"UNION ALL", body, &one}
		}
	}
	return &derivedTable{sel: &selectStmt{body: body}, alias: "enclosed", cols: e.names}
}

// enclosedSQL binds the union of specs, which have the same select list, and applies ORDER BY, TOP
// and DISTINCT to the whole union.
func (c *compiler) enclosedSQL(specs []*querySpec, outer *scope, sel *selectStmt, exists, raw bool) (*query, error) {
	e, err := c.wrapQuery(specs[0], outer, sel.order)
	if err != nil {
		return nil, err
	}
	spec := &querySpec{distinct: specs[0].distinct, top: specs[0].top, items: e.items, from: []tableRef{e.derived(specs)}}
	return c.outerSQL(e, spec, outer, sel, exists, raw)
}

func (c *compiler) outerSQL(e *queryWrapper, spec *querySpec, outer *scope, sel *selectStmt, exists, raw bool) (*query, error) {
	all := *sel
	all.ctes, all.body, all.order = nil, spec, e.order
	q, err := c.specSQL(spec, outer, &all, exists, raw)
	if err != nil {
		return nil, err
	}
	for i := range q.cols {
		q.cols[i].name = e.titles[i]
	}
	return q, nil
}

// tiesSQL binds TOP ... WITH TIES: it selects rows by their rank.
func (c *compiler) tiesSQL(spec *querySpec, outer *scope, sel *selectStmt, exists, raw bool) (*query, error) {
	if len(sel.order) == 0 {
		return nil, abortf(1062, "The TOP N WITH TIES clause is not allowed without a corresponding ORDER BY clause.").class(15)
	}
	e, err := c.wrapQuery(spec, outer, sel.order)
	if err != nil {
		return nil, err
	}
	table := e.derived([]*querySpec{spec})
	if spec.distinct {
		table.sel.body.(*querySpec).distinct = true //nolint:forcetypeassert // derived was given a single spec
	}
	ranked := &querySpec{
		items: []selectItem{{e: &starExpr{}}, {e: &funcExpr{name: "RANK", over: &overClause{order: e.order}}}, {e: &funcExpr{name: "COUNT_BIG", args: []expr{&starExpr{}}, over: &overClause{}}}},
		from:  []tableRef{table},
	}
	place, count := &colExpr{[]string{"place"}}, &colExpr{[]string{"rows"}}
	most := spec.top.n
	if spec.top.percent {
		share := &binExpr{"/", &binExpr{"*", &castExpr{e: count, t: tFloat}, most}, &litExpr{tokInt, "100"}}
		most = &funcExpr{name: "CEILING", args: []expr{share}}
	}
	out := &querySpec{
		items: e.items, where: &cmpExpr{"<=", place, most},
		from: []tableRef{&derivedTable{sel: &selectStmt{body: ranked}, alias: "ranked", cols: append(append([]string{}, e.names...), "place", "rows")}},
	}
	return c.outerSQL(e, out, outer, sel, exists, raw)
}
