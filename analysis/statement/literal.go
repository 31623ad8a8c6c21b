package statement

import (
	"encoding/binary"
	"fmt"

	"sluice.internal/sluice.git/tds"
)

// A session context value keeps its type, which SESSION_CONTEXT exposes. A
// value whose type has no literal is written with a type prefix, as in "bigint
// 5". Types are lowercase, which distinguishes them from N'...'.

// literal formats an argument so that it has the same value and type in
// another batch.
func (a *argument) literal() (string, bool) {
	t := &a.value
	if t.incomplete || len(t.text) > 2*maxContextBytes || t.origin == fromUnpadded {
		return "", false
	}
	sign := ""
	if a.minus {
		sign = "-"
	}
	switch {
	case t.kind == tokNumber && t.origin == fromMoney:
		return sign + "$" + t.value(), true
	case t.kind == tokNumber:
		return sign + t.value(), true
	case a.minus:
		return "", false
	case t.kind == tokBinary:
		return a.withLength("varbinary", t.value(), t.binarySize())
	case t.kind == tokTyped:
		return t.value(), true
	case t.kind == tokString:
		return a.stringLiteral()
	case t.kw == kwNull:
		return "NULL", true
	}
	return "", false
}

// isZero reports whether a value is the number or bit 0.
func (t *token) isZero() bool {
	return t.kind == tokNumber && equalsWord(t.text, "0") || t.kind == tokTyped && t.value() == "bit 0"
}

// isOne reports whether a value is the number or bit 1.
func (t *token) isOne() bool {
	return t.kind == tokNumber && equalsWord(t.text, "1") || t.kind == tokTyped && t.value() == "bit 1"
}

func prefixedToken(typ, value string) token {
	return token{kind: tokTyped, text: toUTF16(typ + " " + value)}
}

// integerToken makes a token from an integer, whose size determines its type.
func integerToken(b []byte) token {
	switch len(b) {
	case 1:
		return prefixedToken("tinyint", itoa(int64(b[0])))
	case 2:
		return prefixedToken("smallint", itoa(int64(int16(binary.LittleEndian.Uint16(b)))))
	case 4:
		if n := int64(int32(binary.LittleEndian.Uint32(b))); n >= 0 {
			return token{kind: tokNumber, text: toUTF16(itoa(n))}
		} else {
			return prefixedToken("int", itoa(n))
		}
	case 8:
		return prefixedToken("bigint", itoa(int64(binary.LittleEndian.Uint64(b))))
	}
	return token{}
}

// guidToken makes a token of a uniqueidentifier, whose first three parts have their
// bytes in little-endian order.
func guidToken(b []byte) token {
	if len(b) != 16 {
		return token{}
	}
	le := binary.LittleEndian
	return prefixedToken("uniqueidentifier", fmt.Sprintf("'%08X-%04X-%04X-%X-%X'", le.Uint32(b), le.Uint16(b[4:]), le.Uint16(b[6:]), b[8:10], b[10:]))
}

// variantToken makes a token from a sql_variant without its length prefix: the base
// type, the size of the properties, the properties and the value.
func variantToken(b []byte) token {
	if len(b) < 2 || len(b) < 2+int(b[1]) {
		return token{}
	}
	props, value := int(b[1]), b[2+int(b[1]):]
	switch id, kind := tds.TypeID(b[0]), b[2:2+int(b[1])]; id {
	case tds.TypeInt1, tds.TypeInt2, tds.TypeInt4, tds.TypeInt8:
		return integerToken(value)
	case tds.TypeBit, tds.TypeGUID:
		return valueToken(tds.TypeInfo{ID: id}, value)
	case tds.TypeNVarChar, tds.TypeNChar, tds.TypeBigVarChar, tds.TypeBigChar:
		if props == 7 { // the properties are the collation and the length
			return valueToken(tds.TypeInfo{ID: id, Size: len(value)}, value)
		}
	case tds.TypeBigVarBinary, tds.TypeBigBinary:
		if props == 2 { // the only property is the length
			return valueToken(tds.TypeInfo{ID: id, Size: len(value)}, value)
		}
	case tds.TypeDecimalN, tds.TypeNumericN:
		if props == 2 {
			return typedToken(tds.TypeInfo{ID: id, Precision: kind[0], Scale: kind[1]}, value)
		}
	case tds.TypeTimeN, tds.TypeDateTime2N, tds.TypeDateTimeOffset:
		if props == 1 {
			return typedToken(tds.TypeInfo{ID: id, Scale: kind[0]}, value)
		}
	default:
		if props == 0 {
			return typedToken(tds.TypeInfo{ID: id}, value)
		}
	}
	return token{}
}
