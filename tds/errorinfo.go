package tds

import (
	"encoding/binary"
	"fmt"
)

// ServerError is an ERROR or INFO token (MS-TDS 2.2.7.10, 2.2.7.13). Class
// 10 and below is information, 11 and above an error; from 20 on the server
// closes the connection.
type ServerError struct {
	Number int32
	State  byte
	Class  byte
	Text   string
	Server string
	Proc   string
	Line   uint32
}

// maxErrorText is the maximum length of ServerError.Text on the wire, in UTF-16 units. A token's
// body is limited to 65,535 bytes, and the other fields must fit too.
const maxErrorText = (0xFFFF - 4 - 1 - 1 - 2 - (1 + 2*255) - (1 + 2*255) - 4) / 2

// Error makes a ServerError of class 11 and above usable as a Go error.
func (e *ServerError) Error() string {
	return fmt.Sprintf("SQL Server error %d, state %d, class %d: %s", e.Number, e.State, e.Class, e.Text)
}

// Append appends the token, ERROR for class 11 and above and INFO below. Strings
// that are too long are truncated.
func (e *ServerError) Append(dst []byte, v Version) []byte {
	at := len(dst)
	t := TokenInfo
	if e.Class > 10 {
		t = TokenError
	}
	dst = append(dst, byte(t), 0, 0)
	dst = binary.LittleEndian.AppendUint32(dst, uint32(e.Number))
	dst = append(dst, e.State, e.Class)
	dst = appendUSVarchar(dst, truncateUTF16(e.Text, maxErrorText))
	dst = appendBVarchar(dst, e.Server)
	dst = appendBVarchar(dst, e.Proc)
	if v.AtLeast(V72) {
		dst = binary.LittleEndian.AppendUint32(dst, e.Line)
	} else {
		dst = binary.LittleEndian.AppendUint16(dst, uint16(e.Line))
	}
	return patchLen16(dst, at)
}

// DecodeServerError reads the body of an ERROR or INFO token.
func DecodeServerError(body []byte, v Version) (*ServerError, error) {
	c := cursor{b: body}
	e := &ServerError{Number: int32(c.u32()), State: c.u8(), Class: c.u8(), Text: c.usVarchar(), Server: c.bVarchar(), Proc: c.bVarchar()}
	if v.AtLeast(V72) {
		e.Line = c.u32()
	} else {
		e.Line = uint32(c.u16())
	}
	if c.err != nil {
		return nil, fmt.Errorf("ERROR or INFO: %w", c.err)
	}
	return e, nil
}

// NotPrimary reports whether the error suggests that the server is not the database's primary. The
// error numbers mean that the database is:
//   - 954: a mirror
//   - 976: a secondary that is not accessible
//   - 978: a secondary that requires read-only intent
//   - 983: between roles
//   - 3906: read-only
func (e *ServerError) NotPrimary() bool {
	return e.Number == 954 || e.Number == 976 || e.Number == 978 || e.Number == 983 || e.Number == 3906
}

// IsUnknownName reports whether a server error names a missing column, object or procedure.
func IsUnknownName(number int32) bool { return number == 207 || number == 208 || number == 2812 }
