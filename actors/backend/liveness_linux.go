package backend

import (
	"time"

	"golang.org/x/sys/unix"
)

// tcpRTOMax is TCP_RTO_MAX_MS, which exists since Linux 6.15.
const tcpRTOMax = 44

// tuneTimeouts prepares a socket for a watchdog, and reports whether one can run. It limits the
// back-off of zero-window probes, which older kernels extend to two minutes.
func tuneTimeouts(tcp socket, t *Target) bool {
	raw, err := descriptorOf(tcp)
	if err != nil || t.DeadServerTimeout <= 0 {
		return false
	}
	return raw.Control(func(fd uintptr) {
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, tcpRTOMax, int(t.probeAfter().Milliseconds()))
	}) == nil
}

// silenceOf reads the peer's silence from TCP_INFO. ok is false once the socket is closed.
func silenceOf(tcp socket) (s silence, ok bool) {
	info := infoOf(tcp)
	if info == nil {
		return s, false
	}
	silent := min(info.Last_ack_recv, info.Last_data_recv) // milliseconds
	// Retransmissions need not mean packet loss: a peer with a closed receive window
	// acknowledges them but accepts no data.
	lost := info.Snd_wnd > 0 || info.Last_data_sent > 1000 && info.Last_data_sent < silent
	return silence{time.Duration(silent) * time.Millisecond, info.Probes >= 2 || info.Retransmits >= 2 && lost}, true
}
