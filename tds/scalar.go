package tds

import (
	"errors"
	"fmt"
	"strconv"
)

// ErrNotScalar means that a response does not hold one readable value.
var ErrNotScalar = errors.New("tds: no single value in the response")

// Value is one column value as the server sent it, including its length prefix.
type Value struct {
	Type TypeInfo
	Raw  []byte // aliases the response; nil for a NULL that the row leaves out
}

// Text returns an integer or character value as a string, and ErrNotScalar for
// other types and NULL. Text that is not UTF-16 must be ASCII.
func (v Value) Text() (string, error) {
	if v.Raw == nil {
		return "", fmt.Errorf("%w: NULL", ErrNotScalar)
	}
	c := cursor{b: v.Raw}
	return c.scalar(v.Type)
}

// Values decodes a complete response, and returns one Value per row. Every result set must have
// exactly one column. Set encryption if the server acknowledged FeatureColumnEncryption.
//
// If the response contains an ERROR token, Values returns that as a *ServerError, with the rows before it.
// If it contains no result set, the error wraps ErrNotScalar.
//
// Values is meant for short responses to the caller's own queries. Use a Walker for arbitrary
// responses.
func Values(payload []byte, v Version, encryption bool) (rows []Value, err error) {
	var column *TypeInfo
	for b := payload; len(b) > 0; {
		switch t := Token(b[0]); {
		case t == TokenColMetadata:
			cols, n, err := decodeUnencryptedColumns(b[1:], v, encryption)
			if err != nil {
				return nil, err
			}
			if len(cols) != 1 {
				return nil, fmt.Errorf("%w: %d columns", ErrNotScalar, len(cols))
			}
			column, b = &cols[0].Type, b[1+n:]
		case (t == TokenRow || t == TokenNBCRow) && column != nil:
			row := Value{Type: *column}
			c := cursor{b: b[1:]}
			if t == TokenRow || c.u8()&1 == 0 {
				at := c.b
				c.skipValue(column, false)
				row.Raw = at[:len(at)-len(c.b)]
			}
			if c.err != nil {
				return nil, fmt.Errorf("value: %w", c.err)
			}
			rows, b = append(rows, row), c.b
		default:
			t, body, rest, err := NextToken(b, v)
			if err != nil {
				return nil, err
			}
			if t == TokenError {
				e, err := DecodeServerError(body, v)
				if err != nil {
					return nil, err
				}
				return rows, e
			}
			b = rest
		}
	}
	if column == nil {
		return nil, fmt.Errorf("%w: no result set", ErrNotScalar)
	}
	return rows, nil
}

// Texts is like Values, but returns strings. The values must be text or integers, and not NULL.
func Texts(payload []byte, v Version, encryption bool) (rows []string, err error) {
	values, err := Values(payload, v, encryption)
	if err != nil {
		return nil, err
	}
	for _, value := range values {
		text, err := value.Text()
		if err != nil {
			return nil, err
		}
		rows = append(rows, text)
	}
	return rows, nil
}

// ScalarText is like Texts, for a response with exactly one row.
func ScalarText(payload []byte, v Version, encryption bool) (string, error) {
	values, err := Values(payload, v, encryption)
	if err != nil {
		return "", err
	}
	if len(values) != 1 {
		return "", fmt.Errorf("%w: %d rows", ErrNotScalar, len(values))
	}
	return values[0].Text()
}

func (c *cursor) scalar(t TypeInfo) (string, error) {
	var value []byte
	null := false
	switch {
	case t.ID == TypeInt1:
		value = c.take(1)
	case t.ID == TypeInt2:
		value = c.take(2)
	case t.ID == TypeInt4:
		value = c.take(4)
	case t.ID == TypeInt8:
		value = c.take(8)
	case t.ID == TypeIntN:
		n := int(c.u8())
		if n > 8 {
			return "", fmt.Errorf("%w: an integer of %d bytes", ErrNotScalar, n)
		}
		value, null = c.take(n), n == 0
	case t.ID == TypeNText, t.ID == TypeText: // sent for nvarchar(max) before TDS 7.2, and by Babelfish for joined rows
		n := int(c.u8())
		if null = n == 0; !null {
			c.take(n + 8) // text pointer and timestamp
			value = c.take(int(c.u32()))
		}
	case t.ID == TypeNVarChar && t.Size == Max:
		value, null = c.plpText()
	case (t.ID == TypeNVarChar || t.ID == TypeBigVarChar) && t.Size != Max:
		n := c.u16()
		if null = n == 0xFFFF; !null {
			value = c.take(int(n))
		}
	default:
		return "", fmt.Errorf("%w: type 0x%02x", ErrNotScalar, byte(t.ID))
	}
	switch {
	case c.err != nil:
		return "", fmt.Errorf("value: %w", c.err)
	case null:
		return "", fmt.Errorf("%w: NULL", ErrNotScalar)
	case t.ID == TypeNVarChar, t.ID == TypeNText:
		return DecodeUTF16(value), nil
	case t.ID == TypeBigVarChar, t.ID == TypeText:
		for _, b := range value {
			if b >= 0x80 {
				return "", fmt.Errorf("%w: text of a code page", ErrNotScalar)
			}
		}
		return string(value), nil
	}
	n := uint64(0)
	for i, b := range value {
		n |= uint64(b) << (8 * i)
	}
	if bits := 8 * len(value); bits > 8 && bits < 64 { // tinyint has no sign
		n = uint64(int64(n<<(64-bits)) >> (64 - bits))
	}
	return strconv.FormatInt(int64(n), 10), nil
}
