package savedtables

import (
	"fmt"
	"slices"
	"unsafe"
	"weak"
)

// Copy holds proved copies of all tables of a session. It is immutable.
type Copy struct {
	format Format
	tables []savedTable
}

// savedTable holds the requests that restore a table, so a restore sends exactly what was proved.
type savedTable struct {
	provedTable
	create, load, index string // SQL for before, during and after the load; the last two may be ""
	columns             string // the COLMETADATA of each load
	chunks              []chunk
	inserts             Inserts
}

// Names returns the names of the tables. There may be none.
func (c *Copy) Names() []string {
	names := make([]string, len(c.tables))
	for i := range c.tables {
		names[i] = c.tables[i].name
	}
	return names
}

// HasIdentity reports whether a table has an identity column.
func (c *Copy) HasIdentity() bool {
	return slices.ContainsFunc(c.tables, func(t savedTable) bool { return t.inserts == IdentityInserts })
}

// Size returns the memory that the copy uses, in bytes.
func (c *Copy) Size() int {
	size := int(unsafe.Sizeof(*c))
	for i := range c.tables {
		t := &c.tables[i]
		size += int(unsafe.Sizeof(*t)) + len(t.name) + len(t.create) + len(t.load) + len(t.index) + len(t.columns) + len(t.measure) + len(t.source)
		for _, k := range t.chunks {
			size += int(unsafe.Sizeof(k)) + len(k.data)
		}
	}
	return size
}

// Proof returns the value for Options.Proved.
func (c *Copy) Proof() Proof {
	p := Proof{make([]provedTable, len(c.tables)), weak.Make(c)}
	for i := range c.tables {
		p.tables[i] = c.tables[i].provedTable
	}
	return p
}

// String describes the copy without its rows, so that no log can contain them.
func (c *Copy) String() string { return fmt.Sprintf("%d saved tables", len(c.tables)) }
