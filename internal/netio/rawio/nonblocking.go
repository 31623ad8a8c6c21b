package rawio

import "net"

// crypto/tls cannot resume a write that was cut short. So a write that must not block is completed below
// TLS: the Conn keeps what the socket has no room for, and sends it before anything else.

// Below returns the Conn that c writes to through layers such as TLS, or nil if there is none.
func Below(c net.Conn) *Conn {
	for {
		switch layer := c.(type) {
		case *Conn:
			return layer
		case interface{ NetConn() net.Conn }:
			c = layer.NetConn()
		default:
			return nil
		}
	}
}

// WithoutBlocking calls write, during which Write keeps any bytes that the socket has no room for. If Unsent is
// true afterwards, the caller must call Write, if only without data. Calls must not overlap.
func (c *Conn) WithoutBlocking(write func() error) error {
	c.setBlocking(false)
	defer c.setBlocking(true)
	return write()
}

func (c *Conn) setBlocking(blocking bool) {
	c.writeMu.Lock()
	defer c.writeMu.Unlock()
	c.nonblocking = !blocking
}

// Unsent reports whether c has kept bytes during WithoutBlocking, and has yet to send them.
func (c *Conn) Unsent() bool { return c.unsent.Load() != nil }

// sendUnsent sends kept bytes, and reports whether none are left. writeMu must be held.
func (c *Conn) sendUnsent() (done bool, err error) {
	unsent := c.unsent.Load()
	if unsent == nil {
		return true, nil
	}
	n, err := c.send(*unsent)
	if n < len(*unsent) {
		*unsent = (*unsent)[n:]
		return false, err
	}
	c.unsent.Store(nil)
	return true, nil
}

// keep appends a copy of b to the unsent bytes. writeMu must be held.
func (c *Conn) keep(b []byte) {
	unsent := c.unsent.Load()
	if unsent == nil {
		unsent = new([]byte)
		c.unsent.Store(unsent)
	}
	*unsent = append(*unsent, b...)
}
