//go:build !linux

package backend

import (
	"net"
	"syscall"
)

// attempt does nothing on this system. A connection that is established as its
// context ends is closed without waiting for the server.
type attempt struct{}

func (*attempt) begin(syscall.RawConn) error { return nil }
func (*attempt) giveUp() *net.TCPConn        { return nil }
func (*attempt) forget()                     {}
