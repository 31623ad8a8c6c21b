// Package packets reads and writes whole TDS packets on one connection. A connection that waits for
// its next message holds no buffer, because idle connections dominate a node's memory.
package packets

import (
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"syscall"

	"sluice.internal/sluice.git/internal/netio/rawio"
	"sluice.internal/sluice.git/tds"
)

// Conn is a connection to a client or a server. One goroutine reads at a time; several may send. The
// zero Conn is not attached.
type Conn struct {
	conn net.Conn
	raw  syscall.RawConn // nil unless conn is a plain socket

	buf      *buffer // nil if nothing is buffered, except after ExpectBulk
	from, to int32   // buf.bytes[from:to] has been read and not yet consumed

	taken atomic.Uint64 // total bytes consumed; see Taken
}

// Attach makes c read from and write to conn.
func (c *Conn) Attach(conn net.Conn) { c.Reattach(conn, nil) }

// Reattach is like Attach, but returns the connection's syscall.RawConn, if it uses one. Pass that
// result as raw to reuse it when the same net.Conn is attached again, to any Conn. Pass nil the first
// time.
func (c *Conn) Reattach(conn net.Conn, raw syscall.RawConn) syscall.RawConn {
	c.release() // discard unread data from the previous connection
	c.conn = conn
	if t, ok := plainSocket(conn); ok && rawio.Supported && raw == nil {
		raw, _ = t.SyscallConn()
	}
	c.raw = raw
	return raw
}

// Attached returns the connection that was passed to Attach.
func (c *Conn) Attached() net.Conn { return c.conn }

// unixSocket matches a Unix domain socket. A client has one if another process terminates its TLS connection
// and relays the plain data.
type unixSocket interface {
	syscall.Conn
	ReadFromUnix([]byte) (int, *net.UnixAddr, error)
}

// plainSocket reports whether conn can be read and written through its descriptor.
func plainSocket(conn net.Conn) (syscall.Conn, bool) {
	if tcp, ok := conn.(*net.TCPConn); ok {
		return tcp, true
	}
	unix, ok := conn.(unixSocket)
	return unix, ok
}

// Detach stops using the connection without closing it.
func (c *Conn) Detach() { c.conn, c.raw = nil, nil }

// Close closes the connection, with a close_notify over TLS. It unblocks a pending read.
func (c *Conn) Close() error { return c.conn.Close() }

// Taken returns the number of bytes consumed so far, on all connections that c was attached to.
func (c *Conn) Taken() uint64 { return c.taken.Load() }

// Count adds n to the total that Taken returns, for bytes that were read outside this Conn.
func (c *Conn) Count(n int) { c.taken.Add(uint64(n)) }

// Buffered returns the bytes that have been read but not yet consumed by Take.
func (c *Conn) Buffered() []byte {
	if c.buf == nil {
		return nil
	}
	return c.buf.bytes[c.from:c.to]
}

// Take marks the first n buffered bytes as consumed. The buffer goes back to the pool once it is
// empty; a slice of it must not be used after that.
func (c *Conn) Take(n int) {
	c.taken.Add(uint64(n))
	c.from += int32(n)
	if c.from == c.to {
		c.release()
	}
}

func (c *Conn) release() {
	if c.buf != nil {
		c.buf.free()
		c.setBuffer(nil, 0)
	}
}

// setBuffer makes the first n bytes of b the buffered ones. It does not free the previous buffer.
func (c *Conn) setBuffer(b *buffer, n int) { c.buf, c.from, c.to = b, 0, int32(n) }

// Held is a sequence of packets that were consumed but not forwarded yet. It owns its buffer.
type Held struct {
	buf      *buffer
	from, to int
}

// Bytes returns the packets. The slice is valid until Free is called.
func (h *Held) Bytes() []byte { return h.buf.bytes[h.from:h.to] }

// Free returns the buffer to its pool.
func (h *Held) Free() { h.buf.free() }

// Hold consumes Buffered()[:to], and returns Buffered()[from:to] as a Held.
func (c *Conn) Hold(from, to int) Held {
	h := Held{c.buf, int(c.from) + from, int(c.from) + to}
	c.taken.Add(uint64(to))
	rest := c.Buffered()[to:]
	if len(rest) == 0 {
		c.setBuffer(nil, 0)
		return h
	}
	next := newBuffer(len(rest))
	c.setBuffer(next, copy(next.bytes, rest))
	return h
}

