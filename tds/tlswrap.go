package tds

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

var (
	// ErrHandshakeTooLong means that a peer sent more bytes during a TLS
	// handshake than its budget allows.
	ErrHandshakeTooLong = errors.New("tds: TLS handshake exceeds its budget")
	// ErrHandshakePacket means that a packet of the wrong type arrived during a TLS
	// handshake.
	ErrHandshakePacket = errors.New("tds: packet in TLS handshake is of another type")
)

// closeFlushTimeout bounds how long Close may wait to send the short TLS alert of a
// failed handshake.
const closeFlushTimeout = time.Second

// HandshakeConn carries a TLS handshake inside PRELOGIN packets (MS-TDS 2.2.6.5,
// 3.2.5.2), as TDS 7.x requires: give it to crypto/tls, run the handshake, then
// call Finish. Until then Read strips packet headers and Write adds them; after
// that both go straight to the underlying connection, and no buffer is kept.
//
// Writes are buffered and sent as one message when the next Read comes, or by
// Flush: drivers expect one message for each flight. Reads never consume a byte
// beyond the current packet from the underlying connection.
//
// TLS 1.3 must not be negotiated through it: its session tickets follow the
// handshake, and the two sides would not agree whether they are wrapped.
//
// Before Finish one goroutine may use it, but any may close it: crypto/tls does
// so when the context of a handshake ends. After Finish it is as safe for
// concurrent use as the underlying connection.
type HandshakeConn struct {
	conn     net.Conn
	raw      bool // no packet framing; only the read limit applies
	server   bool
	finished bool

	moreRecords atomic.Bool   // WriteRecords is about to write another record
	batch       *bufio.Writer // the unsent records of WriteRecords; nil between its calls

	budget      int              // bytes that may still be read before Finish
	header      [HeaderSize]byte // header of the packet being read
	headerRead  int32            // bytes of header read so far
	payloadLeft int32            // payload bytes of the current packet not yet read

	// sendMu is held while c.out is written or sent, while c.finished is set, and by WriteRecords.
	sendMu sync.Mutex
	out    []byte // packets not yet sent, headers in place but not filled in
	packet int    // offset of the last packet in c.out
}

// NewServerHandshakeConn wraps the server's side of a connection: the peer is a client,
// and its packets must be PacketPreLogin. budget limits the bytes read before Finish,
// headers included; beyond it Read fails with ErrHandshakeTooLong. Without a limit,
// crypto/tls would buffer handshake messages of up to 256 KiB from an unauthenticated
// peer.
func NewServerHandshakeConn(conn net.Conn, budget int) *HandshakeConn {
	return &HandshakeConn{conn: conn, budget: budget, server: true}
}

// NewClientHandshakeConn wraps the client's side of a connection. Servers send their
// handshake in PacketPreLogin packets; older servers use PacketReply.
func NewClientHandshakeConn(conn net.Conn, budget int) *HandshakeConn {
	return &HandshakeConn{conn: conn, budget: budget}
}

// NewStrictHandshakeConn wraps a connection for a TDS 8.0 handshake, which uses no
// packets. It only limits the bytes read.
func NewStrictHandshakeConn(conn net.Conn, budget int) *HandshakeConn {
	return &HandshakeConn{conn: conn, budget: budget, raw: true}
}

// Finish ends the handshake: it sends the buffered writes and makes the connection a
// pass-through. Read still returns the rest of a partly read packet first.
func (c *HandshakeConn) Finish() error {
	c.sendMu.Lock()
	defer c.sendMu.Unlock()
	err := c.flush()
	c.finished, c.out = true, nil
	return err
}

// Flush sends the writes buffered so far as one message.
func (c *HandshakeConn) Flush() error {
	c.sendMu.Lock()
	defer c.sendMu.Unlock()
	return c.flush()
}

func (c *HandshakeConn) flush() error {
	if len(c.out) == 0 {
		return nil
	}
	c.fillHeader(StatusEOM)
	_, err := c.conn.Write(c.out)
	c.out, c.packet = c.out[:0], 0
	return err
}

// fillHeader completes the header of the last buffered packet. Earlier packets are already complete.
func (c *HandshakeConn) fillHeader(s Status) {
	p := c.out[c.packet:]
	p[0] = byte(PacketPreLogin)
	p[1] = byte(s)
	p[6] = byte(c.packet/DefaultPacketSize + 1)
	binary.BigEndian.PutUint16(p[2:], uint16(len(p)))
}

