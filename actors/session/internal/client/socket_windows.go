package client

import (
	"net"
	"syscall"

	"sluice.internal/sluice.git/internal/netio/winsock"
)

// hungUp reports, without reading, whether the peer has closed the connection. It returns false if
// conn is not a socket.
func hungUp(conn net.Conn) bool { return poll(conn)&(winsock.HungUp|winsock.Failed) != 0 }

// hasSent reports whether the socket has unread data.
func hasSent(conn net.Conn) bool { return poll(conn)&winsock.Readable != 0 }

// isUndelivered reports whether the peer has yet to acknowledge sent data. A zero TCP send window
// counts too, because Windows does not report the waiting data as in flight.
func isUndelivered(conn net.Conn) bool {
	socket, ok := conn.(syscall.Conn)
	if !ok {
		return false
	}
	info, err := winsock.InfoOf(socket)
	return err == nil && (info.BytesInFlight > 0 || info.SendWindow == 0)
}

// poll returns the socket's current events, or Failed if the node has closed the socket.
func poll(conn net.Conn) winsock.Events {
	socket, ok := conn.(syscall.Conn)
	if !ok {
		return 0
	}
	events := winsock.Failed
	if raw, err := socket.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { events = winsock.Poll(fd) })
	}
	return events
}
