package savedtables

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
)

// A client's tables are restored and saved one by one, so copies are split and joined. The parts share their rows.

// Len returns the number of tables. Here and in most other methods, a nil Copy is empty.
func (c *Copy) Len() int {
	if c == nil {
		return 0
	}
	return len(c.tables)
}

// Split returns the tables whose names are chosen, and the others.
func (c *Copy) Split(chosen func(name string) bool) (in, out *Copy) {
	if c == nil {
		return new(Copy), new(Copy)
	}
	in, out = &Copy{format: c.format}, &Copy{format: c.format}
	for i := range c.tables {
		part := out
		if chosen(c.tables[i].name) {
			part = in
		}
		part.tables = append(part.tables, c.tables[i])
	}
	in.tables, out.tables = slices.Clip(in.tables), slices.Clip(out.tables)
	return in, out
}

// With returns the tables of both copies, which must have no table in common.
func (c *Copy) With(o *Copy) *Copy {
	switch {
	case o.Len() == 0:
		return c
	case c.Len() == 0:
		return o
	}
	both := &Copy{format: c.format, tables: slices.Concat(c.tables, o.tables)}
	slices.SortFunc(both.tables, func(a, b savedTable) int { return cmp.Compare(a.name, b.name) })
	return both
}

// rowBytes returns the size that counts toward MaxBytes.
func (c *Copy) rowBytes() (size int) {
	for i := range c.Len() {
		for _, k := range c.tables[i].chunks {
			size += k.size
		}
	}
	return size
}

// Counted returns the names of the tables that have an identity column.
func (c *Copy) Counted() (names []string) {
	for i := range c.Len() {
		if c.tables[i].counter != "" {
			names = append(names, c.tables[i].name)
		}
	}
	return names
}

// anyCount stands for the value in savedTable.counter. No name contains it.
const anyCount = "\x00"

var countPattern = regexp.MustCompile(`^-?[0-9]{1,38}$`)

// WithCounters returns a copy whose identity counters have advanced to the given values, by name of table.
func (c *Copy) WithCounters(last map[string]string) *Copy {
	advanced := &Copy{format: c.format, tables: slices.Clone(c.tables)}
	for i := range advanced.tables {
		if t := &advanced.tables[i]; countPattern.MatchString(last[t.name]) {
			t.advance = strings.ReplaceAll(t.counter, anyCount, last[t.name])
		}
	}
	return advanced
}

// counterTemplate returns the value for savedTable.counter.
func (d definition) counterTemplate(table string) string {
	d.identity.last = anyCount
	return d.counterSQL(table)
}
