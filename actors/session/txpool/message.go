package txpool

import (
	"math/bits"
	"sync"
	"time"

	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/internal/upload"
	"sluice.internal/sluice.git/tds"
)

const (
	// maxBuffered is how many bytes of payload every request may keep in memory. See upload.go for longer
	// requests.
	maxBuffered = 64 << 10
	// smallPayload is how many bytes of payload fit in the message itself.
	smallPayload = 2 << 10
)

// largeBuffer has room for a header, followed by a payload that is larger than smallPayload.
type largeBuffer struct{ bytes []byte }

// largeBuffers has a pool for each power of two from 4 KiB to maxBuffered. A buffer is at most twice as
// large as its payload, because thousands of requests may be queued.
var largeBuffers [5]sync.Pool

// sizeClass returns the index in largeBuffers for a payload above smallPayload.
func sizeClass(payload int) int { return bits.Len(uint(payload-1)/smallPayload) - 1 }

func newLargeBuffer(payload int) *largeBuffer {
	class := sizeClass(payload)
	if b, ok := largeBuffers[class].Get().(*largeBuffer); ok {
		return b
	}
	return &largeBuffer{make([]byte, tds.HeaderSize+2*smallPayload<<class)}
}

// free returns the buffer to its pool, unless it holds a joined request. b may be nil.
func (b *largeBuffer) free() {
	if b != nil && len(b.bytes) <= tds.HeaderSize+maxBuffered {
		largeBuffers[sizeClass(len(b.bytes)-tds.HeaderSize)].Put(b)
	}
}

// message is the buffered part of a client's request.
type message struct {
	envelope
	large *largeBuffer                        // nil if the payload fits in small
	small [tds.HeaderSize + smallPayload]byte // room for a header, followed by the payload
}

// envelope is the metadata of a message.
type envelope struct {
	typ               tds.PacketType
	status            tds.Status // status bits of the first packet
	spid              uint16
	headers           tds.AllHeaders
	packets           int           // number of buffered packets
	n                 int           // bytes of payload in the buffer
	edits             int           // how often the body was replaced
	complete          bool          // the last packet is in the buffer, or has been forwarded or skipped
	ignored           bool          // the last packet has the IGNORE bit
	abandoned         bool          // an attention arrived before the end of the message
	ackPending        bool          // the interrupting attention must be acknowledged after the node's response
	reset             bool          // the message asks for a reset
	hasNodeDescriptor bool          // the message has a transaction descriptor that the node issued
	start             time.Time     // when the message arrived
	idleBefore        time.Duration // how long the client was idle before the message

	rest *upload.Request // the packets beyond maxBuffered; nil if there are none
}

func (m *message) buffer() []byte {
	if m.large != nil {
		return m.large.bytes
	}
	return m.small[:]
}

// packet returns room for a header, followed by the payload.
func (m *message) packet() []byte { return m.buffer()[:tds.HeaderSize+m.n] }

func (m *message) payload() []byte { return m.packet()[tds.HeaderSize:] }

// body returns the payload after ALL_HEADERS.
func (m *message) body() []byte { return m.payload()[m.headers.Size:] }

// setPayload replaces the payload from the given offset on with b. The result is truncated to
// maxBuffered. A buffer that the payload outgrows is not recycled, because the request's analysis may
// refer to it.
func (m *message) setPayload(at int, b []byte) {
	m.n = min(at+len(b), maxBuffered)
	if old := m.buffer(); tds.HeaderSize+m.n > len(old) {
		m.large = newLargeBuffer(m.n)
		copy(m.large.bytes, old[:tds.HeaderSize+at])
	}
	copy(m.payload()[at:], b)
}

// replaceText replaces the body of a request with a shorter one, or with one that fits in any packet.
func (m *message) replaceText(utf16 []byte) {
	m.setPayload(m.headers.Size, utf16)
	m.packets = min(m.packets, 1)
	m.edits++
}

// setTransaction writes a transaction descriptor into the request.
func (m *message) setTransaction(d uint64) {
	m.headers.Transaction = d
	tds.SetTransaction(m.payload(), d)
}

// read reads as many of the request's packets from the client as fit in the buffer.
func (m *message) read(conn *client.Conn) error {
	for in := conn.Wire.Input(); !m.complete; {
		h, packet, err := in.Next()
		switch {
		case err != nil:
			return err
		case h.Type == tds.PacketAttention:
			m.abandoned = true // the attention stays in the input buffer
			return nil
		case h.Type != m.typ:
			return tds.ErrMixedMessage
		case !m.add(h, packet):
			return nil
		}
		conn.Wire.CountPacket(h.Type)
		in.Take(h.Length)
	}
	return nil
}

// add appends a packet, if there is room for it.
func (m *message) add(h tds.Header, packet []byte) bool {
	if m.n+h.Length-tds.HeaderSize > maxBuffered {
		return false
	}
	old := m.large
	m.setPayload(m.n, packet[tds.HeaderSize:h.Length])
	if m.large != old {
		old.free() // safe, because no analysis refers to the old buffer yet
	}
	m.packets++
	m.recordEnd(h)
	return true
}

// recordEnd records whether the packet with header h ends the message, and how.
func (m *envelope) recordEnd(h tds.Header) {
	m.complete = h.EOM()
	m.ignored = h.EOM() && h.Status&tds.StatusIgnore != 0
}

// free makes the message empty.
func (m *message) free() {
	m.large.free()
	m.rest.Close()
	m.envelope, m.large = envelope{}, nil
}

// resetBits returns the bits by which the request asks for a reset.
func (m *envelope) resetBits() tds.Status {
	if !m.reset {
		return 0
	}
	return m.status & (tds.StatusReset | tds.StatusResetSkipTran)
}

// keepsTransaction reports whether the reset that the client asks for leaves its transaction open
// (RESETCONNECTIONSKIPTRAN, MS-TDS 2.2.3.1.2). RESETCONNECTION wins if both bits are set.
func (m *envelope) keepsTransaction() bool { return m.resetBits() == tds.StatusResetSkipTran }

// resetsTransaction reports whether the client asks for a reset that rolls back any transaction.
func (m *envelope) resetsTransaction() bool { return m.reset && !m.keepsTransaction() }

// answerable reports whether the node may answer the request without a server. It may not if the
// request asks for a reset, or names a transaction other than the open one.
func (m *envelope) answerable(open uint64) bool {
	return !m.reset && (m.headers.Transaction == 0 || m.headers.Transaction == open)
}
