//go:build linux && !race && !386

package rawio

import (
	"syscall"
	"unsafe"
)

const Supported = true

// ReadFD and WriteFD are for non-blocking descriptors, inside the callbacks of a syscall.RawConn.
// They use recvfrom and sendto, because read and write must first detect that the file is a socket.

// ReadFD reads into b, which must not be empty. It returns 0, 0 at the end of the stream and EAGAIN
// if no data is available yet.
func ReadFD(fd uintptr, b []byte) (int, syscall.Errno) { return rawIO(syscall.SYS_RECVFROM, fd, b, 0) }

// WriteFD writes as much of b as fits in the socket buffer, and returns EAGAIN if that buffer is
// full. b must not be empty.
func WriteFD(fd uintptr, b []byte) (int, syscall.Errno) {
	return rawIO(syscall.SYS_SENDTO, fd, b, syscall.MSG_NOSIGNAL)
}

func rawIO(call, fd uintptr, b []byte, flags uintptr) (int, syscall.Errno) {
	for {
		n, _, e := syscall.RawSyscall6(call, fd, uintptr(unsafe.Pointer(&b[0])), uintptr(len(b)), flags, 0, 0)
		switch e {
		case 0:
			return int(n), 0
		case syscall.EINTR:
		default:
			return 0, e
		}
	}
}
