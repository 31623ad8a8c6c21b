package catalogconn

import (
	"fmt"
	"io"
	"slices"

	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/tds"
)

// readResponse reads a message to its end, so that the connection stays usable. It
// returns nil if the payload is longer than limit.
func readResponse(r io.Reader, limit int) ([]byte, error) {
	var payload []byte
	var header [tds.HeaderSize]byte
	for tooLong := false; ; {
		if _, err := io.ReadFull(r, header[:]); err != nil {
			return nil, err
		}
		h, err := tds.ParseHeader(header[:])
		if err != nil {
			return nil, err
		}
		if h.Type != tds.PacketReply {
			return nil, fmt.Errorf("%w: a %v packet", backend.ErrUnsynced, h.Type)
		}
		n := h.Length - tds.HeaderSize
		if tooLong = tooLong || len(payload)+n > limit; tooLong {
			payload = payload[:0]
		}
		at := len(payload)
		payload = slices.Grow(payload, n)[:at+n]
		switch _, err := io.ReadFull(r, payload[at:]); {
		case err != nil:
			return nil, err
		case h.EOM() && tooLong:
			return nil, nil
		case h.EOM():
			return payload, nil
		}
	}
}