// Write buffers b during the handshake.
func (c *HandshakeConn) Write(b []byte) (int, error) {
	if c.finished || c.raw {
		return c.writeRecord(b)
	}
	c.sendMu.Lock()
	defer c.sendMu.Unlock()
	n := len(b)
	for len(b) > 0 {
		if len(c.out) == 0 || len(c.out)-c.packet == DefaultPacketSize {
			if len(c.out) > 0 {
				c.fillHeader(0)
			}
			c.packet = len(c.out)
			c.out = append(c.out, make([]byte, HeaderSize)...)
		}
		k := min(len(b), DefaultPacketSize-(len(c.out)-c.packet))
		c.out = append(c.out, b[:k]...)
		b = b[k:]
	}
	return n, nil
}

// Read returns handshake bytes without their packet headers.
func (c *HandshakeConn) Read(b []byte) (int, error) {
	switch {
	case c.finished && c.payloadLeft == 0:
		return c.conn.Read(b)
	case len(b) == 0:
		return 0, nil
	case c.raw:
		return c.readBudget(b)
	}
	if err := c.Flush(); err != nil {
		return 0, err
	}
	for c.payloadLeft == 0 {
		if err := c.readHeader(); err != nil {
			return 0, err
		}
	}
	n, err := c.readBudget(b[:min(len(b), int(c.payloadLeft))])
	c.payloadLeft -= int32(n)
	if errors.Is(err, io.EOF) && c.payloadLeft > 0 {
		err = io.ErrUnexpectedEOF
	}
	return n, err
}

// readHeader reads the next packet's header. A read that fails partway because
// of a deadline can be resumed.
func (c *HandshakeConn) readHeader() error {
	for c.headerRead < HeaderSize {
		n, err := c.readBudget(c.header[c.headerRead:])
		c.headerRead += int32(n)
		if err != nil && c.headerRead < HeaderSize {
			if errors.Is(err, io.EOF) && c.headerRead > 0 {
				err = io.ErrUnexpectedEOF
			}
			return err
		}
	}
	c.headerRead = 0
	h, err := ParseHeader(c.header[:])
	if err != nil {
		return err
	}
	if h.Type != PacketPreLogin && (c.server || h.Type != PacketReply) {
		return fmt.Errorf("%w: %v", ErrHandshakePacket, h.Type)
	}
	c.payloadLeft = int32(h.Length - HeaderSize)
	return nil
}

func (c *HandshakeConn) readBudget(b []byte) (int, error) {
	if c.finished {
		return c.conn.Read(b)
	}
	if c.budget <= 0 {
		return 0, ErrHandshakeTooLong
	}
	n, err := c.conn.Read(b[:min(len(b), c.budget)])
	c.budget -= n
	return n, err
}

// Close closes the underlying connection. If the handshake failed, the alert that says
// why is sent first. If another goroutine is sending, the alert is skipped, and the
// close interrupts that write.
func (c *HandshakeConn) Close() error {
	if c.sendMu.TryLock() {
		defer c.sendMu.Unlock()
		if !c.finished && len(c.out) > 0 {
			if err := c.conn.SetWriteDeadline(time.Now().Add(closeFlushTimeout)); err == nil {
				_ = c.flush() // best effort: the peer may be gone
			}
		}
	}
	return c.conn.Close()
}

// NetConn returns the underlying connection. The caller may use that connection in place of c once
// Finish has been called and the last handshake packet has been read completely.
func (c *HandshakeConn) NetConn() net.Conn { return c.conn }

// LocalAddr returns the local address of the underlying connection.
func (c *HandshakeConn) LocalAddr() net.Addr { return c.conn.LocalAddr() }

// RemoteAddr returns the remote address of the underlying connection.
func (c *HandshakeConn) RemoteAddr() net.Addr { return c.conn.RemoteAddr() }

// SetDeadline sets the deadlines of the underlying connection.
func (c *HandshakeConn) SetDeadline(t time.Time) error { return c.conn.SetDeadline(t) }

// SetReadDeadline sets the read deadline of the underlying connection.
func (c *HandshakeConn) SetReadDeadline(t time.Time) error { return c.conn.SetReadDeadline(t) }

// SetWriteDeadline sets the write deadline of the underlying connection.
func (c *HandshakeConn) SetWriteDeadline(t time.Time) error { return c.conn.SetWriteDeadline(t) }
