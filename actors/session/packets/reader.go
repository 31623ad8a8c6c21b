// Package packets reads and writes whole TDS packets on one connection. A
// connection that waits for its next message owns no buffer: at any time most
// connections wait, and their number is what a node's memory is measured by.
package packets

import (
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"syscall"

	"sluice.internal/sluice.git/actors/rawio"
	"sluice.internal/sluice.git/tds"
)

// Conn is one side's connection. One goroutine reads at a time; several may
// send. The zero Conn has no connection yet.
type Conn struct {
	conn net.Conn
	raw  syscall.RawConn // of a plain TCP connection, else nil

	buf      *buffer // nil if nothing is buffered, except after ExpectBulk
	from, to int32   // buf.bytes[from:to] has been read and not yet taken

	taken atomic.Uint64 // bytes so far
}

// Attach makes c read from and write to conn.
func (c *Conn) Attach(conn net.Conn) { c.Reattach(conn, nil) }

// Reattach is Attach for a connection that may have been attached before, here
// or elsewhere: raw is what Reattach returned then.
func (c *Conn) Reattach(conn net.Conn, raw syscall.RawConn) syscall.RawConn {
	c.release() // what the last one has said and nobody has read
	c.conn = conn
	if t, ok := conn.(*net.TCPConn); ok && rawio.Supported && raw == nil {
		raw, _ = t.SyscallConn()
	}
	c.raw = raw
	return raw
}

// Detach leaves the connection to somebody else.
func (c *Conn) Detach() { c.conn, c.raw = nil, nil }

// Close closes the connection, over TLS with a close_notify. It wakes whoever
// reads it.
func (c *Conn) Close() error { return c.conn.Close() }

// Taken is how many bytes have been taken so far, on all connections that c was
// attached to.
func (c *Conn) Taken() uint64 { return c.taken.Load() }

// Count adds bytes that came by another way to those taken.
func (c *Conn) Count(n int) { c.taken.Add(uint64(n)) }

// Buffered is what has been read and not yet taken.
func (c *Conn) Buffered() []byte {
	if c.buf == nil {
		return nil
	}
	return c.buf.bytes[c.from:c.to]
}

// Take marks the first n buffered bytes as used. The buffer goes back to the
// pool with its last byte; a slice of it must not be used after that.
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
		c.buf, c.from, c.to = nil, 0, 0
	}
}

// Held are packets that were taken and not passed on yet, in a buffer of their own.
type Held struct {
	buf      *buffer
	from, to int
}

// Bytes are the packets, until Free is called.
func (h *Held) Bytes() []byte { return h.buf.bytes[h.from:h.to] }

// Free gives the buffer back.
func (h *Held) Free() { h.buf.free() }

// Hold takes Buffered()[:to] and keeps what lies behind from.
func (c *Conn) Hold(from, to int) Held {
	h := Held{c.buf, int(c.from) + from, int(c.from) + to}
	c.taken.Add(uint64(to))
	rest := c.Buffered()[to:]
	if len(rest) == 0 {
		c.buf, c.from, c.to = nil, 0, 0
		return h
	}
	next := newBuffer(len(rest))
	c.from, c.to = 0, int32(copy(next.bytes[:], rest))
	c.buf = next
	return h
}

// ErrMalformed wraps what is wrong with a packet or with its place in a message.
var ErrMalformed = errors.New("malformed packet")

// Next returns the header of the packet at the start of what is buffered, and
// its bytes, reading until it is whole. It stays buffered until it is taken.
func (c *Conn) Next() (tds.Header, []byte, error) { return c.Await(nil) }

// Await is Next that calls waiting, unless it is nil, before each read.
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
		if err := c.fill(); err != nil {
			if errors.Is(err, io.EOF) && len(b) > 0 {
				err = io.ErrUnexpectedEOF
			}
			return tds.Header{}, nil, err
		}
	}
}

// More waits for at least one byte more than is buffered, for connections that carry
// more than packets. There must be room for it.
func (c *Conn) More() error { return c.fill() }

// fill waits for at least one more byte.
func (c *Conn) fill() error {
	if c.buf == nil {
		return c.wait()
	}
	if c.from > 0 {
		c.to = int32(copy(c.buf.bytes[:], c.buf.bytes[c.from:c.to]))
		c.from = 0
	}
	n, err := c.conn.Read(c.buf.bytes[c.to:])
	c.to += int32(n)
	if n > 0 {
		return nil
	}
	if c.to == 0 { // after ExpectBulk
		c.release()
	}
	return err
}

// wait waits without a buffer and takes one when there is something to read.
func (c *Conn) wait() error {
	op := reads.Get().(*readOp)
	var err error
	if c.raw != nil {
		err = c.raw.Read(op.read)
	} else {
		op.through(c.conn)
	}
	if err == nil {
		err = op.err
	}
	if op.buf != nil {
		c.buf, c.from, c.to = op.buf, 0, int32(op.n)
		err = nil
	}
	op.buf, op.err = nil, nil
	reads.Put(op)
	return err
}

// readOp is one read into a fresh buffer. It is apart from Conn because only few
// connections are read at a time.
type readOp struct {
	buf  *buffer // nil if nothing was read
	n    int
	err  error
	read func(fd uintptr) bool
	head [tds.HeaderSize]byte

	ask ask // of Ask
}

var reads = sync.Pool{New: func() any {
	op := &readOp{}
	op.read = op.readRaw
	return op
}}

// readRaw is one attempt of a syscall.RawConn. It returns false to wait until the socket
// is readable.
func (o *readOp) readRaw(fd uintptr) bool {
	if len(o.ask.rest) > 0 {
		over, err := o.ask.raw(fd, o.head[:1])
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

// through reads from a connection that has no socket of its own, or has TLS.
func (o *readOp) through(conn net.Conn) {
	n, err := conn.Read(o.head[:])
	if o.err = err; n > 0 {
		o.buf = newBuffer(BufferSize)
		o.n = copy(o.buf.bytes[:], o.head[:n])
	}
}
