package sandbox

import (
	"fmt"
	"time"

	"sluice.internal/sluice.git/sandbox/tsql"
	"sluice.internal/sluice.git/tds"
)

// fixedSizes are the widths of the fixed-length types, whose size an engine may leave
// unset.
var fixedSizes = map[tds.TypeID]int{
	tds.TypeInt1: 1, tds.TypeBit: 1, tds.TypeInt2: 2, tds.TypeInt4: 4, tds.TypeInt8: 8, tds.TypeDateTim4: 4,
	tds.TypeDateTime: 8, tds.TypeFlt4: 4, tds.TypeFlt8: 8, tds.TypeMoney: 8, tds.TypeMoney4: 4,
}

// userTypeTimestamp is the user type by which drivers distinguish a rowversion from a binary(8).
const userTypeTimestamp = 80

// wireColumns returns the columns of a result as a client of version v sees them.
func wireColumns(dst []tds.Column, cols []tsql.Column, v tds.Version) []tds.Column {
	dst = dst[:0]
	for _, c := range cols {
		w := tds.Column{Name: c.Name, Type: wireType(c.Type, v), Flags: tds.ColUnknownUpdate}
		if c.Nullable {
			w.Flags |= tds.ColNullable
		} else if id, ok := notNullTypes[w.Type]; ok {
			w.Type.ID = id
		}
		switch {
		case c.Identity:
			w.Flags = w.Flags&^tds.ColUnknownUpdate | tds.ColIdentity
		case c.Computed:
			w.Flags = w.Flags&^tds.ColUnknownUpdate | tds.ColComputed
		case c.RowVersion:
			w.Flags &^= tds.ColUnknownUpdate
			w.UserType = userTypeTimestamp
		}
		switch w.Type.ID {
		case tds.TypeText, tds.TypeNText, tds.TypeImage:
			w.Table = []string{""} // a missing table is encoded as one empty name part
		}
		dst = append(dst, w)
	}
	return dst
}

// notNullTypes maps each nullable type to the fixed-length type that a NOT NULL column uses, such
// as a 4-byte INTN to INT4. Values of those types have no length prefix (MS-TDS 2.2.5.4.1).
var notNullTypes = map[tds.TypeInfo]tds.TypeID{
	{ID: tds.TypeBitN, Size: 1}: tds.TypeBit,
	{ID: tds.TypeIntN, Size: 1}: tds.TypeInt1, {ID: tds.TypeIntN, Size: 2}: tds.TypeInt2,
	{ID: tds.TypeIntN, Size: 4}: tds.TypeInt4, {ID: tds.TypeIntN, Size: 8}: tds.TypeInt8,
	{ID: tds.TypeFltN, Size: 4}: tds.TypeFlt4, {ID: tds.TypeFltN, Size: 8}: tds.TypeFlt8,
	{ID: tds.TypeMoneyN, Size: 4}: tds.TypeMoney4, {ID: tds.TypeMoneyN, Size: 8}: tds.TypeMoney,
	{ID: tds.TypeDateTimN, Size: 4}: tds.TypeDateTim4, {ID: tds.TypeDateTimN, Size: 8}: tds.TypeDateTime,
}

// wireType returns the type that stands for t in TDS version v: older versions lack
// some types, and the server sends those clients the nearest older type.
func wireType(t tds.TypeInfo, v tds.Version) tds.TypeInfo {
	if n, ok := fixedSizes[t.ID]; ok {
		t.Size = n
	}
	if !v.AtLeast(tds.V73A) {
		if n := dateTimeTextSize(t.ID, t.Scale); n > 0 {
			return tds.TypeInfo{ID: tds.TypeNVarChar, Size: 2 * n, Collation: latin1}
		}
	}
	if !v.AtLeast(tds.V72) {
		switch {
		case t.ID == tds.TypeXML || t.ID == tds.TypeNVarChar && t.PLP():
			return tds.TypeInfo{ID: tds.TypeNText, Size: 0x7FFFFFFE, Collation: latin1}
		case t.ID == tds.TypeBigVarChar && t.PLP():
			return tds.TypeInfo{ID: tds.TypeText, Size: 0x7FFFFFFF, Collation: t.Collation}
		case t.ID == tds.TypeBigVarBinary && t.PLP():
			return tds.TypeInfo{ID: tds.TypeImage, Size: 0x7FFFFFFF}
		}
	}
	return t
}

// dateTimeTextSize returns the length in characters of the text that replaces a TDS 7.3 type, or 0 for
// other types.
func dateTimeTextSize(id tds.TypeID, scale byte) int {
	fraction := 0
	if scale > 0 {
		fraction = int(scale) + 1
	}
	switch id {
	case tds.TypeDateN:
		return 10
	case tds.TypeTimeN:
		return 8 + fraction
	case tds.TypeDateTime2N:
		return 19 + fraction
	case tds.TypeDateTimeOffset:
		return 26 + fraction
	}
	return 0
}

// wireValue converts v for a client whose TDS version lacks the type t.
func wireValue(t tds.TypeInfo, v tsql.Value) tsql.Value {
	w, ok := v.(time.Time)
	if !ok {
		return v
	}
	clock := "15:04:05"
	if t.Scale > 0 {
		clock += fmt.Sprintf(".%0*d", int(t.Scale), 0)
	}
	switch t.ID {
	case tds.TypeDateN:
		return w.Format(time.DateOnly)
	case tds.TypeTimeN:
		return w.Format(clock)
	case tds.TypeDateTime2N:
		return w.Format(time.DateOnly + " " + clock)
	case tds.TypeDateTimeOffset:
		return w.Format(time.DateOnly + " " + clock + " -07:00")
	}
	return v
}
