package savedtables

import (
	"fmt"
	"slices"
	"strings"

	"sluice.internal/sluice.git/internal/sqlquote"
)

// Two collations that every SQL Server has. The first ignores case.
const (
	usualCollation  = "SQL_Latin1_General_CP1_CI_AS"
	binaryCollation = "Latin1_General_BIN"
)

// sampleValue is a type with two literals that differ only slightly.
type sampleValue struct {
	typ  columnType
	a, b string
}

func typeNamed(name string, size, precision, scale int64) columnType {
	for _, t := range dataTypes {
		if t.name == name {
			return t.withArguments(size, precision, scale)
		}
	}
	return columnType{}
}

// sampleValues covers every allowed type.
func sampleValues() []sampleValue {
	plain := func(name string) columnType { return typeNamed(name, 0, 0, 0) }
	sized := func(name string, size int64) columnType { return typeNamed(name, size, 0, 0) }
	return []sampleValue{
		{plain("bit"), "0", "1"},
		{plain("tinyint"), "254", "255"},
		{plain("smallint"), "-32767", "-32766"},
		{plain("int"), "2147483646", "2147483647"},
		{plain("bigint"), "9223372036854775806", "9223372036854775807"},
		{typeNamed("decimal", 0, 38, 4), "-12345678901.2345", "-12345678901.2346"},
		{typeNamed("numeric", 0, 9, 2), "0.01", "-0.01"},
		{plain("money"), "12345678901.2345", "12345678901.2346"},
		{plain("smallmoney"), "-1.0001", "-1.0002"},
		{plain("real"), "1.0000001e0", "1.0000002e0"},
		{plain("float"), "1.00000000000001e0", "1.00000000000002e0"},
		{plain("date"), "'2024-02-28'", "'2024-02-29'"},
		{typeNamed("time", 0, 0, 7), "'23:59:59.9999998'", "'23:59:59.9999999'"},
		{plain("smalldatetime"), "'2024-03-04T05:06:00'", "'2024-03-04T05:07:00'"},
		{plain("datetime"), "'2024-03-04T05:06:07.993'", "'2024-03-04T05:06:07.997'"},
		{typeNamed("datetime2", 0, 0, 7), "'2024-03-04T05:06:07.1234567'", "'2024-03-04T05:06:07.1234568'"},
		{typeNamed("datetimeoffset", 0, 0, 3), "'2024-03-04T05:06:07.123+01:00'", "'2024-03-04T04:06:07.123+00:00'"},
		{plain("uniqueidentifier"), "'01234567-89AB-CDEF-0123-456789ABCDEE'", "'01234567-89AB-CDEF-0123-456789ABCDEF'"},
		{sized("char", 3), "'a'", "'A'"},
		{sized("varchar", 10), "''", "' '"},
		{sized("nchar", 6), "N'\u0436'", "N'\u0416'"},
		{sized("nvarchar", 20), "N'a'", "N'a '"},
		{sized("sysname", 256), "N'a'", "N'A'"},
		{sized("binary", 3), "0x010203", "0x010204"},
		{sized("varbinary", 10), "0x01", "0x0100"},
		{sized("varchar", unlimited), "N'\u00e9'", "N'\u00c9'"},
		{sized("nvarchar", unlimited), "N''", "N' '"},
		{sized("varbinary", unlimited), "0x", "0x00"},
		{plain("text"), "'a'", "'A'"},
		{plain("ntext"), "N'\u0436'", "N'\u0416'"},
		{plain("image"), "0x0102", "0x0103"},
	}
}

// sample is a table with allowed features.
type sample struct {
	of         Features // the feature under test; 0 if every table depends on the test
	feature    string
	definition definition
	rows       string // the list after VALUES; may be ""
	// mayBeRefused means that some servers do not describe the feature. It is enough that they reveal it.
	mayBeRefused bool
}

// createSQL creates and fills the table.
func (s *sample) createSQL(name string) string {
	d := s.definition
	if s.rows != "" {
		d.identity.last = "" // the rows advance the counter
	}
	sql := d.createSQL(name) + d.indexSQL(name)
	if s.rows != "" {
		sql += "INSERT " + sqlquote.Name(name) + " VALUES " + s.rows + "\n"
	}
	return sql
}

// typesOf returns nullable columns of the allowed types that belong to a feature, and rows with the first literals, the
// second ones, and NULLs.
func typesOf(f Features) (columns []column, a, b, nulls string) {
	var first, second []string
	for i, v := range sampleValues() {
		if v.typ.feature() != f {
			continue
		}
		c := column{name: fmt.Sprint("c", i), typ: v.typ}
		if v.typ.characters {
			c.collation = usualCollation
		}
		columns = append(columns, c)
		first, second = append(first, v.a), append(second, v.b)
	}
	return columns, clause("", first), clause("", second), clause("", slices.Repeat([]string{"NULL"}, len(columns)))
}

// typeFeatures are the values of columnType.feature.
var typeFeatures = []Features{0, newerDates, maxTypes, textTypes}

