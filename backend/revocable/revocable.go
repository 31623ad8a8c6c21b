// Package revocable lets the owner of a connection cut off its users without closing it. Closing
// would interrupt them too, but the owner could then not wait for the peer's close.
package revocable

import (
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/internal/netio/neterr"
)

// Conn is a connection that behaves as if it were closed once it is revoked.
type Conn struct {
	net.Conn
	began      time.Time
	lastRead   atomic.Int64 // time of the last read that returned data, in nanoseconds since creation
	peerClosed atomic.Bool

	calls   sync.RWMutex // read-locked during each Read and Write
	control sync.Mutex   // serializes deadline changes and Close with Revoke
	revoked atomic.Bool
}

// New wraps c in a revocable connection for its users.
func New(c net.Conn) *Conn { return &Conn{Conn: c, began: time.Now()} }

// Revoke makes pending and future calls fail with net.ErrClosed. When it returns, none of them uses
// the underlying connection, which has no deadline.
func (c *Conn) Revoke() {
	c.control.Lock()
	defer c.control.Unlock()
	if c.revoked.Swap(true) {
		return
	}
	_ = c.Conn.SetDeadline(time.Unix(1, 0)) // fails only on a closed connection
	c.calls.Lock()
	defer c.calls.Unlock()
	_ = c.Conn.SetDeadline(time.Time{})
}

// SinceRead returns how long ago a Read returned data, or the age of c if none has.
func (c *Conn) SinceRead() time.Duration {
	last := time.Duration(c.lastRead.Load())
	return time.Since(c.began) - last
}

// PeerClosed reports whether a Read or Write has seen the peer's FIN or RST.
func (c *Conn) PeerClosed() bool { return c.peerClosed.Load() }

func (c *Conn) Read(b []byte) (int, error) {
	n, err := c.transfer(net.Conn.Read, b)
	if n > 0 {
		c.lastRead.Store(int64(time.Since(c.began)))
	}
	return n, err
}

func (c *Conn) Write(b []byte) (int, error) { return c.transfer(net.Conn.Write, b) }

func (c *Conn) transfer(call func(net.Conn, []byte) (int, error), b []byte) (int, error) {
	c.calls.RLock()
	defer c.calls.RUnlock()
	if c.revoked.Load() {
		return 0, net.ErrClosed
	}
	n, err := call(c.Conn, b)
	if errors.Is(err, io.EOF) || neterr.IsReset(err) {
		c.peerClosed.Store(true)
	}
	if err != nil && c.revoked.Load() {
		err = net.ErrClosed
	}
	return n, err
}

// Close closes the underlying connection, unless c is revoked.
func (c *Conn) Close() error { return c.unlessRevoked(c.Conn.Close) }

// SetDeadline implements net.Conn.
func (c *Conn) SetDeadline(t time.Time) error {
	return c.unlessRevoked(func() error { return c.Conn.SetDeadline(t) })
}

// SetReadDeadline implements net.Conn.
func (c *Conn) SetReadDeadline(t time.Time) error {
	return c.unlessRevoked(func() error { return c.Conn.SetReadDeadline(t) })
}

// SetWriteDeadline implements net.Conn.
func (c *Conn) SetWriteDeadline(t time.Time) error {
	return c.unlessRevoked(func() error { return c.Conn.SetWriteDeadline(t) })
}

func (c *Conn) unlessRevoked(call func() error) error {
	c.control.Lock()
	defer c.control.Unlock()
	if c.revoked.Load() {
		return net.ErrClosed
	}
	return call()
}
