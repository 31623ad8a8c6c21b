package admission

import (
	"syscall"
	"unsafe"
)

// The pipe does not block, so its system calls are raw. An ordinary one wakes the runtime's monitor
// thread, which then polls every 20 µs for a while. A busy node has hundreds of passes per second.

func readByte(fd uintptr, b *[1]byte) error  { return transferByte(syscall.SYS_READ, fd, b) }
func writeByte(fd uintptr, b *[1]byte) error { return transferByte(syscall.SYS_WRITE, fd, b) }

func transferByte(call, fd uintptr, b *[1]byte) error {
	if _, _, errno := syscall.RawSyscall(call, fd, uintptr(unsafe.Pointer(b)), 1); errno != 0 {
		return errno
	}
	return nil
}
