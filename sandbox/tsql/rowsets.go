package tsql

import (
	"slices"
	"strconv"
	"strings"
)

// A rowSet holds the generated rows of a system view or function. It becomes a common table expression (CTE) with only
// the columns that a query uses, because copying the others would take most of a catalog query's time.
type rowSet struct {
	sysRows
	name    string    // of the CTE
	values  [][]Value // generated when the statement is compiled
	param   string    // the SQLite parameter that has json
	json    string    // the used columns of values
	aliases []string  // of the sources that read the CTE
}

// newRowSet generates a system view's rows for the statement.
func (c *compiler) newRowSet(of sysRows) *rowSet {
	c.nalias++
	c.virtual = true
	set := &rowSet{sysRows: of, name: "sys" + strconv.Itoa(c.nalias), values: of.rows(c.s)}
	set.param = c.sqlOf(&boundExpr{t: tNVarCharMax, literal: true, eval: func(*ectx) (Value, error) { return set.json, nil }})
	c.rowSets = append(c.rowSets, set)
	return set
}

// addRowSet adds a source that reads set to sc, and returns its text for the FROM clause.
func (c *compiler) addRowSet(sc *scope, alias string, name tableName, set *rowSet) string {
	sql := c.addSource(sc, alias, name, set.name, set.cols, nil)
	set.aliases = append(set.aliases, sc.sources[len(sc.sources)-1].sql)
	return sql
}

// withClause returns the CTEs that must precede a query's SQLite text, or "".
func (c *compiler) withClause(sql string) (string, error) {
	ctes := slices.Clone(c.prefix)
	if len(c.rowSets) > 0 {
		used := columnsIn(sql + strings.Join(c.prefix, ","))
		for _, set := range c.rowSets {
			cte, err := set.cte(used)
			if err != nil {
				return "", err
			}
			ctes = append(ctes, cte)
		}
	}
	if len(ctes) == 0 {
		return "", nil
	}
	return "WITH RECURSIVE " + strings.Join(ctes, ",") + " ", nil
}

// aliasColumn is a reference such as t3.c5.
type aliasColumn struct{ alias, column string }

// columnsIn returns the qualified columns in SQLite text.
func columnsIn(sql string) map[aliasColumn]bool {
	used := map[aliasColumn]bool{}
	isSeparator := func(r rune) bool { return r != '.' && (r < 'a' || r > 'z') && (r < '0' || r > '9') }
	for word := range strings.FieldsFuncSeq(sql, isSeparator) {
		if alias, column, ok := strings.Cut(word, "."); ok {
			used[aliasColumn{alias, column}] = true
		}
	}
	return used
}

// cte returns the set's definition, and encodes the rows for it. A series needs all columns, and every CTE at least one.
func (set *rowSet) cte(used map[aliasColumn]bool) (text string, err error) {
	var cols []sourceColumn
	rows := make([][]Value, len(set.values))
	var names, parts []string
	for i, col := range set.cols {
		isUsed := slices.ContainsFunc(set.aliases, func(alias string) bool { return used[aliasColumn{alias, col.sql}] })
		if isUsed || i == 0 || set.more != nil {
			parts = append(parts, fromJSON(col.t, "value->>"+strconv.Itoa(len(cols))))
			names = append(names, col.sql)
			cols = append(cols, col)
			for j, row := range set.values {
				rows[j] = append(rows[j], row[i])
			}
		}
	}
	set.json, err = jsonRows(cols, rows)
	sql := "SELECT " + strings.Join(parts, ",") + " FROM jsonb_each(" + set.param + ")"
	if set.more != nil {
		next := slices.Clone(names)
		for at, text := range set.more.next {
			next[at-1] = text
		}
		sql += " UNION ALL SELECT " + strings.Join(next, ",") + " FROM " + set.name + " WHERE " + set.more.where
	}
	return set.name + "(" + strings.Join(names, ",") + ") AS MATERIALIZED (" + sql + ")", err
}
