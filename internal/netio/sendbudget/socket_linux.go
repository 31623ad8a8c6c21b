package sendbudget

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// limitUnsent sets TCP_NOTSENT_LOWAT, and returns false if conn is not an open TCP socket. Unlike
// SO_SNDBUF, the option can be undone, and does not limit the data in flight to a fast reader.
func limitUnsent(conn net.Conn, bytes int) (ok bool) {
	socket, isSocket := conn.(syscall.Conn)
	if !isSocket {
		return false
	}
	if raw, err := socket.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) {
			ok = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, bytes) == nil
		})
	}
	return ok
}
