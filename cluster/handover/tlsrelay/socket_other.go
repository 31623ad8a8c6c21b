//go:build !linux

package tlsrelay

import "net"

// hasUnackedData returns false, because unacknowledged data cannot be detected on this system.
func hasUnackedData(*net.TCPConn) bool { return false }
