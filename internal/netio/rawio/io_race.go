//go:build linux && race

package rawio

import (
	"errors"
	"syscall"
)

const Supported = true

// Race builds use syscall.Read and syscall.Write, which tell the race detector that a write on one
// socket happens before a read on another. Raw system calls do not.

func ReadFD(fd uintptr, b []byte) (int, syscall.Errno) {
	return again(func() (int, error) { return syscall.Read(int(fd), b) })
}

func WriteFD(fd uintptr, b []byte) (int, syscall.Errno) {
	return again(func() (int, error) { return syscall.Write(int(fd), b) })
}

func again(call func() (int, error)) (int, syscall.Errno) {
	for {
		n, err := call()
		no := syscall.Errno(0)
		if err != nil && !errors.As(err, &no) {
			no = syscall.EIO
		}
		if no != syscall.EINTR {
			return max(n, 0), no
		}
	}
}
