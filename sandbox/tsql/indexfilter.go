package tsql

import (
	"cmp"
	"fmt"
	"strings"
)

// indexFilter translates the WHERE clause of a filtered index for SQLite, which accepts no
// parameters there. Such a clause compares columns with constants, joined by AND.
func (r *runner) indexFilter(t *table, e expr) (string, error) {
	switch x := e.(type) {
	case *logicExpr:
		if x.and {
			left, leftErr := r.indexFilter(t, x.l)
			right, rightErr := r.indexFilter(t, x.r)
			return left + " AND " + right, cmp.Or(leftErr, rightErr)
		}
	case *isNullExpr:
		if x.not {
			return r.filterComparison(t, x.e, "IS NOT NULL")
		}
		return r.filterComparison(t, x.e, "IS NULL")
	case *cmpExpr:
		return r.filterComparison(t, x.l, x.op, x.r)
	case *inExpr:
		if !x.not && x.sub == nil {
			return r.filterComparison(t, x.e, "IN", x.list...)
		}
	}
	return "", errIndexFilter(t)
}

func errIndexFilter(t *table) error {
	return abortf(10735, "Incorrect WHERE clause for filtered index on table '%s'.", t.name).class(15)
}

func (r *runner) filterComparison(t *table, left expr, op string, constants ...expr) (string, error) {
	name, ok := left.(*colExpr)
	if !ok {
		return "", errIndexFilter(t)
	}
	_, c := t.col(name.parts[len(name.parts)-1])
	if c == nil {
		return "", errNoColumn(strings.Join(name.parts, "."))
	}
	if len(constants) == 0 {
		return c.sql + " " + op, nil
	}
	literals := make([]string, len(constants))
	for i, e := range constants {
		v, from, err := r.eval(e, false)
		if err == nil {
			v, err = convert(v, from, c.t, convOpts{})
		}
		if err != nil {
			return "", err
		}
		literals[i] = storeLiteral(encode(v, c.t))
	}
	return c.sql + " " + op + " (" + strings.Join(literals, ",") + ")", nil
}

// storeLiteral writes an encoded value in SQLite's syntax.
func storeLiteral(v driverValue) string {
	switch x := v.(type) {
	case nil:
		return "NULL"
	case string:
		return "'" + strings.ReplaceAll(x, "'", "''") + "'"
	case []byte:
		return fmt.Sprintf("x'%x'", x)
	}
	return fmt.Sprint(v)
}
