package backend

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// connectingSocket holds a duplicate descriptor of a socket that is connecting.
type connectingSocket struct{ fd int } // fd is 0 if there is no socket

// begin duplicates the descriptor of a socket that is about to connect. It closes the duplicate
// from the previous attempt.
func (a *connectingSocket) begin(c syscall.RawConn) (err error) {
	a.forget()
	failed := c.Control(func(socket uintptr) { a.fd, err = unix.FcntlInt(socket, unix.F_DUPFD_CLOEXEC, 1) })
	if failed != nil {
		return failed
	}
	if err != nil {
		a.fd = 0
	}
	return err
}

// giveUp aborts the attempt. If the server may already have the connection, giveUp
// sends a FIN and returns the connection. The shutdown call decides between the
// two cases atomically.
func (a *connectingSocket) giveUp() (made *net.TCPConn) {
	if a.fd == 0 {
		return nil
	}
	_ = unix.Shutdown(a.fd, unix.SHUT_WR)
	if _, err := unix.Getpeername(a.fd); err != nil {
		return nil // the socket was still connecting, and the shutdown has aborted the attempt
	}
	made, _ = connOf(a.fd)
	a.fd = 0
	return made
}

// forget closes the duplicate descriptor.
func (a *connectingSocket) forget() {
	if a.fd != 0 {
		_ = unix.Close(a.fd)
		a.fd = 0
	}
}
