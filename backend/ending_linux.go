package backend

import (
	"errors"
	"net"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"sluice.internal/sluice.git/backend/revocable"
	"sluice.internal/sluice.git/internal/netio/liveness"
	"sluice.internal/sluice.git/internal/netio/rawio"
)

// lend returns the connection that sessions use.
func lend(tcp socket) net.Conn {
	if _, ok := tcp.(simulatedSocket); ok { // has no descriptor to duplicate
		return revocable.New(tcp)
	}
	return rawio.Wrap(tcp)
}

// takeBack closes tcp, and returns a duplicate that keeps the connection open.
func takeBack(tcp socket, lent net.Conn) (socket, error) {
	if lent, ok := lent.(*revocable.Conn); ok {
		lent.Revoke()
		return tcp, nil
	}
	own, err := dupConn(tcp)
	if err == nil {
		_ = tcp.Close()
	}
	return own, err
}

// dupConn duplicates a socket. TCPConn.File would too, but using its result
// briefly puts the socket in blocking mode, and a concurrent reader would then
// block until the server sends data.
func dupConn(tcp socket) (*net.TCPConn, error) {
	raw, err := descriptorOf(tcp)
	if err != nil {
		return nil, err
	}
	var second int
	failed := raw.Control(func(fd uintptr) { second, err = unix.FcntlInt(fd, unix.F_DUPFD_CLOEXEC, 0) })
	if err := errors.Join(failed, err); err != nil {
		return nil, err
	}
	return connOf(second)
}

// connOf wraps a non-blocking socket in a TCPConn, and closes fd.
func connOf(fd int) (*net.TCPConn, error) {
	f := os.NewFile(uintptr(fd), "")
	defer f.Close()
	c, err := net.FileConn(f)
	if err != nil {
		return nil, err
	}
	return c.(*net.TCPConn), nil
}

// acknowledged reports whether the peer has acknowledged all sent data,
// including the FIN.
func acknowledged(tcp socket) bool {
	info := liveness.Info(tcp)
	return info != nil && info.Unacked == 0
}

// peerReceivedFIN reports whether the peer has received the FIN and not sent its own.
// Unlike acknowledged, it is false while the peer's receive window is closed.
func peerReceivedFIN(tcp socket) bool {
	const finWait2 = 5
	info := liveness.Info(tcp)
	return info != nil && info.State == finWait2
}

// lastData returns how long ago the peer last sent data, or -1 if that is unknown.
func lastData(tcp socket, _ net.Conn) time.Duration {
	if info := liveness.Info(tcp); info != nil {
		return time.Duration(info.Last_data_recv) * time.Millisecond
	}
	return -1
}
