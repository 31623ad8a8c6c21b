package tsql

import (
	"cmp"
	"database/sql/driver"
	"math"
	"slices"
	"strings"

	"modernc.org/sqlite"
)

// aggregates are the functions that SQLite calls for the rows of a group.
func (e *Engine) aggregates() map[string]*sqlite.FunctionImpl {
	impl := func(args int32, begin func() sqlite.AggregateFunction) *sqlite.FunctionImpl {
		return &sqlite.FunctionImpl{NArgs: args, MakeAggregate: func(sqlite.FunctionContext) (sqlite.AggregateFunction, error) { return begin(), nil }}
	}
	return map[string]*sqlite.FunctionImpl{
		"dsum":       impl(1, func() sqlite.AggregateFunction { return &decimalSum{} }),
		"onlyone":    impl(2, func() sqlite.AggregateFunction { return &onlyOne{eng: e} }),
		"xorsum":     impl(1, func() sqlite.AggregateFunction { return &xorSum{} }),
		"percentile": impl(4, func() sqlite.AggregateFunction { return &percentile{} }),
	}
}

// xorSum is CHECKSUM_AGG. As on SQL Server, two equal values cancel each other.
type xorSum struct{ sum, rows int64 }

func (x *xorSum) add(v driver.Value, rows int64) error {
	if n, ok := v.(int64); ok {
		x.sum, x.rows = x.sum^n, x.rows+rows
	}
	return nil
}

func (x *xorSum) Step(_ *sqlite.FunctionContext, args []driver.Value) error { return x.add(args[0], 1) }

func (x *xorSum) WindowInverse(_ *sqlite.FunctionContext, args []driver.Value) error {
	return x.add(args[0], -1)
}

func (x *xorSum) WindowValue(*sqlite.FunctionContext) (driver.Value, error) {
	if x.rows == 0 {
		return nil, nil
	}
	return x.sum, nil
}

func (x *xorSum) Final(*sqlite.FunctionContext) {}

// onlyOne implements the SQLite aggregate onlyone(run, value). It returns the value of a
// subquery that must have at most one row.
type onlyOne struct {
	eng  *Engine
	v    driver.Value
	rows int
}

func (o *onlyOne) Step(_ *sqlite.FunctionContext, args []driver.Value) error {
	if o.rows++; o.rows == 1 {
		o.v = args[1]
		return nil
	}
	err := errf(512, "Subquery returned more than 1 value. This is not permitted when the subquery follows =, !=, <, <= , >, >= or when the subquery is used as an expression.").terminates()
	id, _ := args[0].(int64)
	if v, ok := o.eng.runs.Load(id); ok {
		v.(*execution).err = err //nolint:forcetypeassert // the map holds only executions
	}
	return err
}

func (o *onlyOne) WindowInverse(*sqlite.FunctionContext, []driver.Value) error { return errNoRun }
func (o *onlyOne) WindowValue(*sqlite.FunctionContext) (driver.Value, error)   { return o.v, nil }
func (o *onlyOne) Final(*sqlite.FunctionContext)                               {}

// scalarSQL returns the SQLite text that evaluates q as a scalar subquery.
func scalarSQL(q *query) string {
	if q.single {
		return "(" + q.sql + ")"
	}
	return "(SELECT onlyone(?1,c1) FROM (" + q.sql + "))"
}

// atMostOne reports whether a query returns at most one row.
func (spec *querySpec) atMostOne(sc *scope) bool {
	if spec.top != nil && !spec.top.percent && !spec.top.ties {
		if n, ok := spec.top.n.(*litExpr); ok && (n.text == "1" || n.text == "0") {
			return true
		}
	}
	return len(spec.from) == 0 || sc.grouped && len(spec.group) == 0
}

// percentile implements the SQLite function percentile(fraction, continuous, number, value). It
// sorts the rows by number, and finds the position at the given fraction, such as 0.5 for the
// median. For PERCENTILE_DISC, it returns that row's value. For PERCENTILE_CONT, it interpolates
// between the two nearest numbers.
type percentile struct {
	at         float64
	continuous bool
	rows       []percentileRow
	sorted     bool
}

type percentileRow struct {
	n float64
	v driver.Value
}

func (p *percentile) Step(_ *sqlite.FunctionContext, args []driver.Value) error {
	p.at, _ = args[0].(float64)
	p.continuous = args[1] == int64(1)
	if n, ok := args[2].(float64); ok {
		p.rows, p.sorted = append(p.rows, percentileRow{n, args[3]}), false
	}
	return nil
}

func (p *percentile) WindowInverse(*sqlite.FunctionContext, []driver.Value) error { return errNoRun }

func (p *percentile) WindowValue(*sqlite.FunctionContext) (driver.Value, error) {
	if len(p.rows) == 0 {
		return nil, nil
	}
	if !p.sorted {
		slices.SortStableFunc(p.rows, func(a, b percentileRow) int { return cmp.Compare(a.n, b.n) })
		p.sorted = true
	}
	last := len(p.rows) - 1
	if !p.continuous {
		i := int(math.Ceil(p.at*float64(last+1))) - 1
		return p.rows[max(0, min(i, last))].v, nil
	}
	place := p.at * float64(last)
	low := int(place)
	n := p.rows[low].n
	if low < last {
		n += (place - float64(low)) * (p.rows[low+1].n - n)
	}
	return n, nil
}

func (p *percentile) Final(*sqlite.FunctionContext) {}

// bindPercentile binds PERCENTILE_CONT and PERCENTILE_DISC.
func (c *compiler) bindPercentile(x *funcExpr, args []*boundExpr, sc *scope, over string) (*boundExpr, error) {
	if len(x.within) != 1 || len(args) != 1 {
		return nil, abortf(10754, "The function '%s' must have a WITHIN GROUP clause.", strings.ToLower(x.name)).class(15)
	}
	if len(x.over.order) > 0 || x.over.frame != "" {
		return nil, abortf(10758, "The function '%s' may not have ORDER BY in OVER clause.", strings.ToLower(x.name)).class(15)
	}
	v, err := c.bindValue(x.within[0].e, sc)
	if err != nil {
		return nil, err
	}
	if !v.t.isNumeric() {
		return nil, errUnsupported(x.name + " of other than numbers")
	}
	at, err := c.coerce(args[0], tFloat)
	if err != nil {
		return nil, err
	}
	n, err := c.coerce(v, tFloat)
	if err != nil {
		return nil, err
	}
	if x.within[0].desc {
		n = compose(tFloat, []*boundExpr{n}, negated(n))
	}
	t, continuous := v.t, "0"
	if x.name == "PERCENTILE_CONT" {
		t, continuous = tFloat, "1"
	}
	e := c.newLeaf("percentile("+c.sqlOf(at)+","+continuous+","+c.sqlOf(n)+","+c.sqlOf(v)+")"+over, t, true)
	if continuous == "1" && x.within[0].desc {
		e = compose(tFloat, []*boundExpr{e}, negated(e))
	}
	return e, nil
}

func negated(e *boundExpr) evalFn {
	return func(x *ectx) (Value, error) {
		v, err := e.eval(x)
		if f, ok := v.(float64); ok {
			return -f, err
		}
		return nil, err
	}
}
