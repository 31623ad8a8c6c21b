package packets

import (
	"crypto/tls"
	"net"
	"sync"
	"syscall"

	"sluice.internal/sluice.git/internal/netio/rawio"
	"sluice.internal/sluice.git/tds"
)

// Send writes whole packets. Concurrent calls are not interleaved.
func (c *Conn) Send(b []byte) error {
	if c.raw == nil {
		return write(c.conn, b)
	}
	_, err := c.sendRaw(b, true)
	return err
}

// CanTrySend reports whether TrySend may be called.
func (c *Conn) CanTrySend() bool { return c.raw != nil }

// TrySend writes what the socket accepts without blocking, and returns the rest. The rest may begin inside a
// packet, so the caller must send it before anything else.
func (c *Conn) TrySend(b []byte) (rest []byte, err error) { return c.sendRaw(b, false) }

func (c *Conn) sendRaw(b []byte, waits bool) (rest []byte, err error) {
	op := sends.Get().(*sendOp)
	op.rest, op.err = b, nil
	op.blocking = waits
	if err = c.raw.Write(op.write); err == nil {
		err = op.err
	}
	rest, op.rest = op.rest, nil
	sends.Put(op)
	return rest, err
}

// sendOp is one write that a syscall.RawConn carries out. It is pooled to avoid allocating its
// method value for every write.
type sendOp struct {
	rest     []byte
	err      error
	blocking bool // wait while the socket is full
	write    func(fd uintptr) bool
}

var sends = sync.Pool{New: func() any {
	op := &sendOp{}
	op.write = op.writeRaw
	return op
}}

// writeRaw writes all remaining bytes, or returns false to wait until the socket is writable.
func (o *sendOp) writeRaw(fd uintptr) bool {
	o.rest, o.err = writeAvailable(fd, o.rest)
	return len(o.rest) == 0 || o.err != nil || !o.blocking
}

// writeAvailable writes what the socket accepts, and returns the rest. A full socket is no error.
func writeAvailable(fd uintptr, b []byte) (rest []byte, err error) {
	for len(b) > 0 {
		n, no := rawio.WriteFD(fd, b)
		if no == syscall.EAGAIN {
			break
		}
		if no != 0 {
			return b, no
		}
		b = b[n:]
	}
	return b, nil
}

// write writes whole packets. Over TLS, each packet has its own record, which old drivers may need.
func write(conn net.Conn, b []byte) error {
	if secure, ok := conn.(*tls.Conn); ok {
		return tds.WriteRecords(secure, b)
	}
	_, err := conn.Write(b)
	return err
}
