package client

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"

	"sluice.internal/sluice.git/internal/netio/liveness"
)

// hungUp reports, without reading, whether the peer has closed the connection, even if unread
// data precedes the close. It returns false if conn is not a socket.
func hungUp(conn net.Conn) bool {
	seen, known := poll(conn, unix.POLLRDHUP)
	return seen || !known
}

// hasSent reports whether the socket has unread data.
func hasSent(conn net.Conn) bool {
	seen, known := poll(conn, unix.POLLIN)
	return seen && known
}

// isUndelivered reports whether the peer has yet to acknowledge sent data.
func isUndelivered(conn net.Conn) bool { return liveness.HasUnackedData(conn) }

// poll reports whether a socket has one of the events now. known is false if the node has closed the socket.
func poll(conn net.Conn, events int16) (seen, known bool) {
	socket, ok := conn.(syscall.Conn)
	if !ok {
		return false, true
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return false, false
	}
	err = raw.Control(func(fd uintptr) {
		p := []unix.PollFd{{Fd: int32(fd), Events: events}}
		n, err := unix.Poll(p, 0)
		seen = err == nil && n > 0
	})
	return seen, err == nil
}
