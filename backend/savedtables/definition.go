package savedtables

import (
	"fmt"
	"strings"

	"sluice.internal/sluice.git/internal/sqlquote"
	"sluice.internal/sluice.git/tds"
)

// definition is everything about a table but its name and rows. It has no IDs or generated names, so the definition
// of a faithful copy is deeply equal to that of its original.
type definition struct {
	ansiNullsOff bool
	columns      []column
	identity     identity
	indexes      []index // in the order of their IDs, so a clustered index is first
}

type column struct {
	name       string
	typ        columnType
	collation  string
	notNull    bool
	unpadded   bool // created with ANSI_PADDING OFF
	isIdentity bool
	defaultSQL string
}

// identity has decimal integers. It is zero for a table without an identity column.
type identity struct {
	seed, increment string
	last            string // "" until a value is generated
}

type index struct {
	name       string // "" for a constraint
	constraint string // primaryKey, uniqueKey or ""
	clustered  bool
	unique     bool
	ignoreDups bool
	fillFactor int64
	keys       []string // delimited names, each with ASC or DESC
	included   []string // delimited names
}

const (
	primaryKey = "PRIMARY KEY"
	uniqueKey  = "UNIQUE"
)

// clustered returns the clustered index, or nil for a heap.
func (d *definition) clustered() *index {
	if len(d.indexes) == 0 || !d.indexes[0].clustered {
		return nil
	}
	return &d.indexes[0]
}

// createSQL creates the table with its identity counter and clustered index.
func (d *definition) createSQL(name string) string {
	table := sqlquote.Name(name)
	columns := make([]string, len(d.columns))
	for i := range d.columns {
		columns[i] = d.columnSQL(&d.columns[i])
	}
	sql := "CREATE TABLE " + table + " (" + strings.Join(columns, ", ") + ")\n"
	if d.ansiNullsOff {
		sql = "SET ANSI_NULLS OFF\n" + sql + "SET ANSI_NULLS ON\n"
	}
	if d.features()&noPadding != 0 {
		sql = "SET ANSI_PADDING OFF\n" + sql + "SET ANSI_PADDING ON\n"
	}
	if d.identity.last != "" {
		sql += d.counterSQL(table)
	}
	if x := d.clustered(); x != nil {
		sql += x.createSQL(table)
	}
	return sql
}

func (d *definition) columnSQL(c *column) string {
	sql := sqlquote.Name(c.name) + " " + c.typ.String() + c.collateSQL()
	if c.isIdentity {
		sql += " IDENTITY(" + d.identity.seed + ", " + d.identity.increment + ")"
	}
	if c.notNull {
		sql += " NOT"
	}
	sql += " NULL"
	if c.defaultSQL != "" {
		sql += " DEFAULT " + c.defaultSQL
	}
	return sql
}

func (c *column) collateSQL() string {
	if c.collation == "" {
		return ""
	}
	return " COLLATE " + c.collation
}

// counterSQL sets the identity counter of an empty table by inserting a row and deleting it. Every column gets a
// value, so that no default is evaluated. Dynamic SQL ends IDENTITY_INSERT even if the batch is canceled.
func (d *definition) counterSQL(table string) string {
	var names, values []string
	for _, c := range d.columns {
		value := "NULL"
		switch {
		case c.isIdentity:
			value = d.identity.last
		case c.notNull:
			value = c.typ.zero
		}
		names, values = append(names, sqlquote.Name(c.name)), append(values, value)
	}
	sql := fmt.Sprintf("SET IDENTITY_INSERT %[1]s ON INSERT %[1]s (%s) VALUES (%s) DELETE %[1]s SET IDENTITY_INSERT %[1]s OFF",
		table, strings.Join(names, ", "), strings.Join(values, ", "))
	return "EXEC (" + sqlquote.Unicode(sql) + ")\n"
}

// indexSQL creates the nonclustered indexes. They follow the load, which the server might otherwise sort for them.
func (d *definition) indexSQL(name string) string {
	var sql strings.Builder
	for i := range d.indexes {
		if x := &d.indexes[i]; !x.clustered {
			sql.WriteString(x.createSQL(sqlquote.Name(name)))
		}
	}
	return sql.String()
}

