package tds

import (
	"encoding/binary"
	"fmt"
	"math"
)

// A bulk-load message (MS-TDS 2.2.6.1) is a COLMETADATA, ROW tokens and a DONE. Where it could differ from a result
// set, this file uses the forms that Microsoft's drivers send.

// bulkTextHeader is the placeholder for the text pointer and timestamp of a TEXT, NTEXT or IMAGE value.
const bulkTextHeader = "\x10\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff"

// AppendBulkColumns appends the COLMETADATA that begins a bulk load into a table. Set encryption if the server
// acknowledged FeatureColumnEncryption. In every version, the table's name is one string without a count of parts.
func AppendBulkColumns(dst []byte, table string, columns []Column, v Version, encryption bool) []byte {
	le := binary.LittleEndian
	dst = le.AppendUint16(append(dst, byte(TokenColMetadata)), uint16(len(columns)))
	if encryption {
		dst = le.AppendUint16(dst, 0) // no keys
	}
	for _, c := range columns {
		c.Table = []string{table}
		if v.AtLeast(V72) {
			dst = le.AppendUint16(dst, uint16(c.UserType))
			c.UserType >>= 16
		}
		dst = c.append(dst, V71)
	}
	return dst
}

// DecodeBulkColumns is like DecodeColMetadata, for the COLMETADATA of a bulk load without column encryption.
func DecodeBulkColumns(b []byte, v Version) (columns []Column, n int, err error) {
	c := cursor{b: b}
	for count := c.u16(); count > 0 && c.err == nil; count-- {
		var column Column
		var low uint16
		if v.AtLeast(V72) {
			low = c.u16()
		}
		if err := c.column(&column, V71); err != nil {
			return nil, 0, fmt.Errorf("COLMETADATA column %d: %w", len(columns), err)
		}
		if v.AtLeast(V72) {
			column.UserType = column.UserType<<16 | uint32(low)
		}
		columns = append(columns, column)
	}
	if c.err != nil {
		return nil, 0, fmt.Errorf("COLMETADATA: %w", c.err)
	}
	return columns, len(b) - len(c.b), nil
}

// AppendBulkRow appends a row of a ResultSet as a ROW token of a bulk load. The result depends only on the values,
// not on how the server has encoded them.
func AppendBulkRow(dst []byte, row []Value) []byte {
	dst = append(dst, byte(TokenRow))
	for i := range row {
		dst = row[i].appendBulk(dst)
	}
	return dst
}

func (v *Value) appendBulk(dst []byte) []byte {
	switch form := v.Type.form(false); {
	case v.Null():
		return appendNull(dst, form)
	case form == valueText:
		const timestampSize = 8
		return append(append(dst, bulkTextHeader...), v.Raw[1+int(v.Raw[0])+timestampSize:]...)
	case form == valuePLP:
		return appendBulkPLP(dst, v.Raw)
	case v.Type.ID == TypeDecimalN, v.Type.ID == TypeNumericN: // a server may omit leading zeros
		digits := v.Raw[1:]
		size := max(DecimalSize(v.Type.Precision), len(digits))
		return append(append(append(dst, byte(size)), digits...), make([]byte, size-len(digits))...)
	}
	return append(dst, v.Raw...)
}

func appendNull(dst []byte, form valueForm) []byte {
	switch form {
	case valueLen16:
		return append(dst, 0xFF, 0xFF)
	case valueLen32:
		return append(dst, 0, 0, 0, 0)
	case valuePLP:
		return binary.LittleEndian.AppendUint64(dst, plpNull)
	case valueLen8, valueText:
		return append(dst, 0)
	default:
		return dst
	}
}

// appendBulkPLP appends a value with an unknown total length, in one chunk.
func appendBulkPLP(dst, raw []byte) []byte {
	const unknownLength = math.MaxUint64 - 1
	le := binary.LittleEndian
	dst = le.AppendUint32(le.AppendUint64(dst, unknownLength), 0)
	start := len(dst)
	c := cursor{b: raw[8:]}
	for n := c.u32(); n > 0; n = c.u32() {
		dst = append(dst, c.take(int(n))...)
	}
	if len(dst) == start {
		return dst
	}
	le.PutUint32(dst[start-4:], uint32(len(dst)-start))
	return le.AppendUint32(dst, 0)
}
