package tlsrelay

import (
	"net"

	"golang.org/x/sys/unix"
)

// hasUnackedData reports whether the peer has yet to acknowledge sent data.
func hasUnackedData(c *net.TCPConn) (queued bool) {
	if raw, err := c.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) {
			n, err := unix.IoctlGetInt(int(fd), unix.SIOCOUTQ)
			queued = err == nil && n > 0
		})
	}
	return queued
}
