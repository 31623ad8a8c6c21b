package session

import (
	"io"
	"testing"

	"sluice.internal/sluice.git/tds"
)

// The node deletes the acknowledgement of its own reset from the first packet.
func TestPacketsStayFullAfterAReset(t *testing.T) { inVirtualTime(t, testPacketsStayFullAfterAReset) }

func testPacketsStayFullAfterAReset(t *testing.T) {
	n, _, _ := startPrepared(t, 1)
	c, other := connectPlainly(n), connectPlainly(n)
	query(t, c, "SELECT 1")
	query(t, other, "SELECT 1")
	if err := c.Batch("SELECT REPLICATE('x', 7000), REPLICATE('y', 7000), REPLICATE('z', 7000)", 0); err != nil {
		t.Fatal(err)
	}
	for packets := 1; ; packets++ {
		head := make([]byte, tds.HeaderSize)
		if _, err := io.ReadFull(c.Conn(), head); err != nil {
			t.Fatal(err)
		}
		h, err := tds.ParseHeader(head)
		if err == nil {
			_, err = io.CopyN(io.Discard, c.Conn(), int64(h.Length-tds.HeaderSize))
		}
		switch {
		case err != nil:
			t.Fatal(err)
		case h.EOM() && packets < 3:
			t.Fatalf("the response has only %d packets", packets)
		case h.EOM():
			return
		case h.Length != tds.DefaultPacketSize:
			t.Errorf("packet %d has %d bytes", packets, h.Length)
		}
	}
}
