package savedtables

import (
	"fmt"
	"unsafe"
	"weak"
)

// Copy holds proved copies of tables of a session. It is immutable.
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
	// counter is SQL that advances the identity counter to anyCount, or "". advance is its result in WithCounters.
	counter, advance string
}

// Names returns the names of the tables. There may be none.
func (c *Copy) Names() []string {
	names := make([]string, c.Len())
	for i := range names {
		names[i] = c.tables[i].name
	}
	return names
}

// Size returns the memory that the copy uses, in bytes.
func (c *Copy) Size() int {
	size := int(unsafe.Sizeof(*c))
	for i := range c.tables {
		t := &c.tables[i]
		size += int(unsafe.Sizeof(*t)) + len(t.name) + len(t.create) + len(t.load) + len(t.index) + len(t.columns) + len(t.measure) + len(t.source)
		size += len(t.counter) + len(t.advance)
		for _, k := range t.chunks {
			size += int(unsafe.Sizeof(k)) + len(k.data)
		}
	}
	return size
}

// Proof returns the value for Options.Proved.
func (c *Copy) Proof() Proof {
	p := Proof{make([]provedTable, c.Len()), weak.Make(c)}
	for i := range p.tables {
		p.tables[i] = c.tables[i].provedTable
	}
	return p
}

// String describes the copy without its rows, so that no log can contain them.
func (c *Copy) String() string { return fmt.Sprintf("%d saved tables", len(c.tables)) }
