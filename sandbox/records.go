package sandbox

import (
	"fmt"
	"io"

	"sluice.internal/sluice.git/tds"
)

// recordRules is a reader that rejects the TLS records that SQL Server rejects: those that continue
// past the end of a TDS packet, or end inside a packet header. It relies on src returning one
// record per Read. The caller's buffer must be larger than a packet, or an overlong record would go
// unnoticed.
type recordRules struct {
	src  io.Reader
	left int // remaining bytes of the current packet
}

func (r *recordRules) Read(b []byte) (int, error) {
	n, err := r.src.Read(b)
	if n == 0 {
		return n, err
	}
	if r.left == 0 {
		if n < tds.HeaderSize {
			return 0, fmt.Errorf("%w: a TLS record ends within a packet's header", errProtocol)
		}
		h, malformed := tds.ParseHeader(b)
		if malformed != nil {
			return n, err // the packet reader detects the same error
		}
		r.left = h.Length
	}
	if r.left -= n; r.left < 0 {
		return 0, fmt.Errorf("%w: a TLS record holds more than a packet", errProtocol)
	}
	return n, err
}
