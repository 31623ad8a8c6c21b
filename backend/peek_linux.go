//go:build linux && (amd64 || arm64)

package backend

import (
	"syscall"
	"unsafe"
)

// peekFD peeks at one byte without blocking. It uses a raw system call,
// because the call returns immediately and notifying the scheduler would wake
// another thread for each request.
func peekFD(fd uintptr, b *[1]byte) error {
	_, _, e := syscall.RawSyscall6(syscall.SYS_RECVFROM, fd, uintptr(unsafe.Pointer(b)), 1, syscall.MSG_PEEK|syscall.MSG_DONTWAIT, 0, 0)
	if e != 0 {
		return e
	}
	return nil
}
