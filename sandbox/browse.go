package sandbox

import (
	"encoding/binary"

	"sluice.internal/sluice.git/sandbox/tsql"
	"sluice.internal/sluice.git/tds"
)

// Status bits of COLINFO (MS-TDS 2.2.7.5).
const (
	colInfoExpression    = 0x04
	colInfoKey           = 0x08
	colInfoHidden        = 0x10
	colInfoDifferentName = 0x20
)

// appendBrowse appends the TABNAME and COLINFO tokens, which follow COLMETADATA and tell the client
// each column's source table. It appends nothing unless every column has Column.Base set.
func appendBrowse(dst []byte, cols []tsql.Column) []byte {
	type name struct{ schema, table string }
	var tables []name
	var info []byte
	for i, c := range cols {
		b := c.Base
		if b == nil {
			return dst
		}
		table := 0
		if b.Table != "" {
			n := name{b.Schema, b.Table}
			for table < len(tables) && tables[table] != n {
				table++
			}
			if table == len(tables) {
				tables = append(tables, n)
			}
			table++ // table numbers start at 1; 0 means no table
		}
		status := byte(0)
		for _, s := range []struct {
			on  bool
			bit byte
		}{{b.Expression, colInfoExpression}, {b.Key, colInfoKey}, {b.Hidden, colInfoHidden}, {b.Name != "" && b.Name != c.Name, colInfoDifferentName}} {
			if s.on {
				status |= s.bit
			}
		}
		info = append(info, byte(i+1), byte(table), status)
		if status&colInfoDifferentName != 0 {
			info = append(info, byte(len(tds.AppendUTF16(nil, b.Name))/2))
			info = tds.AppendUTF16(info, b.Name)
		}
	}
	if len(info) == 0 {
		return dst
	}
	var names []byte
	for _, t := range tables {
		names = append(names, 2) // number of name parts
		for _, part := range []string{t.schema, t.table} {
			text := tds.AppendUTF16(nil, part)
			names = append(binary.LittleEndian.AppendUint16(names, uint16(len(text)/2)), text...)
		}
	}
	dst = append(binary.LittleEndian.AppendUint16(append(dst, byte(tds.TokenTabName)), uint16(len(names))), names...)
	return append(binary.LittleEndian.AppendUint16(append(dst, byte(tds.TokenColInfo)), uint16(len(info))), info...)
}
