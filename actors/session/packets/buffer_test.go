package packets

import (
	"bytes"
	"errors"
	"io"
	"net"
	"strings"
	"testing"
)

// readerConn is a connection whose reads fill the caller's buffer from r.
type readerConn struct {
	net.Conn
	r io.Reader
}

func (c readerConn) Read(b []byte) (int, error) { return c.r.Read(b) }

func TestBulkBufferLosesNothingAndIsReleased(t *testing.T) {
	sent := message(strings.Repeat("0123456789abcde", 20000))
	for _, hold := range []bool{false, true} {
		var c Conn
		c.Attach(readerConn{r: bytes.NewReader(sent)})
		var got []byte
		most := 0
		for i, eom := 0, false; !eom; i++ {
			h, packet, err := c.Next()
			if err != nil {
				t.Fatal(err)
			}
			got, eom, most = append(got, packet...), h.EOM(), max(most, len(c.Buffered()))
			if hold {
				held := c.Hold(0, h.Length)
				held.Free()
			} else {
				c.Take(h.Length)
			}
			if i%4 == 3 && i < 20 {
				c.ExpectBulk()
			}
		}
		if !bytes.Equal(got, sent) || most <= BufferSize || c.buf != nil {
			t.Errorf("hold %t: %d of %d bytes, at most %d buffered, buffer kept: %t", hold, len(got), len(sent), most, c.buf != nil)
		}
		c.ExpectBulk()
		if _, _, err := c.Next(); !errors.Is(err, io.EOF) || c.buf != nil {
			t.Errorf("at the end of the stream: %v, buffer kept: %t", err, c.buf != nil)
		}
	}
}
