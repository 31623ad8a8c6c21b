package neterr

import (
	"os"
	"syscall"
	"testing"
)

func TestIsAddressInUse(t *testing.T) {
	// On Unix, EACCES means a privileged port.
	for number, want := range map[syscall.Errno]bool{syscall.EADDRINUSE: true, 10048: true, 10013: true, syscall.EACCES: false} {
		if got := IsAddressInUse(os.NewSyscallError("bind", number)); got != want {
			t.Errorf("error %d: got %t", number, got)
		}
	}
}
