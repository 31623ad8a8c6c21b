package savedtables

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math"
	"unsafe"

	"sluice.internal/sluice.git/tds"
)

// Copy holds proved copies of all tables of a session. It is immutable.
type Copy struct {
	format Format
	tables []savedTable
}

// savedTable holds the requests that restore a table. A process that receives it in an upgrade therefore sends what
// was proved, even if its own version would write other SQL.
type savedTable struct {
	name                string
	create, load, index string // SQL for before, during and after the load; the last two may be ""
	columns             string // the COLMETADATA of each load
	chunks              []chunk
	digest              [sha256.Size]byte
}

// Names returns the names of the tables. There may be none.
func (c *Copy) Names() []string {
	names := make([]string, len(c.tables))
	for i := range c.tables {
		names[i] = c.tables[i].name
	}
	return names
}

// Size returns the memory that the copy uses, in bytes.
func (c *Copy) Size() int {
	size := int(unsafe.Sizeof(*c))
	for i := range c.tables {
		t := &c.tables[i]
		size += int(unsafe.Sizeof(*t)) + len(t.name) + len(t.create) + len(t.load) + len(t.index) + len(t.columns)
		for _, k := range t.chunks {
			size += int(unsafe.Sizeof(k)) + len(k.data)
		}
	}
	return size
}

// Proof returns the value for Options.Proved.
func (c *Copy) Proof() Proof {
	p := make(Proof, len(c.tables))
	for i := range c.tables {
		p[i] = c.tables[i].digest
	}
	return p
}

// String describes the copy without its rows, so that no log can contain them.
func (c *Copy) String() string { return fmt.Sprintf("%d saved tables", len(c.tables)) }

// encodingVersion is the first byte of an encoded Copy.
const encodingVersion = 1

// ErrEncoding means that Decode was given a damaged copy, or one in an unknown version.
var ErrEncoding = errors.New("savedtables: invalid encoding of a copy")

// AppendBinary appends the copy in the form that Decode reads.
func (c *Copy) AppendBinary(dst []byte) ([]byte, error) {
	start := len(dst)
	number := func(n int) { dst = binary.AppendUvarint(dst, uint64(n)) }
	text := func(s string) {
		number(len(s))
		dst = append(dst, s...)
	}
	var encryption byte
	if c.format.Encryption {
		encryption = 1
	}
	dst = binary.AppendUvarint(append(dst, encodingVersion, encryption), uint64(c.format.Version))
	number(len(c.tables))
	for i := range c.tables {
		t := &c.tables[i]
		for _, s := range []string{t.name, t.create, t.load, t.index, t.columns, string(t.digest[:])} {
			text(s)
		}
		number(len(t.chunks))
		for _, k := range t.chunks {
			number(k.rows)
			number(k.size)
			text(k.data)
		}
	}
	return binary.LittleEndian.AppendUint32(dst, crc32.ChecksumIEEE(dst[start:])), nil
}

// Decode reads a copy that another process has encoded. The result does not alias b.
func Decode(b []byte) (*Copy, error) {
	end := len(b) - crc32.Size
	if end < 1 || b[0] != encodingVersion || crc32.ChecksumIEEE(b[:end]) != binary.LittleEndian.Uint32(b[end:]) {
		return nil, ErrEncoding
	}
	d := decoder{b: b[1:end], bytesLeft: MaxBytes}
	c := &Copy{format: Format{Encryption: d.number(1) == 1, Version: tds.Version(d.number(math.MaxUint32))}}
	for range d.number(MaxTables) {
		c.tables = append(c.tables, d.table())
	}
	if d.failed || len(d.b) > 0 {
		return nil, ErrEncoding
	}
	return c, nil
}

type decoder struct {
	b         []byte
	bytesLeft uint64 // how many more bytes of rows the copy may have
	failed    bool
}

func (d *decoder) number(limit uint64) uint64 {
	n, size := binary.Uvarint(d.b)
	if d.failed || size <= 0 || n > limit {
		d.failed = true
		return 0
	}
	d.b = d.b[size:]
	return n
}

func (d *decoder) text() string {
	n := d.number(math.MaxInt32)
	if n > uint64(len(d.b)) {
		d.failed = true
		return ""
	}
	s := string(d.b[:n])
	d.b = d.b[n:]
	return s
}

func (d *decoder) table() savedTable {
	t := savedTable{name: d.text(), create: d.text(), load: d.text(), index: d.text(), columns: d.text()}
	digest := d.text()
	d.failed = d.failed || len(digest) != len(t.digest)
	copy(t.digest[:], digest)
	for range d.number(MaxBytes/chunkSize + 1) {
		k := chunk{rows: int(d.number(MaxBytes)), size: int(d.number(d.bytesLeft)), data: d.text()}
		d.bytesLeft -= uint64(k.size)
		t.chunks = append(t.chunks, k)
	}
	return t
}
