package tds

import "fmt"

// tableWalker steps over a table-valued parameter (MS-TDS 2.2.5.5.5), one field at a time. It
// keeps only the layout of the columns, so the number and size of the rows do not matter.
type tableWalker struct {
	stage       tableStage
	columnsLeft int           // columns whose metadata is still to come
	columns     []tableColumn // the columns that have values in the rows
	column      int           // index of the current value in its row
}

type tableColumn struct {
	form valueForm
	size int // size of a fixed-length value
}

type tableStage byte

const (
	tableColumnCount tableStage = iota // at the number of columns
	tableMetadata                      // at a column, or at an ordering token after the columns
	tableRow                           // at the token of a row, or at the end of the rows
	tableValue                         // at a value
	tableChunk                         // at the length of a PLP chunk
	tableEnded
)

// step reads the next field, and returns the number of data bytes that follow it. If it sets c.err,
// the walker is unchanged, so an incomplete field can be read again.
func (t *tableWalker) step(c *cursor) (data uint64) {
	next := *t
	switch t.stage {
	case tableColumnCount:
		next.stage = tableMetadata
		if n := c.u16(); n != tvpNoColumns {
			next.columnsLeft = int(n)
		}
	case tableMetadata:
		data = next.readMetadata(c)
	case tableRow:
		next.readRowToken(c)
	case tableValue:
		data = next.readLength(c)
	case tableChunk:
		data = uint64(c.u32())
		if data == 0 {
			next.moveToColumn(t.column + 1)
		}
	}
	if c.err != nil {
		return 0
	}
	*t = next
	return data
}

func (t *tableWalker) readMetadata(c *cursor) (data uint64) {
	if t.columnsLeft > 0 {
		return t.readColumn(c)
	}
	switch token := c.u8(); token {
	case tvpOrderUnique:
		return 3 * uint64(c.u16())
	case tvpColumnOrder:
		return 2 * uint64(c.u16())
	case tvpEnd:
		t.stage = tableRow
	default:
		c.err = unknownTableToken(token)
	}
	return 0
}

// readColumn reads the metadata of a column up to its name, and returns the size of the name.
func (t *tableWalker) readColumn(c *cursor) (name uint64) {
	c.u32() // user type
	flags := c.u16()
	typ, err := c.typeInfo(true)
	switch {
	case c.err != nil:
	case err != nil:
		c.err = err
	case typ.ID == TypeTVP || typ.ID == TypeNull: // tables do not nest, and zero-byte values would allow unbounded work
		c.err = ErrUnknownType
	case flags&tvpColumnDefault == 0:
		t.columns = append(t.columns, tableColumn{typ.form(true), typ.Size})
	}
	t.columnsLeft--
	return 2 * uint64(c.u8())
}

func (t *tableWalker) readRowToken(c *cursor) {
	switch token := c.u8(); token {
	case tvpRow:
		t.moveToColumn(0)
	case tvpEnd:
		t.stage = tableEnded
	default:
		c.err = unknownTableToken(token)
	}
}

// readLength reads the length field of a value, if it has one.
func (t *tableWalker) readLength(c *cursor) (data uint64) {
	switch column := t.columns[t.column]; column.form {
	case valueFixed:
		data = uint64(column.size)
	case valueLen8:
		data = uint64(c.u8())
	case valueLen16:
		if n := c.u16(); n != 0xFFFF {
			data = uint64(n)
		}
	case valueLen32:
		data = uint64(c.u32())
	case valueTextRPC:
		if n := c.u32(); n != 0xFFFFFFFF {
			data = uint64(n)
		}
	case valuePLP:
		if c.u64() != plpNull {
			t.stage = tableChunk
			return 0
		}
	}
	t.moveToColumn(t.column + 1)
	return data
}

func (t *tableWalker) moveToColumn(i int) {
	t.column = i
	t.stage = tableValue
	if i == len(t.columns) {
		t.stage = tableRow
	}
}

func unknownTableToken(token byte) error {
	return fmt.Errorf("%w 0x%02x in a table-valued parameter", ErrUnknownToken, token)
}

// skipTable steps over a table-valued parameter that is entirely in memory.
func (c *cursor) skipTable() {
	var t tableWalker
	for c.err == nil && t.stage != tableEnded {
		c.take(int(t.step(c)))
	}
}

// parseTable parses the next field of a streamed table-valued parameter.
func (w *RPCWalker) parseTable(view []byte) (size int, err error) {
	c := cursor{b: view, skipText: true}
	w.skip = w.table.step(&c)
	switch {
	case c.err != nil:
		return 0, c.err
	case w.skip > 0:
		w.state = rpcTableData
	case w.table.stage == tableEnded:
		w.table = nil
		w.endValue(false)
	}
	return len(view) - len(c.b), nil
}
