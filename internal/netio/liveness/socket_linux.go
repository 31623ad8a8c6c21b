package liveness

import (
	"net"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const supported = true

const (
	// tcpRTOMax is TCP_RTO_MAX_MS, which exists since Linux 6.15.
	tcpRTOMax = 44
	// The values that tcpRTOMax accepts.
	minBackoff, maxBackoff = time.Second, 2 * time.Minute
)

// LimitBackoff limits the interval of retransmissions and zero-window probes, which otherwise grows to two
// minutes. Older kernels ignore it. The result is false unless c is an open TCP socket.
func LimitBackoff(c net.Conn, interval time.Duration) bool {
	interval = min(max(interval, minBackoff), maxBackoff)
	return control(c, func(fd int) { _ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, tcpRTOMax, int(interval.Milliseconds())) })
}

// Of returns the peer's silence. ok is false unless c is an open TCP socket.
func Of(c net.Conn) (s Silence, ok bool) {
	info := Info(c)
	if info == nil {
		return s, false
	}
	silent := min(info.Last_ack_recv, info.Last_data_recv) // milliseconds
	s = Silence{Length: time.Duration(silent) * time.Millisecond, Unanswered: int(info.Probes), Undelivered: info.Unacked > 0 || info.Notsent_bytes > 0}
	// Retransmissions need not mean packet loss: a peer with a closed receive window
	// acknowledges them but accepts no data.
	if info.Snd_wnd > 0 || info.Last_data_sent > 1000 && info.Last_data_sent < silent {
		s.Unanswered = max(s.Unanswered, int(info.Retransmits))
	}
	return s, true
}

// Info returns TCP_INFO, or nil unless c is an open TCP socket.
func Info(c net.Conn) (info *unix.TCPInfo) {
	var err error
	if !control(c, func(fd int) { info, err = unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO) }) || err != nil {
		return nil
	}
	return info
}

// HasUnackedData reports whether c is an open socket whose peer has yet to acknowledge written data.
func HasUnackedData(c net.Conn) (queued bool) {
	socket, ok := c.(syscall.Conn)
	if !ok {
		return false
	}
	if raw, err := socket.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) {
			n, err := unix.IoctlGetInt(int(fd), unix.SIOCOUTQ)
			queued = err == nil && n > 0
		})
	}
	return queued
}

func control(c net.Conn, f func(fd int)) bool {
	tcp, ok := c.(*net.TCPConn)
	if !ok {
		return false
	}
	raw, err := tcp.SyscallConn()
	return err == nil && raw.Control(func(fd uintptr) { f(int(fd)) }) == nil
}
