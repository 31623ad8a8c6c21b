//go:build !linux

package idle

import "net"

// Supported reports whether Pollers wait for connections on this system.
const Supported = false

// Poller does nothing on this system. A connection that the server has closed is detected at its next
// use or health check.
type Poller struct{}

// NewPoller returns a Poller.
func NewPoller() (*Poller, error) { return &Poller{}, nil }

// Close does nothing.
func (*Poller) Close() {}

// Len returns 0.
func (*Poller) Len() int { return 0 }

// Add returns false.
func (*Poller) Add(net.Conn, Event, Owner) (Ticket, bool) { return Ticket{}, false }

// Remove does nothing.
func (*Poller) Remove(Ticket) {}
