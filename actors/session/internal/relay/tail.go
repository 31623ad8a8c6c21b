package relay

import (
	"encoding/binary"
	"slices"

	"sluice.internal/sluice.git/tds"
)

// Tail holds the latest packets of a message, so that the node can still insert tokens before a final DONE
// that spans packets. The zero value is empty.
type Tail struct{ packets []byte }

// Pass returns the packets to send now: any that it has withheld, and then the given ones. If withhold is
// true, it keeps the packets that contain the last tds.MaxDone bytes of payload.
func (t *Tail) Pass(packets []byte, withhold bool) []byte {
	if t.packets != nil {
		packets, t.packets = append(t.packets, packets...), nil
	}
	if !withhold {
		return packets
	}
	from, kept := 0, 0 // the first packet to keep, and the payload from there to next
	for next := 0; next < len(packets); next += packetLength(packets[next:]) {
		kept += packetLength(packets[next:]) - tds.HeaderSize
		for kept-(packetLength(packets[from:])-tds.HeaderSize) >= tds.MaxDone {
			kept -= packetLength(packets[from:]) - tds.HeaderSize
			from += packetLength(packets[from:])
		}
	}
	t.packets = slices.Clone(packets[from:])
	return packets[:from]
}

// Payload returns a copy of the payload of whole packets.
func Payload(packets []byte) (payload []byte) {
	for len(packets) > 0 {
		n := packetLength(packets)
		payload, packets = append(payload, packets[tds.HeaderSize:n]...), packets[n:]
	}
	return payload
}

// packetLength returns the length of the first packet, whose header has already been validated.
func packetLength(packets []byte) int { return int(binary.BigEndian.Uint16(packets[2:])) }
