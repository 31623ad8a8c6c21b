package statement

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/big"
	"strconv"
	"time"

	"sluice.internal/sluice.git/tds"
)

// typedToken makes a token from a value whose type has no plain literal
// (MS-TDS 2.2.5.5.1). b has no length prefix. An unsupported value gives the
// zero token.
func typedToken(t tds.TypeInfo, b []byte) token {
	le := binary.LittleEndian
	switch t.ID {
	case tds.TypeFltN, tds.TypeFlt4, tds.TypeFlt8:
		switch len(b) {
		case 4:
			return floatToken("real", float64(math.Float32frombits(le.Uint32(b))))
		case 8:
			return floatToken("float", math.Float64frombits(le.Uint64(b)))
		}
	case tds.TypeMoneyN, tds.TypeMoney, tds.TypeMoney4:
		switch len(b) {
		case 4:
			return prefixedToken("smallmoney", formatScaled(big.NewInt(int64(int32(le.Uint32(b)))), 4))
		case 8: // the high 32 bits come first
			return prefixedToken("money", formatScaled(big.NewInt(int64(le.Uint32(b))<<32|int64(le.Uint32(b[4:]))), 4))
		}
	case tds.TypeDecimalN, tds.TypeDecimal:
		return decimalToken("decimal", t, b)
	case tds.TypeNumericN, tds.TypeNumeric:
		return decimalToken("numeric", t, b)
	case tds.TypeDateTimN, tds.TypeDateTime, tds.TypeDateTim4:
		begin := time.Date(1900, 1, 1, 0, 0, 0, 0, time.UTC)
		switch len(b) {
		case 4:
			at := begin.AddDate(0, 0, int(le.Uint16(b))).Add(time.Duration(le.Uint16(b[2:])) * time.Minute)
			return prefixedToken("smalldatetime", at.Format("'2006-01-02T15:04:05'"))
		case 8: // the time is in units of 1/300 s, so three decimal places identify it exactly
			at := begin.AddDate(0, 0, int(int32(le.Uint32(b)))).Add(time.Duration((int64(le.Uint32(b[4:]))*10+1)/3) * time.Millisecond)
			return prefixedToken("datetime", at.Format("'2006-01-02T15:04:05.000'"))
		}
	case tds.TypeDateN, tds.TypeTimeN, tds.TypeDateTime2N, tds.TypeDateTimeOffset:
		return dateTimeToken(t, b)
	}
	return token{}
}

// floatToken makes a token with enough digits to round-trip the value.
func floatToken(typ string, f float64) token {
	if math.IsNaN(f) || math.IsInf(f, 0) {
		return token{}
	}
	return prefixedToken(typ, strconv.FormatFloat(f, 'e', 16, 64))
}

// decimalToken makes a token from a sign byte and a magnitude of 4 to 16 bytes.
func decimalToken(typ string, t tds.TypeInfo, b []byte) token {
	validType := t.Precision > 0 && t.Precision <= 38 && t.Scale <= t.Precision
	if len(b) < 5 || len(b) > 17 || !validType {
		return token{}
	}
	size := len(b) - 1
	be := make([]byte, size)
	for i := range be {
		be[i] = b[size-i]
	}
	n := new(big.Int).SetBytes(be)
	if b[0] == 0 {
		n.Neg(n)
	}
	return prefixedToken(fmt.Sprintf("%s(%d,%d)", typ, t.Precision, t.Scale), formatScaled(n, int(t.Scale)))
}

// formatScaled formats n / 10^scale.
func formatScaled(n *big.Int, scale int) string {
	sign, digits := "", new(big.Int).Abs(n).String()
	if n.Sign() < 0 {
		sign = "-"
	}
	if scale == 0 {
		return sign + digits
	}
	if len(digits) <= scale {
		digits = fmt.Sprintf("%0*s", scale+1, digits)
	}
	at := len(digits) - scale
	return sign + digits[:at] + "." + digits[at:]
}

// clockSize is the size of a time of day in bytes, by scale.
var clockSize = [...]int{3, 3, 3, 4, 4, 5, 5, 5}

// dateTimeToken makes a token from a date, time, datetime2 or datetimeoffset
// value.
func dateTimeToken(t tds.TypeInfo, b []byte) token {
	if t.Scale > 7 {
		return token{}
	}
	at := time.Date(1, 1, 1, 0, 0, 0, 0, time.UTC)
	clock, day := clockSize[t.Scale], 3 // sizes in bytes
	typ, format := "date", "2006-01-02"
	if t.ID != tds.TypeDateN {
		typ, format = fmt.Sprintf("datetime2(%d)", t.Scale), "2006-01-02T15:04:05"
	} else {
		clock = 0
	}
	if t.ID == tds.TypeTimeN {
		typ = fmt.Sprintf("time(%d)", t.Scale)
		format = "15:04:05"
		day = 0
	}
	zone := 0
	if t.ID == tds.TypeDateTimeOffset {
		typ, zone = fmt.Sprintf("datetimeoffset(%d)", t.Scale), 2
	}
	if len(b) != clock+day+zone {
		return token{}
	}
	if clock > 0 && t.Scale > 0 {
		format += "." + "0000000"[:t.Scale]
	}
	part := time.Second
	for range t.Scale {
		part /= 10
	}
	at = at.AddDate(0, 0, int(littleEndian(b[clock:clock+day]))).Add(time.Duration(littleEndian(b[:clock])) * part)
	if zone > 0 {
		offset := int(int16(binary.LittleEndian.Uint16(b[clock+day:])))
		at, format = at.In(time.FixedZone("", offset*60)), format+"-07:00"
	}
	return prefixedToken(typ, "'"+at.Format(format)+"'")
}

// littleEndian decodes an unsigned integer of up to 8 bytes.
func littleEndian(b []byte) (n uint64) {
	for i, c := range b {
		n |= uint64(c) << (8 * i)
	}
	return n
}
