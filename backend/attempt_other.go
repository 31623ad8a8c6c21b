//go:build !linux && !windows

package backend

import (
	"net"
	"syscall"
)

// connectingSocket does nothing on this system. A connection that is established as its
// context ends is closed without waiting for the server.
type connectingSocket struct{}

func (*connectingSocket) begin(syscall.RawConn) error { return nil }
func (*connectingSocket) giveUp() *net.TCPConn        { return nil }
func (*connectingSocket) forget()                     {}
