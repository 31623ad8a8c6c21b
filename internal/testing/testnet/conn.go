package testnet

import (
	"bytes"
	"io"
	"net"
	"net/netip"
	"os"
	"sync"
	"syscall"
	"time"
)

// window limits the unread bytes in one direction.
const window = 1 << 20

// conn is one end of a connection. It buffers, closes and resets as a TCP socket on Linux does.
//
// It has no latency. A goroutine that waits for a mutex stops the virtual clock, so data that
// needed time would never reach a goroutine that reads or writes under that mutex.
type conn struct {
	address *net.TCPAddr
	peer    *conn
	changed *sync.Cond // shared with the peer; its lock guards the other fields of both

	unread                      bytes.Buffer
	readDeadline, writeDeadline time.Time
	closed                      bool
	sentFIN                     bool
	wasReset                    bool // the peer has sent an RST
	resetsAtClose               bool
	onHangUp                    func()
}

func newPair(from, to netip.AddrPort) (a, b *conn) {
	changed := sync.NewCond(new(sync.Mutex))
	a = &conn{address: net.TCPAddrFromAddrPort(from), changed: changed}
	b = &conn{address: net.TCPAddrFromAddrPort(to), changed: changed, peer: a}
	a.peer = b
	return a, b
}

func (c *conn) LocalAddr() net.Addr  { return c.address }
func (c *conn) RemoteAddr() net.Addr { return c.peer.address }

func (c *conn) Read(b []byte) (int, error) {
	c.changed.L.Lock()
	defer c.changed.L.Unlock()
	for {
		switch {
		case c.closed:
			return 0, c.failed("read", net.ErrClosed)
		case len(b) == 0:
			return 0, nil
		case passed(c.readDeadline):
			return 0, c.failed("read", os.ErrDeadlineExceeded)
		case c.unread.Len() > 0:
			c.changed.Broadcast()
			return c.unread.Read(b)
		case c.peer.sentFIN:
			return 0, io.EOF
		case c.wasReset:
			return 0, c.failed("read", syscall.ECONNRESET)
		}
		c.wait(c.readDeadline)
	}
}

func (c *conn) Write(b []byte) (n int, err error) {
	c.changed.L.Lock()
	defer c.changed.L.Unlock()
	for {
		switch {
		case c.closed:
			return n, c.failed("write", net.ErrClosed)
		case passed(c.writeDeadline):
			return n, c.failed("write", os.ErrDeadlineExceeded)
		case c.sentFIN, c.wasReset:
			return n, c.failed("write", syscall.EPIPE)
		case c.peer.closed: // only the response to this data shows that the peer no longer reads
			c.wasReset = true
			return len(b), nil
		}
		if part := b[n:min(len(b), n+window-c.peer.unread.Len())]; len(part) > 0 {
			c.peer.unread.Write(part)
			c.changed.Broadcast()
			n += len(part)
		}
		if n == len(b) {
			return n, nil
		}
		c.wait(c.writeDeadline)
	}
}

func passed(deadline time.Time) bool { return !deadline.IsZero() && !time.Now().Before(deadline) }

// wait releases the lock until something changes, or until the deadline.
func (c *conn) wait(deadline time.Time) {
	if !deadline.IsZero() {
		defer time.AfterFunc(time.Until(deadline), func() { _ = c.change(func() {}) }).Stop()
	}
	c.changed.Wait()
}

func (c *conn) failed(op string, err error) error {
	return &net.OpError{Op: op, Net: "tcp", Source: c.address, Addr: c.peer.address, Err: err}
}

// change calls f under the lock unless c is closed, and wakes whatever waits at either end.
func (c *conn) change(f func()) error {
	c.changed.L.Lock()
	defer c.changed.L.Unlock()
	if c.closed {
		return c.failed("set", net.ErrClosed)
	}
	f()
	c.changed.Broadcast()
	c.reportHangUp()
	c.peer.reportHangUp()
	return nil
}

func (c *conn) hungUp() bool { return c.peer.sentFIN || c.wasReset }

func (c *conn) reportHangUp() {
	if c.onHangUp != nil && c.hungUp() && !c.closed {
		go c.onHangUp()
		c.onHangUp = nil
	}
}

// Close resets the connection if data is unread, or after SetLinger(0).
func (c *conn) Close() error {
	return c.change(func() {
		c.closed = true
		if c.resetsAtClose || c.unread.Len() > 0 {
			c.peer.wasReset = true
		} else {
			c.sentFIN = true
		}
	})
}

func (c *conn) CloseWrite() error { return c.change(func() { c.sentFIN = true }) }

func (c *conn) SetLinger(sec int) error { return c.change(func() { c.resetsAtClose = sec == 0 }) }

func (c *conn) SetDeadline(t time.Time) error {
	return c.change(func() { c.readDeadline, c.writeDeadline = t, t })
}

func (c *conn) SetReadDeadline(t time.Time) error { return c.change(func() { c.readDeadline = t }) }

func (c *conn) SetWriteDeadline(t time.Time) error { return c.change(func() { c.writeDeadline = t }) }

// Readable reports whether a read would return without waiting.
func (c *conn) Readable() bool {
	c.changed.L.Lock()
	defer c.changed.L.Unlock()
	return c.closed || c.unread.Len() > 0 || c.hungUp()
}

// OnHangUp makes a new goroutine call f once the peer has closed or reset the connection. nil cancels that.
func (c *conn) OnHangUp(f func()) { _ = c.change(func() { c.onHangUp = f }) }
