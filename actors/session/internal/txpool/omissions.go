package txpool

import (
	"encoding/binary"

	"sluice.internal/sluice.git/actors/session/packets"
	"sluice.internal/sluice.git/tds"
)

// omissions are the parts of a response that the client does not get: the
// acknowledgement of a reset that it did not ask for, and the server's SESSIONSTATE
// tokens.
type omissions struct {
	cuts  []cut // of the payload being fed
	state int   // bytes of a SESSIONSTATE that were left out of the packets before
}

// cut is a part of a packet's payload.
type cut struct{ from, to int }

// sessionState leaves out a SESSIONSTATE whose body has size bytes and begins at at.
func (o *omissions) sessionState(size, at int) {
	const head = 1 + 4 // type and length
	c := cut{max(at-head, 0), at + size}
	if at < 0 { // it began in a packet before, less what was cut there
		c = cut{0, head + size - o.state}
	}
	o.cuts, o.state = append(o.cuts, c), 0
}

// beginning leaves out the beginning of a SESSIONSTATE at the end of a payload of n bytes,
// where w is.
func (o *omissions) beginning(w *tds.Walker, n int) {
	t, fed, ok := w.Gathering()
	if !ok || t != tds.TokenSessionState {
		return
	}
	tail := 1 + fed - o.state
	o.cuts, o.state = append(o.cuts, cut{n - tail, n}), o.state+tail
}

// strip takes the cuts out of the packet at b[at:], whose header is h, by
// moving what lies before them in b[from:] up. It returns by how much. A packet
// of which nothing is left goes too, unless it ends the message.
func (o *omissions) strip(b []byte, from, at int, h tds.Header) (moved int) {
	if len(o.cuts) == 0 {
		return 0
	}
	start := at + tds.HeaderSize
	for _, c := range o.cuts {
		moved += leaveOut(b, from+moved, at+moved, start+c.from, start+c.to)
	}
	o.cuts = o.cuts[:0]
	if h.Length-moved == tds.HeaderSize && !h.EOM() {
		copy(b[from+moved+tds.HeaderSize:], b[from+moved:at+moved])
		moved += tds.HeaderSize
	}
	return moved
}

// leaveOut takes b[cut:to], which lies in the payload of the packet at b[at],
// out of b[from:] by moving what comes before it up. It returns by how much.
func leaveOut(b []byte, from, at, cut, to int) int {
	size := to - cut
	length := int(binary.BigEndian.Uint16(b[at+2:])) - size
	copy(b[from+size:to], b[from:cut])
	binary.BigEndian.PutUint16(b[at+size+2:], uint16(length))
	return size
}

// heldPackets wait for the next one.
type heldPackets []packets.Held

// take returns the bytes of all, and frees them.
func (h *heldPackets) take() (b []byte) {
	for _, c := range *h {
		b = append(b, c.Bytes()...)
		c.Free()
	}
	*h = (*h)[:0]
	return b
}
