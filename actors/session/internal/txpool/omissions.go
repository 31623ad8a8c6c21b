package txpool

import (
	"encoding/binary"

	"sluice.internal/sluice.git/actors/session/packets"
	"sluice.internal/sluice.git/tds"
)

// omissions tracks the bytes to delete from a response before the client gets it. They are the
// server's SESSIONSTATE tokens, and any reset acknowledgement or prepared statement handle that the
// client did not ask for.
type omissions struct {
	cuts              []cut // ranges to remove from the current payload
	partialStateBytes int   // bytes of an unfinished SESSIONSTATE that were removed from earlier packets
}

// cut is a byte range to remove from a packet's payload.
type cut struct{ from, to int }

// omitSessionState omits a SESSIONSTATE token, given the size and offset of its body.
func (o *omissions) omitSessionState(size, at int) {
	const head = 1 + 4 // bytes of the token's type and length fields
	c := cut{max(at-head, 0), at + size}
	if at < 0 { // the token began in an earlier packet; omit only the remainder
		c = cut{0, head + size - o.partialStateBytes}
	}
	o.cuts, o.partialStateBytes = append(o.cuts, c), 0
}

// omitPartialState omits an unfinished SESSIONSTATE token at the end of the n-byte payload that w has just
// parsed.
func (o *omissions) omitPartialState(w *tds.Walker, n int) {
	t, fed, ok := w.Gathering()
	if !ok || t != tds.TokenSessionState {
		return
	}
	tail := 1 + fed - o.partialStateBytes
	o.cuts, o.partialStateBytes = append(o.cuts, cut{n - tail, n}), o.partialStateBytes+tail
}

// strip deletes the ranges in o.cuts from the packet at b[at:], whose header is h. The data to
// forward starts at b[from]. strip closes each gap by moving the earlier bytes to the right, so
// that data then starts at b[from+moved]. A packet that becomes empty is deleted too, unless it
// ends the message.
func (o *omissions) strip(b []byte, from, at int, h tds.Header) (moved int) {
	if len(o.cuts) == 0 {
		return 0
	}
	start := at + tds.HeaderSize
	for _, c := range o.cuts {
		moved += removePayloadRange(b, from+moved, at+moved, start+c.from, start+c.to)
	}
	o.cuts = o.cuts[:0]
	if h.Length-moved == tds.HeaderSize && !h.EOM() {
		copy(b[from+moved+tds.HeaderSize:], b[from+moved:at+moved])
		moved += tds.HeaderSize
	}
	return moved
}

// removePayloadRange removes b[cut:to] from the payload of the packet at b[at:], by shifting b[from:cut]
// forward. It returns the number of bytes removed.
func removePayloadRange(b []byte, from, at, cut, to int) int {
	size := to - cut
	length := int(binary.BigEndian.Uint16(b[at+2:])) - size
	copy(b[from+size:to], b[from:cut])
	binary.BigEndian.PutUint16(b[at+size+2:], uint16(length))
	return size
}

// heldPackets are response packets that are withheld until the next packet has been parsed.
type heldPackets []packets.Held

// take returns a copy of the bytes of all packets, and frees the packets.
func (h *heldPackets) take() (b []byte) {
	for _, c := range *h {
		b = append(b, c.Bytes()...)
		c.Free()
	}
	*h = (*h)[:0]
	return b
}
