//go:build !linux && !windows

package client

import "net"

// hungUp cannot detect a close on this system without reading the data before it.
func hungUp(net.Conn) bool { return false }

// hasSent always returns false, because unread data cannot be detected on this system.
func hasSent(net.Conn) bool { return false }

// isUndelivered always returns false, because unacknowledged data cannot be detected on this system.
func isUndelivered(net.Conn) bool { return false }
