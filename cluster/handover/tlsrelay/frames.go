package tlsrelay

import (
	"crypto/tls"
	"errors"

	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/smp"
)

// A frame is a TDS packet or, with MARS, an SMP frame. Old drivers need each frame to begin a TLS record.
// A socket pair does not keep the boundaries of writes, so the relay finds them again.

// resetMark, in place of a frame, asks the relay to end the connection with a TCP reset.
const resetMark = 0xFF

var errReset = errors.New("the session asks for a TCP reset")

// frameLength returns the length of the frame that b begins with. b must not be empty.
func frameLength(b []byte) (int, error) {
	switch b[0] {
	case resetMark:
		return 0, errReset
	case smp.ID:
		h, err := smp.ParseHeader(b)
		return h.Length, err
	}
	h, err := tds.ParseHeader(b)
	return h.Length, err
}

// completeFramesLength returns how many bytes of b are complete frames. An error means that no frame follows them.
func completeFramesLength(b []byte) (whole int, err error) {
	for whole < len(b) {
		n, err := frameLength(b[whole:])
		if err != nil && !errors.Is(err, tds.ErrShort) {
			return whole, err
		}
		if err != nil || n > len(b)-whole {
			break
		}
		whole += n
	}
	return whole, nil
}

// writeFrames starts a TLS record for each frame. The last frame may be truncated.
func writeFrames(c *tls.Conn, b []byte) error {
	for len(b) > 0 && b[0] == smp.ID {
		n, err := frameLength(b)
		if err != nil || n > len(b) {
			n = len(b)
		}
		if _, err := c.Write(b[:n]); err != nil {
			return err
		}
		b = b[n:]
	}
	return tds.WriteRecords(c, b)
}
