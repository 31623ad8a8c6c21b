package backend

import (
	"errors"
	"net"
	"syscall"
)

// socket is a connection to a server: a *net.TCPConn, or a simulatedSocket.
type socket interface {
	net.Conn
	CloseWrite() error
	SetLinger(sec int) error
}

// simulatedSocket is a connection from Target.DialContext. It has no descriptor, so it reports
// itself what the operating system would.
type simulatedSocket interface {
	socket
	// Readable reports whether a read would return without waiting.
	Readable() bool
	// OnHangUp makes another goroutine call f once the peer has closed the connection. nil cancels that.
	OnHangUp(f func())
}

// descriptorOf gives access to the descriptor of a TCP connection.
func descriptorOf(s socket) (syscall.RawConn, error) {
	if tcp, ok := s.(*net.TCPConn); ok {
		return tcp.SyscallConn()
	}
	return nil, errors.ErrUnsupported
}