// samples returns tables that have every allowed feature between them. Each has at most one of Features, except that
// the test of the identity counter uses all types that are not disabled.
func samples(disabled Features) (all []sample) {
	integer, text := typeNamed("int", 0, 0, 0), typeNamed("varchar", 10, 0, 0)
	id := column{name: "id", typ: integer, notNull: true}
	odd, n := column{name: "a] 'b", typ: text, collation: binaryCollation}, column{name: "n", typ: integer}
	counter := id
	counter.isIdentity = true
	required := []column{counter}
	for _, f := range typeFeatures {
		columns, a, b, nulls := typesOf(f)
		all = append(all, sample{of: f, feature: "data types", definition: definition{columns: columns}, rows: strings.Join([]string{b, a, nulls, a}, ", ")})
		for _, c := range columns {
			c.notNull = true
			if f&disabled == 0 {
				required = append(required, c)
			}
		}
	}
	var unpadded []column
	for _, name := range []string{"char", "varchar", "binary", "varbinary"} {
		c := column{name: "c_" + name, typ: typeNamed(name, 3, 0, 0), unpadded: true}
		if c.typ.characters {
			c.collation = usualCollation
		}
		unpadded = append(unpadded, c)
	}
	return append(all, []sample{
		{feature: "NOT NULL and collations", definition: definition{columns: []column{id, odd}}, rows: "(1, 'x'), (2, 'X')"},
		{of: identities, feature: "the identity counter of an empty table", definition: definition{columns: required, identity: identity{"5", "2", "41"}}},
		{of: identities, feature: "identity values", definition: definition{columns: []column{counter, n}, identity: identity{"7", "3", "10"}}, rows: "(2), (1)"},
		{of: identities, feature: "an unused identity", definition: definition{columns: required[:1], identity: identity{"-1", "-1", ""}}, mayBeRefused: true},
		{
			of: indexes, feature: "keys and indexes",
			definition: definition{
				columns: []column{id, odd, n},
				indexes: []index{
					{constraint: primaryKey, clustered: true, unique: true, fillFactor: 90, keys: []string{"[id] DESC"}},
					{constraint: uniqueKey, unique: true, ignoreDups: true, fillFactor: 90, keys: []string{"[n] ASC", "[id] ASC"}},
					{name: "ix", fillFactor: 80, keys: []string{"[a]] 'b] ASC"}, included: []string{"[n]"}},
				},
			},
			rows: "(1, 'x', 2), (2, 'X', 1)",
		},
		{
			of: defaults, feature: "defaults",
			definition: definition{columns: []column{{name: "n", typ: integer, defaultSQL: "((7))"}, {name: "s", typ: text, collation: usualCollation, defaultSQL: "('x')"}}},
			rows:       "(NULL, NULL), (1, 'y')", mayBeRefused: true,
		},
		{of: noPadding, feature: "ANSI_PADDING OFF", definition: definition{columns: unpadded}, rows: "('a ', 'a ', 0x0100, 0x0100), (' ', ' ', 0x00, 0x00)"},
	}...)
}

// filteredIndexOptions are required for a filtered index, beside Settings. They end with the dynamic SQL that sets them.
const filteredIndexOptions = "SET QUOTED_IDENTIFIER ON SET ANSI_WARNINGS ON SET ARITHABORT ON SET CONCAT_NULL_YIELDS_NULL ON SET NUMERIC_ROUNDABORT OFF "

// exclusion creates a table with a feature that is not allowed. {table} stands for the name of the table, and {name}
// for another unique name.
type exclusion struct{ feature, sql string }

// exclusions are listed under the feature that is disabled if the catalog hides them.
var exclusions = map[Features][]exclusion{
	0: {
		{"a CHECK constraint", "CREATE TABLE {table} (a int CHECK (a > 0))"},
		{"a computed column", "CREATE TABLE {table} (a int, b AS a + 1)"},
		{"rowversion", "CREATE TABLE {table} (a int, b rowversion)"},
		{"sql_variant", "CREATE TABLE {table} (a sql_variant)"},
		{"xml", "CREATE TABLE {table} (a xml)"},
		{"hierarchyid", "CREATE TABLE {table} (a hierarchyid)"},
		{"a sparse column", "CREATE TABLE {table} (a int, b int SPARSE NULL)"},
		{"ROWGUIDCOL", "CREATE TABLE {table} (a uniqueidentifier ROWGUIDCOL)"},
		{"a UTF-8 collation", "CREATE TABLE {table} (a varchar(10) COLLATE Latin1_General_100_CI_AS_SC_UTF8)"},
		{"a masked column", "CREATE TABLE {table} (a int MASKED WITH (FUNCTION = 'default()'))"},
		{"a columnstore index", "CREATE TABLE {table} (a int) CREATE NONCLUSTERED COLUMNSTORE INDEX ix ON {table} (a)"},
		{"statistics", "CREATE TABLE {table} (a int) CREATE STATISTICS st ON {table} (a)"},
		{"data compression", "CREATE TABLE {table} (a int) WITH (DATA_COMPRESSION = ROW)"},
		{"LOCK_ESCALATION", "CREATE TABLE {table} (a int) ALTER TABLE {table} SET (LOCK_ESCALATION = DISABLE)"},
	},
	identities: {{"NOT FOR REPLICATION", "CREATE TABLE {table} (a int IDENTITY(1, 1) NOT FOR REPLICATION)"}},
	indexes: {
		{"a named key", "CREATE TABLE {table} (a int CONSTRAINT {name} PRIMARY KEY)"},
		{"a filtered index", "CREATE TABLE {table} (a int) EXEC (N'" + filteredIndexOptions + "CREATE INDEX ix ON {table} (a) WHERE a > 0')"},
		{"a disabled index", "CREATE TABLE {table} (a int) CREATE INDEX ix ON {table} (a) ALTER INDEX ix ON {table} DISABLE"},
		{"an index option", "CREATE TABLE {table} (a int) CREATE INDEX ix ON {table} (a) WITH (ALLOW_ROW_LOCKS = OFF)"},
	},
	defaults:  {{"a named default", "CREATE TABLE {table} (a int CONSTRAINT {name} DEFAULT 1)"}},
	noPadding: {{"mixed settings of ANSI_PADDING", "SET ANSI_PADDING OFF CREATE TABLE {table} (a varchar(10)) SET ANSI_PADDING ON ALTER TABLE {table} ADD b varchar(10)"}},
}
