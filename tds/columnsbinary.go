package tds

import (
	"encoding/binary"
	"fmt"
)

// encodedColumnSize is the size of a column's valueForm and fixed size. Different releases exchange this
// encoding in an upgrade, so the values of valueForm must not change.
const encodedColumnSize = 1 + 4

// MarshalBinary implements encoding.BinaryMarshaler. It never fails.
func (c Columns) MarshalBinary() (b []byte, _ error) {
	for _, r := range c.rules {
		b = binary.LittleEndian.AppendUint32(append(b, byte(r.form)), r.size)
	}
	return b, nil
}

// UnmarshalBinary implements encoding.BinaryUnmarshaler.
func (c *Columns) UnmarshalBinary(b []byte) error {
	var rules []columnRule
	for ; len(b) > 0; b = b[encodedColumnSize:] {
		form := valueForm(b[0])
		if len(b) < encodedColumnSize || form > valuePLP || form == valueTextRPC {
			return fmt.Errorf("%w: invalid encoding of columns", ErrProtocol)
		}
		rules = append(rules, columnRule{form, binary.LittleEndian.Uint32(b[1:])})
	}
	c.rules = rules
	return nil
}
