package packets

import (
	"encoding/binary"

	"sluice.internal/sluice.git/tds"
)

// Trim removes up to n bytes of payload from the end of the packets, and drops packets that become
// empty. It returns how many of the n bytes it could not remove.
func (h *Held) Trim(n int) (rest int) {
	length := func(at int) int { return int(binary.BigEndian.Uint16(h.buf.bytes[at+2:])) }
	for n > 0 && h.from < h.to {
		last := h.from
		for last+length(last) < h.to {
			last += length(last)
		}
		payload := length(last) - tds.HeaderSize
		if n < payload {
			h.to -= n
			binary.BigEndian.PutUint16(h.buf.bytes[last+2:], uint16(h.to-last))
			return 0
		}
		h.to, n = last, n-payload
	}
	return n
}
