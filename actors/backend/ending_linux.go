package backend

import (
	"net"
	"time"

	"golang.org/x/sys/unix"
)

// acknowledged reports whether the peer has acknowledged all sent data,
// including the FIN.
func acknowledged(tcp *net.TCPConn) bool {
	info := infoOf(tcp)
	return info != nil && info.Unacked == 0
}

// peerReceivedFIN reports whether the peer has received the FIN and not sent its own.
// Unlike acknowledged, it is false while the peer's receive window is closed.
func peerReceivedFIN(tcp *net.TCPConn) bool {
	const finWait2 = 5
	info := infoOf(tcp)
	return info != nil && info.State == finWait2
}

// lastData returns how long ago the peer last sent data, or -1 if that is unknown.
func lastData(tcp *net.TCPConn) time.Duration {
	if info := infoOf(tcp); info != nil {
		return time.Duration(info.Last_data_recv) * time.Millisecond
	}
	return -1
}

func infoOf(tcp *net.TCPConn) (info *unix.TCPInfo) {
	raw, err := tcp.SyscallConn()
	if err != nil {
		return nil
	}
	if raw.Control(func(fd uintptr) { info, err = unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO) }) != nil || err != nil {
		return nil
	}
	return info
}
