package leak

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

// columnType is a type that Sluice can save, with literals that include its extremes.
type columnType struct {
	declaration string
	values      []string
}

var (
	narrowTexts = []string{"''", "' '", "'a'", "'A  '", "'it''s'", "'größe €'", "'a' + CHAR(0) + 'b'"}
	wideTexts   = append([]string{"N'Ωμέγα'", "N'😀'"}, narrowTexts...)
	shortBytes  = []string{"0x", "0x00", "0x0100", "0xFFFE"}
	longText71  = "REPLICATE(CAST('0123456789' AS varchar(max)), 900)"
)

var columnTypes = []columnType{
	{"bit", []string{"0", "1"}},
	{"tinyint", []string{"0", "255"}},
	{"smallint", []string{"-32768", "7"}},
	{"int", []string{"-2147483648", "0", "2147483647"}},
	{"bigint", []string{"-9223372036854775807", "9223372036854775807"}},
	{"numeric(9, 2)", []string{"0", "-0.01", "9999999.99"}},
	{"decimal(19, 0)", []string{"1", "-9999999999999999999"}},
	{"decimal(38, 10)", []string{"0.0000000001", "-9999999999999999999999999999.9999999999"}},
	{"money", []string{"-922337203685477.5807", "0.0001"}},
	{"smallmoney", []string{"214748.3647", "-1"}},
	{"real", []string{"0.1", "-3.4e38"}},
	{"float", []string{"0.1e0", "1.7e308", "2.3e-308"}},
	{"smalldatetime", []string{"'19000101'", "'20790606 23:59'"}},
	{"datetime", []string{"'17530101'", "'20240102 03:04:05.003'", "'99991231 23:59:59.997'"}},
	{"date", []string{"'00010101'", "'20240102'", "'99991231'"}},
	{"time(0)", []string{"'00:00:00'", "'23:59:59'"}},
	{"time(7)", []string{"'01:02:03.0000001'", "'23:59:59.9999999'"}},
	{"datetime2(3)", []string{"'2024-01-02T03:04:05.678'", "'00010101'"}},
	{"datetime2(7)", []string{"'9999-12-31T23:59:59.9999999'"}},
	{"datetimeoffset(2)", []string{"'2024-01-02T00:04:05.67+14:00'", "'2024-01-02T23:04:05-03:30'"}},
	{"uniqueidentifier", []string{"'00112233-4455-6677-8899-AABBCCDDEEFF'", "'00000000-0000-0000-0000-000000000000'"}},
	{"char(10)", narrowTexts},
	{"varchar(20)", narrowTexts},
	{"varchar(8000) COLLATE Latin1_General_CS_AS", narrowTexts},
	{"nchar(8) COLLATE Latin1_General_BIN2", wideTexts},
	{"nvarchar(40)", wideTexts},
	{"sysname", wideTexts},
	{"binary(4)", shortBytes},
	{"varbinary(10)", shortBytes},
	{"varchar(max)", append([]string{longText71}, narrowTexts...)},
	{"nvarchar(max)", append([]string{longText71}, wideTexts...)},
	{"varbinary(max)", append([]string{"CAST(" + longText71 + " AS varbinary(max))"}, shortBytes...)},
	{"text", append([]string{longText71}, narrowTexts...)},
	{"ntext", wideTexts},
	{"image", shortBytes},
}

// unsavedFeatures are parts of a table's definition that keep its client pinned.
var unsavedFeatures = []string{"CHECK (k <> 13)", "twice AS k * 2", "document xml NULL", "anything sql_variant NULL", "rare int SPARSE NULL"}

// tableColumn is a random column.
type tableColumn struct {
	columnType
	name, deflt string
	nullable    bool
}

// tableShape is a random #table. Every table has the columns k and v, which the programs filter and change.
type tableShape struct {
	name     string // in brackets if necessary
	identity string // the definition of the column id; empty if there is none
	columns  []tableColumn
	extras   []string // constraints and unsavedFeatures
	indexes  []string // statements that follow CREATE TABLE
}

func randomShape(r *rand.Rand, name string) *tableShape {
	s := &tableShape{name: name}
	if r.IntN(2) == 0 {
		s.identity = "id " + pickRandom(r, "int IDENTITY", "int IDENTITY(100, 5)", "bigint IDENTITY(-3, -2)", "numeric(12, 0) IDENTITY(0, 1)")
	}
	for i := range pickRandom(r, 0, 1, 3, 6, 12) {
		c := tableColumn{columnType: pickRandom(r, columnTypes...), nullable: r.IntN(3) > 0}
		c.name = fmt.Sprintf(pickRandom(r, "c%d", "C%d", "[col %d]", "[a]]b%d]", "[ü'%d]"), i)
		if r.IntN(4) == 0 {
			c.deflt = pickRandom(r, c.values...)
		}
		s.columns = append(s.columns, c)
	}
	// With two unique indexes, the emulator's error would depend on the order in which they were created.
	switch r.IntN(6) {
	case 0:
		s.extras = append(s.extras, "PRIMARY KEY "+pickRandom(r, "(k)", "(k DESC, v)", "NONCLUSTERED (k)", "(k) WITH (IGNORE_DUP_KEY = ON)"))
	case 1:
		s.extras = append(s.extras, "UNIQUE "+pickRandom(r, "(k)", "CLUSTERED (v, k)"))
	case 2:
		s.indexes = append(s.indexes, "CREATE "+pickRandom(r, "UNIQUE", "CLUSTERED", "UNIQUE CLUSTERED")+" INDEX main ON "+name+" (k DESC)")
	}
	if r.IntN(4) == 0 {
		s.indexes = append(s.indexes, "CREATE INDEX [by v] ON "+name+pickRandom(r, " (v)", " (v DESC) INCLUDE (k) WITH (FILLFACTOR = 70)"))
	}
	if r.IntN(25) == 0 {
		s.extras = append(s.extras, pickRandom(r, unsavedFeatures...))
	}
	return s
}

func (s *tableShape) create() string {
	parts := []string{"k int NOT NULL", "v int NOT NULL DEFAULT 7"}
	if s.identity != "" {
		parts = slices.Insert(parts, len(s.columns)%3, s.identity)
	}
	for _, c := range s.columns {
		definition := c.name + " " + c.declaration + map[bool]string{true: " NULL", false: " NOT NULL"}[c.nullable]
		if c.deflt != "" {
			definition += " DEFAULT " + c.deflt
		}
		parts = append(parts, definition)
	}
	return fmt.Sprintf("CREATE TABLE %s (%s) %s", s.name, strings.Join(append(parts, s.extras...), ", "), strings.Join(s.indexes, " "))
}

// randomRow returns a column list and values that begin with k. It omits some columns that may be omitted.
func (s *tableShape) randomRow(r *rand.Rand, k string) (columns, values string) {
	columns, values = "k", k
	for _, c := range s.columns {
		value := pickRandom(r, c.values...)
		if c.nullable && r.IntN(3) == 0 {
			value = "NULL"
		}
		if !c.nullable && c.deflt == "" || r.IntN(4) > 0 {
			columns, values = columns+", "+c.name, values+", "+value
		}
	}
	return columns, values
}

// guardedDrop is the statement with which a report removes the table of its last run.
func guardedDrop(name string) string {
	return fmt.Sprintf("IF OBJECT_ID('tempdb..%[1]s') IS NOT NULL DROP TABLE %[1]s", name)
}
