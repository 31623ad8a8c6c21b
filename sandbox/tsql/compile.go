package tsql

import (
	"context"
	"strconv"
	"strings"
	"time"
)

// ectx is the context in which an expression is evaluated.
type ectx struct {
	ctx  context.Context
	s    *Session
	f    *frame
	leaf []Value // values that SQLite supplied for the current row, indexed by leaf.slot
	now  time.Time
}

type evalFn func(*ectx) (Value, error)

// leaf is a value that only SQLite can supply: a column, an aggregate, a
// window function or a subquery.
type leaf struct {
	slot int
	sql  string
	t    typ
	col  int // column index, if the expression is bound to a row
}

// boundExpr is an expression whose names and types have been resolved. Its eval function computes
// it in Go, from the values that SQLite supplies (see leaf). If the sql field is set, SQLite can
// also compute the whole expression, with the same result.
type boundExpr struct {
	t            typ
	nullable     bool
	eval         evalFn
	sql          string
	leaves       []*leaf
	volatile     bool // NEWID(), RAND(): a different value in every row
	literal      bool // a literal or the negative of one
	name         string
	identity     bool
	isRowVersion bool // the value is a rowversion
	node         bool // the value is an XML element from nodes(); paths are relative to it
	json         bool // JSON text, which FOR JSON embeds without escaping
}

// callbackSite is a place in the SQL text where SQLite calls back to evaluate e.
type callbackSite struct {
	e *boundExpr
}

// compiler turns one statement into SQLite text. Parameter ?1 is the execution's
// ID; the other parameters are the values of params.
type compiler struct {
	s       *Session
	f       *frame
	sites   []callbackSite
	nleaf   int
	params  []*boundExpr
	prefix  []string // common table expressions of the whole statement, apart from rowSets
	rowSets []*rowSet
	nalias  int
	tables  []*table // the tables that the statement reads
	catalog []CatalogRead
	// generated holds the system views that are already in rowSets.
	generated map[CatalogRead]generatedRows
	// virtual means that the statement reads a SQLite virtual table, such as jsonb_each. Such a
	// read makes SQLite take a snapshot of all tables.
	virtual bool
	// keepsLocks means that a table or view of the statement has one of lastingHints.
	keepsLocks bool
	accesses   []tableAccess // those whose locks the statement has yet to take
	// hasFrom means that the statement or one of its subqueries has a FROM clause.
	hasFrom bool
	// sources holds the base table sources, by their names in the SQLite text.
	sources map[string]*source
	seek    nameSeek   // of the FROM clause that is being compiled
	top     *querySpec // the statement's top-level query
	// tempSeeks holds the system views that the statement needs only for one #table.
	tempSeeks map[*namedTable]*table
	// recursion is the value of OPTION (MAXRECURSION), or nil.
	recursion *int64
}

func (c *compiler) alias() string {
	c.nalias++
	return "t" + strconv.Itoa(c.nalias)
}

// newLeaf returns an expression that SQLite computes from the given SQL text.
func (c *compiler) newLeaf(sql string, t typ, nullable bool) *boundExpr {
	l := &leaf{slot: c.nleaf, sql: sql, t: t, col: -1}
	c.nleaf++
	return &boundExpr{t: t, nullable: nullable, sql: sql, leaves: []*leaf{l}, eval: func(e *ectx) (Value, error) {
		return e.leaf[l.slot], nil
	}}
}

// constant is an expression with a fixed value.
func constant(v Value, t typ) *boundExpr {
	return &boundExpr{t: t, nullable: v == nil, literal: true, eval: func(*ectx) (Value, error) { return v, nil }}
}

// compose returns an expression that eval computes from args. SQL Server treats nearly
// all such expressions as nullable, regardless of their operands.
func compose(t typ, args []*boundExpr, eval evalFn) *boundExpr {
	e := &boundExpr{t: t, eval: eval, nullable: true}
	for _, a := range args {
		e.volatile = e.volatile || a.volatile
		e.leaves = appendLeaves(e.leaves, a.leaves)
	}
	return e
}

// composeStrict is an operation on two operands that is NULL if either is: the right one is not
// evaluated if the left one is NULL.
func composeStrict(t typ, l, r *boundExpr, op func(a, b Value) (Value, error)) *boundExpr {
	return compose(t, []*boundExpr{l, r}, func(x *ectx) (Value, error) {
		a, err := l.eval(x)
		if err != nil || a == nil {
			return nil, err
		}
		b, err := r.eval(x)
		if err != nil || b == nil {
			return nil, err
		}
		return op(a, b)
	})
}

