package tdstest

import (
	"net"
	"syscall"
	"testing"
)

// Deafen drops all incoming packets of a TCP socket, or stops dropping them if deaf
// is false. Outgoing packets are not affected.
func Deafen(tb testing.TB, c net.Conn, deaf bool) {
	tb.Helper()
	raw, err := c.(*net.TCPConn).SyscallConn()
	if err != nil {
		tb.Fatal(err)
	}
	failed := raw.Control(func(fd uintptr) {
		if deaf {
			err = syscall.AttachLsf(int(fd), []syscall.SockFilter{{Code: syscall.BPF_RET | syscall.BPF_K}}) //nolint:staticcheck // 0 bytes pass; the new package only writes filters
		} else {
			err = syscall.DetachLsf(int(fd)) //nolint:staticcheck // as above
		}
	})
	if failed != nil || err != nil {
		tb.Fatal(failed, err)
	}
}
