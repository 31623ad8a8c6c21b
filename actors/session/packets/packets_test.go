package packets

import (
	"bytes"
	"errors"
	"io"
	"net"
	"testing"

	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// pair returns both ends of a TCP connection: a Conn and its peer.
func pair(t *testing.T) (*Conn, net.Conn) {
	t.Helper()
	conn, other := tdstest.Pair(t)
	c := &Conn{}
	c.Attach(conn)
	return c, other
}

func message(payload string) []byte {
	return tds.AppendMessage(nil, tds.PacketReply, 0, 0, tds.DefaultPacketSize, []byte(payload))
}

func TestPacketsComeWhole(t *testing.T) {
	c, other := pair(t)
	sent := append(message("one"), message("two")...)
	go func() {
		for i := range sent { // byte by byte, so that a header comes in parts
			_, _ = other.Write(sent[i : i+1])
		}
	}()
	for _, want := range []string{"one", "two"} {
		h, packet, err := c.Next()
		if err != nil || !h.EOM() || string(packet[tds.HeaderSize:]) != want {
			t.Fatalf("%+v, %q, %v instead of %q", h, packet, err, want)
		}
		c.Take(h.Length)
	}
	if c.buf != nil {
		t.Error("a connection at rest owns a buffer")
	}
	if c.Taken() != uint64(len(sent)) {
		t.Errorf("%d of %d bytes are counted", c.Taken(), len(sent))
	}
}

func TestHeldPacketsOutliveTheNext(t *testing.T) {
	c, other := pair(t)
	one, two := message("one"), message("two")
	if _, err := other.Write(append(one, two...)); err != nil {
		t.Fatal(err)
	}
	for len(c.Buffered()) < len(one)+len(two) {
		if err := c.More(); err != nil {
			t.Fatal(err)
		}
	}
	held := c.Hold(0, len(one))
	if !bytes.Equal(held.Bytes(), one) || !bytes.Equal(c.Buffered(), two) {
		t.Errorf("held %q, buffered %q", held.Bytes(), c.Buffered())
	}
	held.Free()
}

func TestEndOfTheStream(t *testing.T) {
	c, other := pair(t)
	if _, err := other.Write(message("cut short")[:12]); err != nil {
		t.Fatal(err)
	}
	_ = other.Close()
	if _, _, err := c.Next(); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("in a packet: %v", err)
	}
	c.Take(len(c.Buffered()))
	if _, _, err := c.Next(); !errors.Is(err, io.EOF) {
		t.Errorf("between packets: %v", err)
	}
}

func TestMalformedHeader(t *testing.T) {
	c, other := pair(t)
	if _, err := other.Write(make([]byte, tds.HeaderSize)); err != nil { // a packet of length 0
		t.Fatal(err)
	}
	if _, _, err := c.Next(); !errors.Is(err, ErrMalformed) {
		t.Error(err)
	}
}

// asker counts the calls of Sent.
type asker int

func (a *asker) Sent() { *a++ }

func TestAsk(t *testing.T) {
	c, other := pair(t)
	question, answer := message("question"), message("answer")
	asked := new(asker)
	go func() {
		_, _ = io.ReadFull(other, make([]byte, len(question)))
		_, _ = other.Write(answer)
	}()
	if err := c.Ask(question, true, asked); err != nil || *asked != 1 {
		t.Fatal(err, *asked)
	}
	h, packet, err := c.Next()
	if err != nil || !bytes.Equal(packet, answer) {
		t.Fatalf("%q, %v", packet, err)
	}
	c.Take(h.Length)

	// If the peer has sent unsolicited data, Ask sends nothing, and the data can still be read.
	if _, err := other.Write(answer); err != nil {
		t.Fatal(err)
	}
	if err := c.More(); err != nil { // wait until the data has arrived
		t.Fatal(err)
	}
	c.release()
	if _, err := other.Write(answer); err != nil {
		t.Fatal(err)
	}
	if err := c.Ask(question, true, asked); !errors.Is(err, ErrNotSilent) {
		t.Errorf("behind words that nobody asked for: %v", err)
	}
	if *asked != 1 {
		t.Error("what was not sent counts as sent")
	}
	_ = other.Close()
	if err := c.Ask(question, true, asked); !errors.Is(err, ErrNotSilent) {
		t.Errorf("after the other side has hung up: %v", err)
	}
}

// A message that exceeds the send buffer is still sent completely.
func TestAskALot(t *testing.T) {
	c, other := pair(t)
	question := bytes.Repeat(message("question"), 1<<20)
	got := make(chan []byte)
	go func() {
		b := make([]byte, len(question))
		_, _ = io.ReadFull(other, b)
		got <- b
	}()
	if err := c.Ask(question, false, new(asker)); err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(<-got, question) {
		t.Error("it came otherwise than it was sent")
	}
}
