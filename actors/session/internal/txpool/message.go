package txpool

import (
	"sync"
	"time"

	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/tds"
)

const (
	// maxBuffered is how many bytes of a request's payload are read before it gets a backend. Longer
	// requests are analyzed to their end while they are forwarded.
	maxBuffered = 64 << 10
	// smallPayload is how many bytes of payload fit without a largeBuffer.
	smallPayload = 2 << 10
)

type largeBuffer [tds.HeaderSize + maxBuffered]byte

var largeBuffers = sync.Pool{New: func() any { return new(largeBuffer) }}

// message is the buffered part of a client's request.
type message struct {
	envelope
	large *largeBuffer                        // allocated only for a payload above smallPayload, because many requests may be queued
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
	complete          bool          // the client has sent its last packet
	ignored           bool          // the last packet has the IGNORE bit
	abandoned         bool          // an attention arrived before the end of the message
	ackPending        bool          // the interrupting attention must be acknowledged after the node's response
	reset             bool          // the message asks for a reset
	hasNodeDescriptor bool          // the message has a transaction descriptor that the node issued
	start             time.Time     // when the message arrived
	idleBefore        time.Duration // how long the client was idle before the message
}

// packet returns room for a header, followed by the payload.
func (m *message) packet() []byte {
	if m.large != nil {
		return m.large[:tds.HeaderSize+m.n]
	}
	return m.small[:tds.HeaderSize+m.n]
}

func (m *message) payload() []byte { return m.packet()[tds.HeaderSize:] }

// body returns the payload after ALL_HEADERS.
func (m *message) body() []byte { return m.payload()[m.headers.Size:] }

// setPayload replaces the payload from the given offset on with b. The result is truncated to
// maxBuffered.
func (m *message) setPayload(at int, b []byte) {
	if m.large == nil && at+len(b) > smallPayload {
		m.large = largeBuffers.Get().(*largeBuffer)
		copy(m.large[:], m.small[:tds.HeaderSize+at])
	}
	m.n = min(at+len(b), maxBuffered)
	copy(m.payload()[at:], b)
}

// replaceText replaces the text of a batch with a shorter one.
func (m *message) replaceText(utf16 []byte) {
	m.setPayload(m.headers.Size, utf16)
	m.packets = min(m.packets, 1)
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
	m.setPayload(m.n, packet[tds.HeaderSize:h.Length])
	m.packets++
	m.complete, m.ignored = h.EOM(), h.EOM() && h.Status&tds.StatusIgnore != 0
	return true
}

// free makes the message empty.
func (m *message) free() {
	if m.large != nil {
		largeBuffers.Put(m.large)
	}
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

// answerable reports whether the node may answer the request without a server. It may not if the
// request asks for a reset, or names a transaction other than the open one.
func (m *envelope) answerable(open uint64) bool {
	return !m.reset && (m.headers.Transaction == 0 || m.headers.Transaction == open)
}
