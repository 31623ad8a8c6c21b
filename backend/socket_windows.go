package backend

import (
	"net"
	"syscall"
	"time"

	"sluice.internal/sluice.git/internal/netio/winsock"
)

// Windows can report its own timeouts with the same error as a TCP reset, which
// otherwise proves that the server has dropped the connection. So none of these
// timeouts may expire before the server's keep-alive.

const (
	// maxKeepAliveProbes is the probe count of Windows Server 2016, where it cannot be changed.
	maxKeepAliveProbes = 10
	// halfCloseLimit is a little less than the two minutes for which Windows waits for the peer's FIN.
	halfCloseLimit = 115 * time.Second
)

// tuneTimeouts extends retransmission from about 20 seconds to the keep-alive timeout. No watchdog
// runs on this system.
func tuneTimeouts(tcp socket, t *Target) bool {
	if raw, err := descriptorOf(tcp); err == nil {
		// The error is ignored. The call fails only if the connection is gone, or under
		// Wine, where the Linux kernel retransmits for longer anyway.
		_ = raw.Control(func(fd uintptr) { _ = winsock.SetRetransmissionTimeout(fd, t.systemTimeout()) })
	}
	return false
}

// peerReceivedFIN reports whether the peer has received the FIN and not sent its own.
func peerReceivedFIN(tcp socket) bool {
	c, ok := tcp.(*net.TCPConn)
	if !ok {
		return false
	}
	info, err := winsock.InfoOf(c)
	return err == nil && info.State == winsock.FinWait2
}

// peekFD returns syscall.EAGAIN if a read would wait.
func peekFD(socket uintptr, _ *[1]byte) error {
	if winsock.Poll(socket) == 0 {
		return syscall.EAGAIN
	}
	return nil
}

// connectingSocket has nothing to track here: package net returns a connection that is established
// before its cancellation takes effect.
type connectingSocket struct{}

// begin limits SYN retransmissions, so that connecting to a closed port fails
// within connectAttemptTimeout. Windows retries even refused attempts.
func (*connectingSocket) begin(c syscall.RawConn) error {
	return c.Control(func(socket uintptr) { _ = winsock.SetSYNRetransmissions(socket, 1) }) // if this fails, the dial just times out
}

func (*connectingSocket) giveUp() *net.TCPConn { return nil }
func (*connectingSocket) forget()              {}
