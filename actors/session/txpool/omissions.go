package txpool

import (
	"encoding/binary"

	"sluice.internal/sluice.git/actors/session/packets"
	"sluice.internal/sluice.git/tds"
)

// omissions tracks the bytes to delete from a response before the client gets it. They are the
// server's SESSIONSTATE tokens, the name of its standby, and any reset acknowledgement or prepared
// statement handle that the client did not ask for.
type omissions struct {
	cuts              []cut // ranges to remove from the current payload
	partialStateBytes int   // bytes of an unfinished SESSIONSTATE that were removed from earlier packets
	heldEnvBytes      int   // bytes of an unfinished ENVCHANGE that are in held packets
}

// cut is a byte range to remove from a packet's payload.
type cut struct{ from, to int }

// omit omits a range of the current payload. A negative start reaches back into the held packets.
func (o *omissions) omit(from, to int, held heldPackets) {
	o.cuts = append(o.cuts, cut{max(from, 0), to})
	for i := len(held) - 1; i >= 0 && from < 0; i-- {
		from = -held[i].Trim(-from)
	}
}

// omitEnvChange omits an ENVCHANGE token, given the size and offset of its body.
func (o *omissions) omitEnvChange(size, at int, held heldPackets) {
	const head = 1 + 2 // bytes of the token's type and length fields
	from := at - head
	if from < 0 { // the token began in an earlier packet
		from = -o.heldEnvBytes
	}
	o.omit(from, from+head+size, held)
}

// notePartialEnvChange reports whether the payload that w has just parsed ends inside an ENVCHANGE. Its packet must
// then be held, because the token may have to be omitted or translated.
func (o *omissions) notePartialEnvChange(w *tds.Walker) (hold bool) {
	o.heldEnvBytes = 0
	if t, fed, ok := w.Gathering(); ok && t == tds.TokenEnvChange {
		o.heldEnvBytes = 1 + fed
	}
	return o.heldEnvBytes > 0
}

// namesPartner reports whether the body of an ENVCHANGE names the server's standby. A server repeats that token
// after a reset. A client could bypass the node with the name, and tedious throws if the token follows the login.
func namesPartner(body []byte) bool {
	return len(body) > 0 && tds.EnvType(body[0]) == tds.EnvMirrorPartner
}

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
