package tds

import "encoding/binary"

// SetTransaction replaces the transaction descriptor in the ALL_HEADERS block at
// the start of b. It returns false if the block has none. The caller must have
// decoded the block first.
func SetTransaction(b []byte, descriptor uint64) bool {
	const entry = 4 + 2 // size of the length and type fields that precede the descriptor
	if len(b) < 4 {
		return false
	}
	b = b[4:min(int(binary.LittleEndian.Uint32(b)), len(b))]
	for len(b) >= entry {
		n := int(binary.LittleEndian.Uint32(b))
		if n < entry || n > len(b) {
			return false
		}
		if binary.LittleEndian.Uint16(b[4:]) == HeaderTransaction && n >= entry+8 {
			binary.LittleEndian.PutUint64(b[entry:], descriptor)
			return true
		}
		b = b[n:]
	}
	return false
}
