package sandbox

import (
	"encoding/binary"
	"errors"
	"slices"

	"sluice.internal/sluice.git/sandbox/tsql"
	"sluice.internal/sluice.git/tds"
)

// errCut ends a response that a fault cuts off.
var errCut = errors.New("sandbox: response cut by a fault")

// keepResponseBuf is the largest response buffer kept between responses, in bytes.
const keepResponseBuf = 64 << 10

// responseWriter turns a token stream into packets. Tokens are appended to buf;
// whole packets go out as soon as they are full, each in one Write, and the last
// one with finish. Only one packet and one token are kept in memory.
type responseWriter struct {
	c          *conn
	spid       uint16
	packetSize int

	buf []byte // room for a header, then tokens not yet sent
	id  byte   // ID of the next packet
	err error  // the connection's first error

	sent  int // bytes sent so far in this response
	cutAt int // injected fault: close the connection after this many bytes; 0: never
}

func newResponseWriter(c *conn, spid, packetSize int) *responseWriter {
	w := &responseWriter{c: c, spid: uint16(spid), packetSize: packetSize}
	w.begin()
	return w
}

// begin starts a response message.
func (w *responseWriter) begin() {
	if cap(w.buf) == 0 || cap(w.buf) > keepResponseBuf {
		w.buf = make([]byte, 0, w.packetSize+1024)
	}
	w.buf = w.buf[:tds.HeaderSize]
	w.id, w.sent, w.cutAt = 1, 0, 0
	if f, ok := w.c.fault(CutMidRow); ok {
		w.cutAt = max(f.Bytes, 1)
	}
}

// value appends a value to the response. Like SQL Server, it splits a long (PLP) value into chunks
// that end at packet boundaries. SqlClient needs that: it fails if a packet ends in the middle of a
// character while the chunk continues.
func (w *responseWriter) value(t *tds.TypeInfo, v tsql.Value) (err error) {
	from := len(w.buf)
	if w.buf, err = appendValue(w.buf, t, v); err != nil || !t.PLP() || v == nil {
		return err
	}
	const head = 8 + 4 // size of the length fields of the value and of its only chunk
	room := w.packetSize - tds.HeaderSize
	left := room - (from-tds.HeaderSize)%room
	if n := len(w.buf) - from; n <= left || n == head {
		return nil
	}
	data := slices.Clone(w.buf[from+head : len(w.buf)-4])
	w.buf = w.buf[:from+8]
	for len(data) > 0 {
		left := room - (len(w.buf)-tds.HeaderSize)%room - 4
		if left <= 0 {
			left += room
		}
		n := min(left, len(data))
		w.buf = append(binary.LittleEndian.AppendUint32(w.buf, uint32(n)), data[:n]...)
		data = data[n:]
	}
	w.buf = append(w.buf, 0, 0, 0, 0)
	return nil
}

// flush sends the packets that are full, but always keeps some bytes for the
// packet that will end the message.
func (w *responseWriter) flush() error {
	if len(w.buf) <= w.packetSize {
		return w.err
	}
	at := 0
	room := w.packetSize - tds.HeaderSize
	for len(w.buf)-at > w.packetSize {
		// The header overwrites the end of the previous packet, which was already sent.
		w.send(w.buf[at:at+w.packetSize], 0)
		at += room
	}
	w.buf = w.buf[:tds.HeaderSize+copy(w.buf[tds.HeaderSize:], w.buf[at+tds.HeaderSize:])]
	return w.err
}

// finish ends the message.
func (w *responseWriter) finish() error {
	if w.flush() == nil {
		w.send(w.buf, tds.StatusEOM)
	}
	return w.err
}

// send writes one packet. The first bytes of p are reserved for its header.
func (w *responseWriter) send(p []byte, status tds.Status) {
	if w.err != nil {
		return
	}
	tds.Header{Type: tds.PacketReply, Status: status, Length: len(p), SPID: w.spid, PacketID: w.id}.Append(p[:0])
	w.id++
	if w.cutAt > 0 && w.sent+len(p) > w.cutAt {
		_, _ = w.c.stream.Write(p[:w.cutAt-w.sent])
		w.err = errCut
		return
	}
	w.sent += len(p)
	_, w.err = w.c.stream.Write(p)
}

// dieMidRow sends the response up to the middle of the row in buf[from:], then
// resets the connection.
func (w *responseWriter) dieMidRow(from int) error {
	half := from + (len(w.buf)-from)/2
	// The header's length includes the whole row, although only half of it is sent.
	full := tds.Header{Type: tds.PacketReply, Length: min(len(w.buf), w.packetSize), SPID: w.spid, PacketID: w.id}
	full.Append(w.buf[:0])
	_, _ = w.c.stream.Write(w.buf[:min(half, w.packetSize)])
	w.c.reset()
	w.err = errCut
	return w.err
}