func appendLeaves(list, more []*leaf) []*leaf {
	for _, l := range more {
		dup := false
		for _, have := range list {
			dup = dup || have == l
		}
		if !dup {
			list = append(list[:len(list):len(list)], l)
		}
	}
	return list
}

// sqlOf returns SQLite text that yields e's value, encoded as SQLite stores it. That is e.sql, if
// set. Otherwise Go must compute e, and sqlOf registers e with the compiler. A value that is the
// same for all rows becomes a parameter, and any other becomes a callback.
func (c *compiler) sqlOf(e *boundExpr) string {
	if e.sql != "" {
		return e.sql
	}
	if len(e.leaves) == 0 && !e.volatile {
		c.params = append(c.params, e)
		return "?" + strconv.Itoa(len(c.params)+1)
	}
	fn := "x"
	if e.volatile {
		fn = "xv"
	}
	var b strings.Builder
	b.WriteString(fn + "(?1," + strconv.Itoa(len(c.sites)))
	c.sites = append(c.sites, callbackSite{e})
	for _, l := range e.leaves {
		b.WriteByte(',')
		b.WriteString(l.sql)
	}
	b.WriteByte(')')
	return b.String()
}

// collated is like sqlOf, but adds the collation for string comparisons.
func (c *compiler) collated(e *boundExpr) string {
	s := c.sqlOf(e)
	if e.t.isString() {
		return s + " COLLATE tsql"
	}
	return s
}

// source is a table, view, subquery or function in a FROM clause.
type source struct {
	alias string // the name that the statement uses, in lower case
	shown string // the alias in its original case
	name  tableName
	sql   string // SQLite alias
	cols  []sourceColumn
	table *table // base tables only

	definitions *definitionSource // nil if schema locks do not apply
}

// sourceColumn is a column of a source.
type sourceColumn struct {
	name         string
	t            typ
	nullable     bool
	identity     bool
	isRowVersion bool // the column is a rowversion
	node         bool // the column is an XML element from nodes()
	sql          string
	index        int
}

// scope is where the columns of a query specification are looked up.
type scope struct {
	parent  *scope
	sources []*source
	ctes    map[string]*cteInfo
	grouped bool
	inAgg   int
	groups  []groupKey
	// aggregates is false where aggregate functions are forbidden (WHERE, ON).
	aggregates bool
}

type groupKey struct {
	key    string
	e      *boundExpr
	absent bool // not part of the current grouping set
}

// cteInfo is a common table expression in scope.
type cteInfo struct {
	sql  string
	cols []sourceColumn
}

func (sc *scope) cte(name string) *cteInfo {
	for s := sc; s != nil; s = s.parent {
		if c, ok := s.ctes[name]; ok {
			return c
		}
	}
	return nil
}

// find looks up a column in this scope and the enclosing ones.
func (sc *scope) find(parts []string) (*sourceColumn, *source, *scope, error) {
	name := strings.ToLower(parts[len(parts)-1])
	qualifier := parts[:len(parts)-1]
	for s := sc; s != nil; s = s.parent {
		var found *sourceColumn
		var from *source
		for _, src := range s.sources {
			if len(qualifier) > 0 && !src.matches(qualifier) || len(qualifier) == 0 && src.alias == baseAlias {
				continue
			}
			if name == rowColumn && src.table != nil {
				return &sourceColumn{name: rowColumn, t: tBigInt, sql: src.sql + ".rowid"}, src, s, nil
			}
			for i := range src.cols {
				if strings.EqualFold(src.cols[i].name, name) {
					if found != nil {
						return nil, nil, nil, abortf(209, "Ambiguous column name '%s'.", parts[len(parts)-1])
					}
					found, from = &src.cols[i], src
					break
				}
			}
		}
		if found != nil {
			return found, from, s, nil
		}
	}
	if len(qualifier) > 0 {
		for s := sc; s != nil; s = s.parent {
			for _, src := range s.sources {
				if src.matches(qualifier) {
					return nil, nil, nil, errNoColumn(parts[len(parts)-1])
				}
			}
		}
		return nil, nil, nil, abortf(4104, `The multi-part identifier "%s" could not be bound.`, strings.Join(parts, "."))
	}
	return nil, nil, nil, errNoColumn(parts[0])
}

// matches reports whether a qualifier means this source.
func (src *source) matches(q []string) bool {
	last := strings.ToLower(q[len(q)-1])
	if len(q) == 1 {
		return src.alias == last
	}
	if src.alias != "" && src.alias != strings.ToLower(src.name.name) {
		return false
	}
	if strings.ToLower(src.name.name) != last {
		return false
	}
	schema := src.name.schema
	if schema == "" {
		schema = "dbo"
	}
	return q[len(q)-2] == "" || strings.EqualFold(schema, q[len(q)-2])
}
