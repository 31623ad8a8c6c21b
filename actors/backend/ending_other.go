//go:build !linux

package backend

import (
	"net"
	"time"
)

// acknowledged is unavailable on this system, so Wait waits only for the
// server's keep-alive timeout.
func acknowledged(*net.TCPConn) bool { return false }

// peerReceivedFIN is unavailable on this system.
func peerReceivedFIN(*net.TCPConn) bool { return false }

// lastData is unavailable on this system.
func lastData(*net.TCPConn) time.Duration { return -1 }
