package sandbox

import (
	"fmt"

	"sluice.internal/sluice.git/sandbox/tsql"
	"sluice.internal/sluice.git/tds"
)

// Tokens within a table-valued parameter (MS-TDS 2.2.5.5.5).
const (
	tvpEnd         = 0x00
	tvpRow         = 0x01
	tvpOrderUnique = 0x10
	tvpOrdering    = 0x11

	tvpNull    = 0xFFFF // the column count that marks a NULL table
	tvpDefault = 0x0200 // flag of a column without values
)

// table reads a table-valued parameter after the name of its type.
func (r *valueReader) table() *tsql.Table {
	t := &tsql.Table{}
	n := int(r.uint(2))
	if n == tvpNull {
		n = 0 // the column and row terminators still follow
	}
	types := make([]tds.TypeInfo, 0, min(n, 1024))
	for range n {
		r.uint(4) // the user type
		flags := r.uint(2)
		if r.err != nil {
			return t
		}
		info, size, err := tds.DecodeTypeInfo(r.b, true)
		if err != nil {
			r.fail(err)
			return t
		}
		r.take(size)
		r.take(2 * int(r.uint(1))) // skip the column name; the table type defines it
		types = append(types, info)
		t.Columns = append(t.Columns, tsql.Column{Type: info, Nullable: flags&uint64(tds.ColNullable) != 0, Default: flags&tvpDefault != 0})
	}
	for r.err == nil {
		switch token := r.uint(1); token {
		case tvpEnd:
			return r.tableRows(t, types)
		case tvpOrderUnique:
			r.take(3 * int(r.uint(2)))
		case tvpOrdering:
			r.take(2 * int(r.uint(2)))
		default:
			r.fail(fmt.Errorf("%w: token 0x%02x in a table-valued parameter", errProtocol, token))
		}
	}
	return t
}

func (r *valueReader) tableRows(t *tsql.Table, types []tds.TypeInfo) *tsql.Table {
	for r.err == nil {
		switch token := r.uint(1); token {
		case tvpEnd:
			return t
		case tvpRow:
			row := make([]tsql.Value, len(types))
			for i, info := range types {
				if !t.Columns[i].Default {
					_, row[i] = r.value(info, false)
				}
			}
			t.Rows = append(t.Rows, row)
		default:
			r.fail(fmt.Errorf("%w: token 0x%02x among the rows of a table-valued parameter", errProtocol, token))
		}
	}
	return t
}
