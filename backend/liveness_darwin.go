package backend

import "golang.org/x/sys/unix"

// tuneTimeouts limits retransmission time to match the keep-alive timeout. No
// watchdog runs on this system.
func tuneTimeouts(tcp socket, t *Target) bool {
	if raw, err := descriptorOf(tcp); err == nil && t.DeadServerTimeout > 0 {
		_ = raw.Control(func(fd uintptr) {
			_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_RXT_CONNDROPTIME, int(t.systemTimeout().Seconds()))
		})
	}
	return false
}

func peerReceivedFIN(socket) bool { return false }