func (x *index) createSQL(table string) string {
	kind := "NONCLUSTERED"
	if x.clustered {
		kind = "CLUSTERED"
	}
	var sql string
	switch {
	case x.constraint != "":
		sql = "ALTER TABLE " + table + " ADD " + x.constraint + " " + kind
	case x.unique:
		sql = "CREATE UNIQUE " + kind + " INDEX " + sqlquote.Name(x.name) + " ON " + table
	default:
		sql = "CREATE " + kind + " INDEX " + sqlquote.Name(x.name) + " ON " + table
	}
	var options []string
	if x.ignoreDups {
		options = append(options, "IGNORE_DUP_KEY = ON")
	}
	if x.fillFactor != 0 {
		options = append(options, fmt.Sprint("FILLFACTOR = ", x.fillFactor))
	}
	return sql + clause(" ", x.keys) + clause(" INCLUDE ", x.included) + clause(" WITH ", options) + "\n"
}

// clause returns a keyword with a list in parentheses, or "" if the list is empty.
func clause(keyword string, items []string) string {
	if len(items) == 0 {
		return ""
	}
	return keyword + "(" + strings.Join(items, ", ") + ")"
}

// loadSQL returns the INSERT BULK statement for rows that were exported with the given columns.
func (d *definition) loadSQL(name string, exported []tds.Column) string {
	columns := make([]string, len(d.columns))
	for i := range d.columns {
		c := &d.columns[i]
		columns[i] = sqlquote.Name(c.name) + " " + wireType(c.typ, &exported[i].Type) + c.collateSQL()
	}
	hints := []string{"KEEP_NULLS", "TABLOCK"}
	if x := d.clustered(); x != nil && !x.unique { // a sort would reorder rows with equal keys
		hints = append(hints, clause("ORDER", x.keys))
	}
	return "INSERT BULK " + sqlquote.Name(name) + clause(" ", columns) + clause(" WITH ", hints)
}

// wireType returns the type in which values travel. Older TDS versions get (max) values as text, ntext or image, and
// the newer date types as strings. The server converts them back.
func wireType(t columnType, sent *tds.TypeInfo) string {
	switch {
	case sent.ID == tds.TypeText:
		return "text"
	case sent.ID == tds.TypeNText:
		return "ntext"
	case sent.ID == tds.TypeImage:
		return "image"
	case sent.ID == tds.TypeNVarChar && !sent.PLP():
		return fmt.Sprintf("nvarchar(%d)", sent.Size/2)
	}
	return t.String()
}

// The beginnings of an export.
var selectAll, selectFirstRound = "SELECT * FROM ", fmt.Sprintf("SELECT TOP (%d) * FROM ", firstRound)

// exportSQL reads all rows in one serial scan, in the order that a query without ORDER BY usually sees.
func (d *definition) exportSQL(name string) string { return selectAll + d.sourceSQL(name) }

// sourceSQL is the part of an export that follows FROM.
func (d *definition) sourceSQL(name string) string {
	scan := " WITH (INDEX(0))"
	if x := d.clustered(); x != nil {
		scan = " WITH (INDEX(1)) ORDER BY " + strings.Join(x.keys, ", ")
	}
	return sqlquote.Name(name) + scan + " OPTION (MAXDOP 1)\n"
}

// measureSQL returns the number of rows, up to a limit, and the size of each string column in those rows.
func (d *definition) measureSQL(name string, limit int64) string {
	sums := []string{"COUNT_BIG(*)"}
	for _, c := range d.columns {
		if c.typ.hasLength() {
			sums = append(sums, "SUM(CAST(ISNULL(DATALENGTH("+sqlquote.Name(c.name)+"), 0) AS bigint))")
		}
	}
	return fmt.Sprintf("SELECT %s FROM (SELECT TOP (%d) * FROM %s) AS q\n", strings.Join(sums, ", "), limit, sqlquote.Name(name))
}

// compareSQL counts the distinct rows that two tables do not have equally often. It compares bytes, so that no
// collation hides a difference, and lengths, because the server ignores trailing zero bytes.
func compareSQL(columns []column, original, restored string) string {
	var values, groups []string
	add := func(value, alias string) {
		values, groups = append(values, value+" AS "+alias), append(groups, alias)
	}
	for i, c := range columns {
		name := sqlquote.Name(c.name)
		add(c.typ.asBinary(name), fmt.Sprint("v", i))
		if c.typ.hasLength() {
			add("DATALENGTH("+name+")", fmt.Sprint("n", i))
		}
	}
	return fmt.Sprintf("SELECT COUNT_BIG(*) FROM (SELECT 1 AS d FROM (SELECT 1 AS side, %[1]s FROM %[2]s UNION ALL SELECT -1 AS side, %[1]s FROM %[3]s) AS u "+
		"GROUP BY %[4]s HAVING SUM(side) <> 0) AS q OPTION (MAXDOP 1)\n",
		strings.Join(values, ", "), sqlquote.Name(original), sqlquote.Name(restored), strings.Join(groups, ", "))
}