// ErrMalformed is wrapped by errors about an invalid packet, or a packet out of sequence.
var ErrMalformed = errors.New("malformed packet")

// Next reads until a whole packet is buffered, and returns its header and bytes. The packet stays
// buffered until Take consumes it.
func (c *Conn) Next() (tds.Header, []byte, error) { return c.Await(nil) }

// Await is like Next, but runs the given callback before each read. The callback may be nil.
func (c *Conn) Await(waiting func()) (tds.Header, []byte, error) {
	for {
		b := c.Buffered()
		if len(b) >= tds.HeaderSize {
			h, err := tds.ParseHeader(b)
			if err != nil {
				return h, nil, fmt.Errorf("%w: %w", ErrMalformed, err)
			}
			if len(b) >= h.Length {
				return h, b[:h.Length], nil
			}
		}
		if waiting != nil {
			waiting()
		}
		if err := c.More(); err != nil {
			if errors.Is(err, io.EOF) && len(b) > 0 {
				err = io.ErrUnexpectedEOF
			}
			return tds.Header{}, nil, err
		}
	}
}

// More buffers at least one more byte, for connections that also carry data other than TDS packets.
// The buffer must not be full.
func (c *Conn) More() error {
	if c.buf == nil {
		return c.wait()
	}
	if c.from > 0 {
		c.setBuffer(c.buf, copy(c.buf.bytes, c.Buffered()))
	}
	n, err := readAvailable(c.conn, c.buf.bytes[c.to:])
	c.to += int32(n)
	if n > 0 {
		return nil
	}
	if c.to == 0 { // the buffer can be empty after ExpectBulk
		c.release()
	}
	return err
}

// readAvailable is conn.Read, but is not limited to one TLS record from a server.
func readAvailable(conn net.Conn, b []byte) (int, error) {
	if secure, ok := conn.(*tds.PacketConn); ok {
		return secure.ReadRecords(b)
	}
	return conn.Read(b)
}

// wait blocks without holding a buffer, and gets one only when there is data to read.
func (c *Conn) wait() error {
	op := reads.Get().(*readOp)
	var err error
	if c.raw != nil {
		err = c.raw.Read(op.read)
	} else {
		op.readConn(c.conn)
	}
	if err == nil {
		err = op.err
	}
	if op.buf != nil {
		c.setBuffer(op.buf, op.n)
		err = nil
	}
	op.buf, op.err = nil, nil
	reads.Put(op)
	return err
}

// headSize is the most that a read without a buffer takes from a net.Conn. It covers several attentions,
// because those that arrive together get one acknowledgement only if they are buffered together.
const headSize = 8 * tds.HeaderSize

// readOp is one read into a new buffer. It is separate from Conn to save memory, because few
// connections are read at any time.
type readOp struct {
	buf  *buffer // nil if nothing was read
	n    int
	err  error
	read func(fd uintptr) bool
	head [headSize]byte

	ask pendingSend // set if the read is part of Ask
}

var reads = sync.Pool{New: func() any {
	op := &readOp{}
	op.read = op.readRaw
	return op
}}

// readRaw is the callback for syscall.RawConn.Read. It returns false to wait until the socket is
// readable.
func (o *readOp) readRaw(fd uintptr) bool {
	if len(o.ask.rest) > 0 {
		over, err := o.ask.sendRaw(fd, o.head[:1])
		o.err = err
		return over
	}
	buf := newBuffer(BufferSize)
	n, no := rawio.ReadFD(fd, buf.bytes[:])
	if n > 0 {
		o.buf, o.n = buf, n
		return true
	}
	buf.free()
	switch no {
	case syscall.EAGAIN:
		return false
	case 0:
		o.err = io.EOF
	default:
		o.err = no
	}
	return true
}

// readConn reads through the net.Conn, for a connection that uses TLS or is not a socket.
func (o *readOp) readConn(conn net.Conn) {
	n, err := conn.Read(o.head[:])
	o.err = err
	if n > 0 {
		o.buf = newBuffer(BufferSize)
		o.n = copy(o.buf.bytes[:], o.head[:n])
	}
}
