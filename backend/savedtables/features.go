package savedtables

import (
	"slices"
	"strings"
)

// Features is a set of the allowed features that only some tables have. If one fails the self-check, only the tables
// with that feature are refused. The numbers pass between releases, so they must not change.
type Features uint8

const (
	newerDates Features = 1 << iota
	maxTypes
	textTypes
	identities
	indexes
	defaults
	noPadding

	allFeatures = noPadding<<1 - 1
)

// optionalFeature describes one member of Features.
type optionalFeature struct {
	bit  Features
	name string
	// forms create a table for each way to have the feature, like exclusion.sql. Disabling a feature is safe only if the
	// catalog reveals all of them.
	forms []string
}

var optionalFeatures = []optionalFeature{
	{newerDates, "a date, time, datetime2 or datetimeoffset column", tablesWith("date", "time", "datetime2", "datetimeoffset")},
	{maxTypes, "a (max) column", tablesWith("varchar(max)", "nvarchar(max)", "varbinary(max)")},
	{textTypes, "a text, ntext or image column", tablesWith("text", "ntext", "image")},
	{identities, "an identity", tablesWith("int IDENTITY(1, 1)")},
	{indexes, "a key or an index", append(tablesWith("int PRIMARY KEY", "int UNIQUE"),
		"CREATE TABLE {table} (a int) CREATE INDEX ix ON {table} (a)", "CREATE TABLE {table} (a int) CREATE CLUSTERED INDEX ix ON {table} (a)")},
	{defaults, "a default", tablesWith("int DEFAULT 1")},
	// Microsoft has deprecated this option. A server that ignores it keeps the blank, and has nothing to reveal.
	{noPadding, "ANSI_PADDING OFF", []string{"SET ANSI_PADDING OFF CREATE TABLE {table} (a varchar(10)) INSERT {table} VALUES ('a ') " +
		"IF EXISTS (SELECT * FROM {table} WHERE DATALENGTH(a) = 2) DROP TABLE {table}"}},
}

func tablesWith(columns ...string) (sql []string) {
	for _, c := range columns {
		sql = append(sql, "CREATE TABLE {table} (a "+c+")")
	}
	return sql
}

// String completes the phrase "a table with".
func (f Features) String() string {
	var names []string
	for _, o := range optionalFeatures {
		if f&o.bit != 0 {
			names = append(names, o.name)
		}
	}
	return strings.Join(names, ", or ")
}

// Allow returns a Failure if any of the features that a table uses are among the disabled ones, f.
func (f Features) Allow(used Features) error {
	if f&used == 0 {
		return nil
	}
	return fail(Unsupported, "", "the server has failed the self-check for tables with "+(f&used).String())
}

// Features returns the features of all tables.
func (c *Copy) Features() (f Features) {
	for i := range c.tables {
		f |= c.tables[i].features
	}
	return f
}

func (d *definition) features() (f Features) {
	for _, c := range d.columns {
		f |= c.typ.feature()
		if c.isIdentity {
			f |= identities
		}
		if c.defaultSQL != "" {
			f |= defaults
		}
		if c.unpadded {
			f |= noPadding
		}
	}
	if len(d.indexes) > 0 {
		f |= indexes
	}
	return f
}

// feature returns 0 for a basic type.
func (t columnType) feature() Features {
	switch {
	case t.form == scaledType, t.name == "date":
		return newerDates
	case t.form == longType:
		return textTypes
	case t.size == unlimited:
		return maxTypes
	}
	return 0
}

// mixesPadding reports whether no single setting of ANSI_PADDING creates all columns. The setting has no effect on a
// char or binary column that is NOT NULL.
func (d *definition) mixesPadding() bool {
	return d.features()&noPadding != 0 && slices.ContainsFunc(d.columns, func(c column) bool {
		alwaysPads := c.notNull && !strings.HasPrefix(c.typ.name, "var")
		return c.typ.hasPadding() && !c.unpadded && !alwaysPads
	})
}
