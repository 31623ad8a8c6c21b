package relay

import (
	"encoding/binary"
	"slices"
	"sync"

	"sluice.internal/sluice.git/tds"
)

// Refill keeps the packets of a response full after bytes have been deleted from one of them. A server
// ends a packet inside a token only if that packet is full, and python-tds misreads a number that
// continues after a shorter one.
type Refill struct {
	serverPacketSize, clientPacketSize int

	active        bool   // a full packet no longer fits the client exactly, so the rest is repacked
	serverFlushed bool   // the server's latest packet was not full, so the server is not about to send another
	rest          []byte // payload that does not fill a packet yet
}

// NewRefill returns the Refill of one response, given the negotiated packet sizes.
func NewRefill(serverSize, clientSize int) Refill {
	return Refill{serverPacketSize: serverSize, clientPacketSize: clientSize}
}

// Note is called for each packet, with the server's header and the number of bytes deleted from it.
func (r *Refill) Note(h tds.Header, deleted int) {
	r.serverFlushed = h.EOM() || h.Length != r.serverPacketSize
	r.active = r.active || !r.serverFlushed && h.Length-deleted != r.clientPacketSize
}

var refillBuffers = sync.Pool{New: func() any { return new([]byte) }}

// Send passes whole packets to send, which must not keep them. It may withhold less than a packet until the
// next call. eom means that the packets end a message.
func (r *Refill) Send(packets []byte, eom bool, send func(packets []byte, eom bool) error) error {
	if !r.active {
		return send(packets, eom)
	}
	buffer := refillBuffers.Get().(*[]byte)
	defer refillBuffers.Put(buffer)
	*buffer = r.appendPackets((*buffer)[:0], packets, eom)
	r.active = !eom
	if len(*buffer) == 0 {
		return nil
	}
	return send(*buffer, eom)
}

// appendPackets appends r.rest and the payload of packets as full packets. The last one, if it is not full,
// becomes r.rest unless the server has flushed.
func (r *Refill) appendPackets(out, packets []byte, eom bool) []byte {
	h := tds.Header{Type: tds.PacketReply, Length: r.clientPacketSize, PacketID: 1}
	if len(packets) >= tds.HeaderSize {
		h.SPID = binary.BigEndian.Uint16(packets[4:])
	}
	out = slices.Grow(out, len(packets)+r.clientPacketSize)
	last := len(out) // where the packet that is being filled begins
	out = append(h.Append(out), r.rest...)
	for len(packets) > 0 {
		length := packetLength(packets)
		for payload := packets[tds.HeaderSize:length]; len(payload) > 0; {
			if len(out)-last == r.clientPacketSize {
				last = len(out)
				h.PacketID++
				out = h.Append(out)
			}
			n := min(len(payload), r.clientPacketSize-(len(out)-last))
			out = append(out, payload[:n]...)
			payload = payload[n:]
		}
		packets = packets[length:]
	}
	r.rest = r.rest[:0]
	h.Length = len(out) - last
	switch {
	case eom:
		h.Status = tds.StatusEOM
	case h.Length == tds.HeaderSize || h.Length < r.clientPacketSize && !r.serverFlushed:
		r.rest = append(r.rest, out[last+tds.HeaderSize:]...)
		return out[:last]
	}
	h.Append(out[:last])
	return out
}
